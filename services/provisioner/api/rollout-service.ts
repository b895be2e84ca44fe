// Implements slipway.provisioner.v1.RolloutService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { TtlCache } from '../../../shared/async/ttl-cache.ts';
import { messageOf } from '../../../shared/errors.ts';
import type { Duration } from '../../../shared/gen/google/protobuf/duration.ts';
import {
  RolloutOperation,
  RolloutResult,
  type RolloutServiceServer,
  RolloutServiceService,
  RolloutState,
  type Rollout as WireRollout,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { maxPageSize } from '../../../shared/grpc/pages.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { fromDuration, optionalTimestamp, toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import { maxBatchSize, nodesPerPart } from '../../../shared/model/rollout-limits.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { ProfileSource } from '../content/profiles/profile-source.ts';
import { asEstimate } from '../model/fingerprint.ts';
import { type AttentionSources, RolloutAttention } from '../updates/rollouts/attention.ts';
import type { RolloutContext, RolloutSite } from '../updates/rollouts/context.ts';
import {
  absentPositions,
  catchUpDeadline,
  isActive,
  operationNames,
  type Rollout,
  untouchedCount,
  untouchedPositions,
} from '../updates/rollouts/rollout.ts';
import { entriesPerPage } from '../updates/rollouts/rollout-store.ts';
import { type RolloutRequest, Rollouts } from '../updates/rollouts/rollouts.ts';
import { describeWait } from '../updates/rollouts/waits.ts';
import { choices, fingerprintArgument, identityArgument, parseRequest } from './arguments.ts';
import { callerOf, withRpcErrors } from './control-status.ts';
import { isNamedByDefault } from './named-default.ts';
import { rolloutFleet } from './rollout-fleet.ts';
import { served } from './rpcs.ts';

export interface RolloutServiceOptions extends Pick<RolloutContext, 'membership'> {
  readonly site: RolloutSite;
  readonly attention: Pick<AttentionSources, 'results' | 'undoOf'>;
  /** The services with the cluster's routing. */
  readonly services: readonly ServedService[];
  readonly profiles: Pick<ProfileSource, 'awaitReload'> | undefined;
  readonly log: Logger;
}

// Bounds the validation of one request.
/** The nodes that one StartRollout request names. @limit rollouts `INVALID_ARGUMENT`. Use UploadRollout. */
const maxNodesPerRequest = 1_000_000;

export const defaultWaitMs = 600_000;

/** The fields that StartRolloutRequest and ChangeOptions share. */
export const paceArguments = {
  batchSize: z
    .number()
    .min(0)
    .max(maxBatchSize)
    .transform((size) => size || 10),
  maxFailures: z
    .number()
    .min(0)
    .transform((failures) => failures || 1),
  wait: z
    .custom<Duration | undefined>()
    .transform((wait) => (wait === undefined ? defaultWaitMs : fromDuration(wait)))
    .refine((ms) => ms > 0, 'must be greater than zero'),
};

const startSchema = z
  .object({
    operation: z
      .number()
      .transform((number) => operationNames.find((name) => RolloutOperation[name] === number))
      .pipe(z.enum(operationNames)),
    identities: choices(identityArgument, maxNodesPerRequest).refine((list) => list.length > 0, 'is empty'),
    ...paceArguments,
    force: z.boolean(),
    revision: z.string(),
    fingerprints: choices(fingerprintArgument, maxNodesPerRequest),
    followFacts: z.boolean().optional(),
    allowRemoval: z.boolean().optional(),
    named: z.boolean().optional(),
  })
  .refine(({ fingerprints, identities }) => [0, identities.length].includes(fingerprints.length), {
    path: ['fingerprints'],
    error: 'must be empty, or have one item for each identity',
  });

const uploadSchema = z
  .object({
    part: startSchema,
    nodes: z.number().min(1),
    offset: z.number().min(0).multipleOf(nodesPerPart),
    id: z.literal('').or(z.guid().toLowerCase()),
  })
  .refine(({ id, offset }) => (id === '') === (offset === 0), {
    path: ['id'],
    error: 'must be empty in the first part, and set in the others',
  })
  .refine(({ part, nodes, offset }) => part.identities.length === Math.min(nodes - offset, nodesPerPart), {
    path: ['part', 'identities'],
    error: `must have the next ${nodesPerPart} nodes, or all remaining ones`,
  })
  .refine(({ part }) => part.identities.every((each, index, all) => each > (all[index - 1] ?? '')), {
    path: ['part', 'identities'],
    error: 'must be in ascending order, without repeats',
  });

/** A follower polls five times a second. */
const waitCache = { maxEntries: 200, ttlMs: 2_000 };

const idSchema = z.object({
  id: z.guid('is not the full ID of a rollout; "slipway rollout list" shows them').toLowerCase(),
});
const stopSchema = idSchema.extend({ abandon: z.boolean().optional() });
const pageSchema = idSchema.extend({ offset: z.number().min(0) });

/** Creates the rollout engine and its service. The caller starts the engine with `watch`, and closes it. */
export function rolloutService(
  options: RolloutServiceOptions,
): ServedService & { readonly rollouts: Rollouts; readonly attention: RolloutAttention } {
  const { site, services, membership, log } = options;
  const { store } = site;
  const fleet = rolloutFleet(services);
  const attention = new RolloutAttention({ ...site, ...options.attention });
  const rollouts = new Rollouts({
    ...site,
    membership,
    log,
    fleet,
    unresolved: () => attention.unresolved(),
  });
  const toWire = (rollout: Rollout) => toWireRollout(rollout, site);
  const waits = new TtlCache<string, { readonly waitingFor: string | undefined }>(site.clock, waitCache);
  const withWait = async (rollout: Rollout): Promise<WireRollout> => {
    const key = `${rollout.id} ${rollout.state}`;
    const wait = waits.get(key) ?? { waitingFor: await describeWait({ ...site, fleet }, rollout) };
    if (isActive(rollout) && waits.get(key) === undefined) waits.set(key, wait);
    // Reads drop expired entries and the size is bounded, so no timer is needed.
    waits.stopPurging();
    return { ...toWire(rollout), ...wait };
  };
  const handler = <Args, Response>(
    schema: z.ZodType<Args>,
    handle: (args: Args, by: string) => Promise<Response>,
  ) =>
    unary(options.log, (request: unknown, context) => {
      const args = parseRequest(schema, request);
      return withRpcErrors(() => handle(args, callerOf(context))).catch(throwUnavailable);
    });
  const implementation: RolloutServiceServer = {
    startRollout: handler(startSchema, async (request, by) => {
      if (request.operation === 'UPDATE') await options.profiles?.awaitReload();
      return { rollout: toWire(await rollouts.start(requestOf(request), by)) };
    }),
    uploadRollout: handler(uploadSchema, async ({ part, ...place }, by) => {
      if (part.operation === 'UPDATE') await options.profiles?.awaitReload();
      const rollout = await rollouts.upload({ ...requestOf(part), ...place }, by);
      return { id: rollout.id, rollout: rollout.state === 'HIDDEN' ? undefined : toWire(rollout) };
    }),
    getRollout: handler(pageSchema, async ({ id, offset }) => {
      const rollout = found(id, await store.get(id));
      const entries = (await store.entries(rollout, offset)).map(({ batch, node }) => ({
        batch,
        node: node && { ...node, result: RolloutResult[node.result] },
      }));
      const failure = rollout.endedAt === undefined ? {} : await attention.failureOf(rollout);
      const canResume = await attention.canResume(rollout);
      return { rollout: { ...(await withWait(rollout)), ...failure, canResume }, entries };
    }),
    listRollouts: handler(z.unknown(), async () => ({
      rollouts: await Promise.all((await attention.list()).map(withWait)),
    })),
    listUntouchedNodes: handler(pageSchema, async ({ id, offset }) => {
      const positions = untouchedPositions(found(id, await store.get(id)), offset, maxPageSize);
      return { identities: await store.identities(id, positions) };
    }),
    stopRollout: handler(stopSchema, async ({ id, abandon }, by) => {
      const rollout = found(id, await (abandon ? rollouts.abandon(id, by) : rollouts.stop(id, by)));
      return { rollout: toWire(rollout), abandoned: rollout.isAbandoned };
    }),
    resumeRollout: handler(idSchema, async ({ id }, by) => ({
      rollout: toWire(found(id, await rollouts.resume(id, by))),
    })),
  };
  return { ...served(RolloutServiceService, implementation), rollouts, attention };
}

function requestOf({ wait, followFacts, named, ...request }: z.infer<typeof startSchema>): RolloutRequest {
  const fingerprints = followFacts ? request.fingerprints.map(asEstimate) : request.fingerprints;
  const isNamed = named ?? isNamedByDefault({ ...request, followFacts });
  return { ...request, fingerprints, waitMs: wait, ...(isNamed && { isNamed }) };
}

function found(id: string, rollout: Rollout | undefined): Rollout {
  if (rollout !== undefined) return rollout;
  const message = `there is no rollout ${id}; "slipway rollout list" shows the stored ones`;
  throw new RpcError(status.NOT_FOUND, message, { reason: 'ROLLOUT_NOT_FOUND' });
}

function throwUnavailable(cause: unknown): never {
  if (cause instanceof RpcError) throw cause;
  const message = `the store of rollouts has failed: ${messageOf(cause)}`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}

function toWireRollout(rollout: Rollout, site: RolloutSite): WireRollout {
  const { state, endedAt, stop, counts } = rollout;
  return {
    ...rollout,
    operation: RolloutOperation[rollout.operation],
    state: RolloutState[state === 'HIDDEN' ? 'UNSPECIFIED' : state],
    startedAt: toTimestamp(rollout.startedAt),
    endedAt: optionalTimestamp(endedAt),
    stopReason: stop?.reason ?? '',
    stopMessage: stop?.message ?? '',
    wait: toDuration(rollout.waitMs),
    succeeded: counts.SUCCEEDED,
    failed: counts.FAILED,
    skipped: counts.SKIPPED,
    unfinished: counts.UNFINISHED,
    absent: absentPositions(rollout).length || undefined,
    catchUpUntil: optionalTimestamp(catchUpDeadline(rollout, site)),
    batch: rollout.shownBatch?.number ?? rollout.batch,
    untouched: untouchedCount(rollout),
    entries: rollout.pages * entriesPerPage + rollout.recent.length,
  };
}
