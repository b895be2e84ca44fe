// Implements slipway.provisioner.v1.ChangeService.

import * as z from 'zod';
import {
  ChangeOptions,
  type ChangeServiceServer,
  ChangeServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { storableText } from '../state/records/storable-text.ts';
import { type ChangeHistory, findChange, type ListedChange } from '../updates/changes/change-history.ts';
import type { Changes } from '../updates/changes/changes.ts';
import { choices, identityArgument, identityPageToken, parseRequest } from './arguments.ts';
import { callerOf } from './control-status.ts';
import { toUndoDefaults, toWireChange, toWireReview } from './convert-change.ts';
import { planTimeoutMs } from './convert-plan.ts';
import { nodeFilterArgument } from './node-filter-argument.ts';
import { commitArgument, publishingOff, revisionArgument, withRevisionErrors } from './revision-service.ts';
import { paceArguments } from './rollout-service.ts';
import { served } from './rpcs.ts';

/**
 * The nodes that a request for a change skips, and separately those that it names as reviewed.
 * @limit rollouts `INVALID_ARGUMENT`. With more reviewed nodes, `apply` sends only its filters.
 */
const maxNames = 100_000;
/**
 * The characters of a change's title or author.
 * @limit rollouts The provisioner shortens the text, and keeps only its first line.
 */
const maxTitleLength = 200;

const changeArgument = z.string().max(64, 'is too long: expected the ID of a change');

const optionsSchema = z
  .object({
    filter: nodeFilterArgument,
    from: z.literal('').or(identityArgument),
    skipped: choices(identityArgument, maxNames),
    ...paceArguments,
    batchPercent: z.number().min(0).max(100),
    force: z.boolean(),
    allowRemoval: z.boolean(),
    allowBreaking: z.boolean(),
    allowDeferred: z.boolean().default(false),
    undoOnFailure: z.boolean(),
    undo: changeArgument,
  })
  .refine(({ undo, undoOnFailure }) => undo === '' || !undoOnFailure, {
    path: ['undoOnFailure'],
    error: 'cannot be set for an undo',
  })
  .transform(({ filter, from, skipped, wait, allowBreaking, undo, ...options }) => ({
    scope: { filter, from, skipped: new Set<string>(skipped) },
    options: { ...options, waitMs: wait },
    allowBreaking,
    undo,
  }));

const lineArgument = z
  .string()
  .default('')
  .transform((text) => storableText(text.trim().split(/[\r\n]/, 1)[0] ?? '', maxTitleLength) || undefined);

const reviewedSchema = z
  .object({ identities: choices(identityArgument, maxNames), plannedAt: z.date() })
  .transform(({ identities, plannedAt }) => ({
    names: new Set<string>(identities),
    at: plannedAt.getTime(),
  }));

const draftSchema = z.object({
  revision: revisionArgument,
  options: z.preprocess((options) => options ?? ChangeOptions.create(), optionsSchema),
});
const planSchema = draftSchema.extend({ pageToken: identityPageToken('PlanChange'), full: z.boolean() });
const applySchema = draftSchema.extend({
  id: z.guid('is not a UUID').toLowerCase(),
  base: z.string(),
  commit: commitArgument,
  isUndo: z.boolean(),
  title: lineArgument,
  author: lineArgument,
  reviewed: reviewedSchema.optional(),
});
const idSchema = z.object({ id: changeArgument });

/** @param changes undefined if the site reads its profiles from files */
export function changeService(changes: Changes | undefined, log: Logger): ServedService {
  const handler = <Args, Response>(
    schema: z.ZodType<Args>,
    handle: (site: Changes, args: Args, context: CallContext) => Promise<Response>,
  ) =>
    unary(log, async (request: unknown, context) => {
      if (changes === undefined) throw publishingOff();
      const args = parseRequest(schema, request);
      return await withRevisionErrors(() => handle(changes, args, context), context.signal);
    });
  const implementation: ChangeServiceServer = {
    proposeUndo: handler(z.object({ change: changeArgument }), async (site, request, { signal }) => {
      const { proposal, change, withdrawal, target, options } = await site.proposeUndo(
        request.change,
        signal,
      );
      const withdrawn = withdrawal.changes.map((each) => toWireChange(each));
      return {
        proposal,
        change: toWireChange(change),
        withdrawn,
        commit: target.commit,
        defaults: toUndoDefaults(options),
      };
    }),
    planChange: (call, callback) =>
      handler(planSchema, async (site, { revision, options, pageToken, full }, { signal }) => {
        const page = { after: pageToken, isFull: full, timeoutMs: planTimeoutMs(call) };
        return toWireReview(await site.review({ revision, ...options }, page, signal));
      })(call, callback),
    applyChange: handler(applySchema, async (site, { options, reviewed, ...request }, context) => {
      const by = storableText(callerOf(context), 255);
      const draft = { ...request, ...options, scope: { ...options.scope, reviewed }, by };
      return { change: toWireChange(await site.apply(draft, context.signal)) };
    }),
    getChange: handler(idSchema, async (site, { id }) => {
      const history = await site.history();
      return { change: await withUndo(site, history, findChange(history, id)) };
    }),
    listChanges: handler(z.unknown(), async (site) => {
      const history = await site.history();
      const listed = [];
      for (const change of history.changes) listed.push(await withUndo(site, history, change));
      return { changes: listed };
    }),
    stopChange: handler(idSchema, async (site, { id }, context) => ({
      change: toWireChange(await site.stop(id, callerOf(context))),
    })),
  };
  return served(ChangeServiceService, implementation);
}

async function withUndo(site: Changes, history: ChangeHistory, change: ListedChange) {
  const mayNeedUndo = change.result === 'FAILED' && change.undoneBy === undefined;
  if (!mayNeedUndo) return toWireChange(change);
  return toWireChange(
    change,
    await site.advisedUndo(history, change),
    await site.failingMachines(history, change),
  );
}
