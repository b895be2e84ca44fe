// Implements slipway.provisioner.v1.IdentityService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { messageOf } from '../../../shared/errors.ts';
import {
  BindingState,
  type IdentityServiceServer,
  IdentityServiceService,
  type ListIdentitiesResponse,
  type ListPendingMachinesResponse,
  type NodeRemains,
  type Binding as WireBinding,
} from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { encodePageToken } from '../../../shared/grpc/pages.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { fromDuration, optionalTimestamp, toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { matchesGlob } from '../../../shared/model/name-pattern.ts';
import { toWireRefusal } from '../../../shared/refusals/refusal-service.ts';
import { fingerprintFormat, parseFingerprint } from '../../../shared/trust/node-key.ts';
import type { ProfileSource } from '../content/profiles/profile-source.ts';
import { listBindings } from '../identity/bindings/bindings.ts';
import type { BindingCommands } from '../identity/bindings/commands.ts';
import type { EnrolmentSwitch } from '../identity/bindings/enrolment-switch.ts';
import { type KeyRefusals, maxPendingMachines } from '../identity/bindings/key-refusals.ts';
import { findRemains, type Remains, type RemainsSources } from '../identity/bindings/remains.ts';
import { type Binding, type NamePolicy, needsJwt, rebindableForMs } from '../model/binding.ts';
import type { Runtime } from '../model/runtime.ts';
import { storableText } from '../state/records/storable-text.ts';
import type { KeyedStore } from '../state/store/keyed-store.ts';
import {
  identityArgument,
  identityPageToken,
  identityPrefixArgument,
  pageSizeArgument,
  parseRequest,
} from './arguments.ts';
import { callerOf, withRpcErrors } from './control-status.ts';
import { served } from './rpcs.ts';

export interface IdentityServiceOptions
  extends Pick<NamePolicy, 'joinRules'>,
    RemainsSources,
    Pick<Runtime, 'clock' | 'log'> {
  readonly commands: BindingCommands;
  readonly keyRefusals: Pick<KeyRefusals, 'pending'>;
  readonly store: KeyedStore;
  readonly enrolmentSwitch: Pick<EnrolmentSwitch, 'allows'>;
  readonly profiles?: Pick<ProfileSource, 'awaitReload' | 'status' | 'current'> | undefined;
}

const hourMs = 3_600_000;
/** The most entries that one filtered page reads. */
const scanSize = 1_000;

const nameSchema = z.object({ identity: identityArgument });
const openSchema = z.object({ keepRevision: z.boolean().optional() });
const approveSchema = nameSchema.extend({
  nodeKey: z
    .string()
    .refine((text) => text === '' || parseFingerprint(text) !== undefined, `expected ${fingerprintFormat}`)
    .transform(parseFingerprint),
  unverified: z.boolean(),
});
const rebindSchema = nameSchema.extend({
  duration: z
    .custom<Parameters<typeof fromDuration>[0]>()
    .optional()
    .transform((duration) => (duration === undefined ? hourMs : fromDuration(duration)))
    .refine((ms) => ms >= 0 && ms <= 30 * 24 * hourMs, 'expected 0 to 30 days'),
});
const listSchema = z.object({
  match: identityPrefixArgument,
  token: z
    .string()
    .regex(/^(?:[0-9a-f]{64})?$/i, "expected a token's fingerprint, which is 64 hex digits")
    .toLowerCase(),
  pageSize: pageSizeArgument,
  pageToken: identityPageToken('ListIdentities'),
});

/** Creates the identity service. */
export function identityService(options: IdentityServiceOptions): ServedService {
  const { commands, keyRefusals, clock, log } = options;
  const wire = (identity: Identity, binding: Binding | undefined) =>
    binding && toWireBinding(identity, binding, options, clock.now());
  const handler = <Arguments, Response extends object>(
    schema: z.ZodType<Arguments>,
    execute: (request: Arguments, by: string) => Promise<Response>,
  ) =>
    unary(log, (request: unknown, context) => {
      const parsed = parseRequest(schema, request);
      return withRpcErrors(() => execute(parsed, storableText(callerOf(context), 255))).catch(
        throwUnavailable,
      );
    });
  const implementation: IdentityServiceServer = {
    listIdentities: handler(listSchema, (request) => listIdentities(options, request, clock.now())),
    listPendingMachines: handler(z.unknown(), async () => {
      const { machines, unavailable } = await keyRefusals.pending();
      const converted = machines.map((each) => ({ ...each, refusal: toWireRefusal(each.refusal) }));
      return mergePending([{ machines: converted, unavailable: [...unavailable] }]);
    }),
    approveIdentity: handler(approveSchema, async (approval, by) => {
      const { before, after, wasPending, overridesRevocation } = await commands.approve(approval, by);
      return {
        binding: wire(approval.identity, after),
        previousNodeKey: before?.nodeKey ?? '',
        wasPending,
        overridesRevocation: overridesRevocation || undefined,
      };
    }),
    retireIdentity: handler(nameSchema, async ({ identity }, by) => {
      const { after } = await commands.retire(identity, by);
      return {
        binding: wire(identity, after),
        remains: toWireRemains(await findRemains(identity, after, options)),
      };
    }),
    forgetIdentity: handler(nameSchema, async ({ identity }, by) => {
      await commands.forget(identity, by);
      return { remains: toWireRemains(await findRemains(identity, undefined, options)) };
    }),
    allowRebind: handler(rebindSchema, async ({ identity, duration }, by) => ({
      binding: wire(identity, (await commands.allowRebind(identity, duration, by)).after),
    })),
    openEnrolment: handler(openSchema, async ({ keepRevision }, by) => {
      if (!keepRevision) await checkPublishedSinceRestore(options);
      return { wasClosed: await commands.openEnrolment(by) };
    }),
  };
  return served(IdentityServiceService, implementation);
}

