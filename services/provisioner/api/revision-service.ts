// Implements slipway.provisioner.v1.RevisionService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { ConfigError } from '../../../shared/config-error.ts';
import { messageOf } from '../../../shared/errors.ts';
import {
  ChangeResult,
  RevisionFiles,
  type RevisionServiceServer,
  RevisionServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { CallContext } from '../../../shared/grpc/server/handler.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { describeLoadError } from '../content/profiles/file-origin.ts';
import { SelectionError } from '../monitoring/selection/selector.ts';
import { storableText } from '../state/records/storable-text.ts';
import type { Changes } from '../updates/changes/changes.ts';
import { DamagedRevisionError } from '../updates/revisions/archive.ts';
import type { Publisher } from '../updates/revisions/publisher.ts';
import { changeIdOf, type RevisionStore } from '../updates/revisions/revision-store.ts';
import type { SecretCommands } from '../updates/secrets/secret-commands.ts';
import { choices, identityPageToken, pageSizeArgument, parseRequest } from './arguments.ts';
import { callerOf, withRpcErrors } from './control-status.ts';
import { planTimeoutMs, toWirePlan } from './convert-plan.ts';
import { selectionFailure } from './node-filter-argument.ts';
import { served } from './rpcs.ts';

export interface Publishing {
  readonly store: Pick<RevisionStore, 'history' | 'read'>;
  readonly publisher: Publisher;
  readonly changes: Changes;
  readonly secrets: SecretCommands;
}

export const revisionArgument = z.string().regex(/^[0-9a-f]{16}$/, 'is not the ID of a revision');
export const commitArgument = z
  .string()
  .regex(/^(?:[0-9a-f]{7,64}(?:-dirty)?)?$/, 'expected a hash in hex, with or without -dirty');

const idSchema = z.object({ id: revisionArgument });
const proposeSchema = z.object({
  files: z.custom<RevisionFiles>((files) => files !== undefined, 'is required'),
});
const planSchema = idSchema.extend({
  pageSize: pageSizeArgument,
  pageToken: identityPageToken('PlanCandidate'),
  allowRemoval: z.boolean(),
  force: z.boolean(),
});
const publishSchema = idSchema.extend({
  base: z.string(),
  commit: commitArgument,
  isUndo: z.boolean(),
  commitOnly: z.boolean().optional(),
  stopRollouts: choices(z.guid('is not the ID of a rollout').toLowerCase(), 100),
});

/** @param publishing undefined if the site reads its profiles from files */
export function revisionService(publishing: Publishing | undefined, log: Logger): ServedService {
  const handler = <Args, Response>(
    schema: z.ZodType<Args>,
    handle: (site: Publishing, args: Args, context: CallContext) => Promise<Response>,
  ) =>
    unary(log, async (request: unknown, context) => {
      if (publishing === undefined) throw publishingOff();
      const args = parseRequest(schema, request);
      return await withRevisionErrors(() => handle(publishing, args, context), context.signal);
    });
  const implementation: RevisionServiceServer = {
    listRevisions: handler(z.unknown(), async (site) => {
      const { publications, changes } = await site.changes.history();
      const revisions = publications.map((publication) => {
        const { id, by, at, commit } = publication;
        const change = changes.find((each) => each.id === changeIdOf(publication));
        const result = change && ChangeResult[change.result];
        return {
          id,
          publishedBy: by,
          publishedAt: new Date(at),
          commit,
          change: change?.id,
          result,
          undoneBy: change?.undoneBy,
        };
      });
      return { revisions };
    }),
    getRevisionFiles: handler(idSchema, async ({ store }, { id }) => {
      const publication = (await store.history()).publications.find((each) => each.id === id);
      if (publication === undefined)
        throw new RpcError(status.NOT_FOUND, `there is no revision ${shortRevision(id)}`, {
          reason: 'REVISION_NOT_FOUND',
        });
      const { profilesFile, files } = await store.read(publication);
      return { files: RevisionFiles.create({ profilesFile, files: [...files] }) };
    }),
    proposeRevision: handler(proposeSchema, ({ publisher }, { files }, { signal }) =>
      publisher.propose(files, signal),
    ),
    planCandidate: (call, callback) =>
      handler(planSchema, async ({ publisher }, { id, pageSize, pageToken, ...options }, { signal }) => {
        const request = { ...options, after: pageToken, limit: pageSize, timeoutMs: planTimeoutMs(call) };
        const { planner } = publisher.candidate(id);
        const page = await planner.page({ ...request, filter: {}, reuseAssessments: true }, signal);
        const broken = page.nodes.flatMap(({ identity, brokenBy: reason }) =>
          reason === undefined ? [] : { identity, reason },
        );
        return { plan: toWirePlan(page, {}), broken };
      })(call, callback),
    publishRevision: handler(publishSchema, async ({ publisher }, request, context) => {
      const by = storableText(callerOf(context), 255);
      if (request.commitOnly) {
        await publisher.recordCommit(request);
        const { id: revision, commit } = request;
        log.info({ event: 'commit_recorded', revision, commit, by }, `the site's commit is now ${commit}`);
        return { lateMembers: [] };
      }
      return { lateMembers: await publisher.publish(request, by, context.signal) };
    }),
  };
  return served(RevisionServiceService, implementation);
}

export function publishingOff(): RpcError {
  const message =
    'this site does not publish its profiles; set "publish: true" in the settings of each provisioner, and restart them';
  return new RpcError(status.FAILED_PRECONDITION, message, { reason: 'PUBLISHING_OFF' });
}

/** Converts the errors of the publisher and its store. @throws RpcError; the signal's reason if it is aborted */
export function withRevisionErrors<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
  return withRpcErrors(work).catch((error: unknown) => {
    signal.throwIfAborted();
    throw toRpcError(error);
  });
}

function toRpcError(cause: unknown): RpcError {
  if (cause instanceof RpcError) return cause;
  if (cause instanceof SelectionError) return selectionFailure('select the nodes', cause);
  if (cause instanceof ConfigError) {
    const message = `the profiles are invalid: ${describeLoadError(cause)}`;
    return new RpcError(status.INVALID_ARGUMENT, message, { reason: 'PROFILES_INVALID' });
  }
  if (cause instanceof DamagedRevisionError)
    return new RpcError(status.DATA_LOSS, `cannot read the revision: ${cause.message}`, {
      reason: cause.reason,
    });
  const message = `the store of revisions has failed: ${messageOf(cause)}`;
  return new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}