/** Once the site is open, new machines and renewals would get the restored revision, which may lack later changes. */
async function checkPublishedSinceRestore({
  profiles,
  enrolmentSwitch,
}: IdentityServiceOptions): Promise<void> {
  await profiles?.awaitReload();
  if (!profiles?.status.publication?.isRestored || (await enrolmentSwitch.allows())) return;
  const message =
    'cannot open enrolment: the store was restored, and may have lost later revisions of the profiles; run "slipway apply" with the latest files first, or pass --keep-revision if the restored one is right';
  throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'APPLY_REQUIRED' });
}

async function listIdentities(
  { store, joinRules }: IdentityServiceOptions,
  { match, token, pageSize, pageToken }: z.infer<typeof listSchema>,
  now: number,
): Promise<ListIdentitiesResponse> {
  const limit = match === '' && token === '' ? pageSize : scanSize;
  const found = await listBindings(store, pageToken, limit + 1);
  const scanned = found.slice(0, limit);
  const matching = scanned.filter(
    ([identity, binding]) =>
      (match === '' || matchesGlob(match, identity)) && (token === '' || binding.token === token),
  );
  const page = matching.slice(0, pageSize);
  const last =
    page.length < matching.length ? page.at(-1) : found.length > limit ? scanned.at(-1) : undefined;
  return {
    bindings: page.map(([identity, binding]) => toWireBinding(identity, binding, { joinRules }, now)),
    nextPageToken: last === undefined ? '' : encodePageToken(last[0]),
  };
}

/** Combines the lists of several members, ordered by identity. */
export function mergePending(lists: readonly ListPendingMachinesResponse[]): ListPendingMachinesResponse {
  const machines = lists.flatMap((list) => list.machines);
  const nameOf = ({ refusal }: (typeof machines)[number]) => refusal?.identity ?? '';
  // If the list is too long, keep the machines that the name alone approves.
  machines.sort((a, b) => Number(a.needsFingerprint !== '') - Number(b.needsFingerprint !== ''));
  return {
    machines: machines
      .slice(0, maxPendingMachines)
      .sort((a, b) => Number(nameOf(a) > nameOf(b)) - Number(nameOf(a) < nameOf(b))),
    unavailable: [...new Set(lists.flatMap((list) => list.unavailable))],
  };
}

export function toWireBinding(
  identity: Identity,
  binding: Binding,
  policy: Pick<NamePolicy, 'joinRules'>,
  now: number,
): WireBinding {
  const { nodeKey = '', token = '', approvedBy = '', boundAt, rebindUntil = 0, retired } = binding;
  const state = retired ? 'RETIRED' : rebindableForMs(binding, now) > 0 ? 'REBINDABLE' : 'BOUND';
  return {
    ...{ identity, nodeKey, token, approvedBy },
    joinRule: binding.join?.rule,
    awaitsJwt: needsJwt(binding, identity, policy) || undefined,
    state: BindingState[state],
    boundAt: optionalTimestamp(boundAt),
    rebindableUntil: rebindUntil > now ? toTimestamp(rebindUntil) : undefined,
    retiredAt: retired && toTimestamp(retired.at),
    retiredBy: retired?.by ?? '',
    ephemeral: binding.ephemeralMs === undefined ? undefined : toDuration(binding.ephemeralMs),
  };
}

function toWireRemains({ credentials, token, ...lists }: Remains): NodeRemains {
  return {
    ...lists,
    credentials: credentials.map((each) => ({ ...each, expiresAt: toTimestamp(each.expiresAt) })),
    token: token && { ...token, expiresAt: optionalTimestamp(token.expiresAt) },
  };
}

function throwUnavailable(cause: unknown): never {
  if (cause instanceof RpcError) throw cause;
  const message = `cannot use the store of bindings: ${messageOf(cause)}; it is safe to repeat the command`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}
