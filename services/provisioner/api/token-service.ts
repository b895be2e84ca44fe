// Implements slipway.provisioner.v1.TokenService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import type { Duration } from '../../../shared/gen/google/protobuf/duration.ts';
import {
  type IssueTokenResponse,
  type ListTokensResponse,
  type RevokeTokensResponse,
  type TokenServiceServer,
  TokenServiceService,
  TokenSummary,
} from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import { countFitting, decodePageToken, encodePageToken } from '../../../shared/grpc/pages.ts';
import type { ServedCall } from '../../../shared/grpc/server/context.ts';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { fromDuration, optionalTimestamp, toDuration } from '../../../shared/grpc/time.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { joinRuleNamePattern, joinRuleNameRule } from '../../../shared/trust/join.ts';
import { defaultValiditySeconds } from '../../../shared/trust/mint-provisioning-token.ts';
import {
  ephemeralLimits,
  maxIdentityPatterns,
  maxTokenUses,
} from '../../../shared/trust/provisioning-token.ts';
import { maxRevocations, sha256Pattern } from '../../../shared/trust/stored-revocations.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import type { PeerSettings } from '../cluster/peer-settings.ts';
import { CannotSignError } from '../content/tokens/limited-token-signer.ts';
import { type IssuedTokens, type ListedToken, TokensLimitError } from '../identity/tokens/issued-tokens.ts';
import type { JoinRuleSettings } from '../model/join.ts';
import type { Revocations } from '../operator/revocations.ts';
import { storableText } from '../state/records/storable-text.ts';
import { StoreError } from '../state/store/log-store.ts';
import { choices, pageSizeArgument, parseRequest } from './arguments.ts';
import { callerOf } from './control-status.ts';
import { served } from './rpcs.ts';

export interface TokenServiceOptions {
  /** The addresses in node_discovery. */
  readonly nodeDiscovery: readonly string[];
  /** This provisioner's name in its cluster, if it has one. */
  readonly member: string | undefined;
  readonly joinRules: readonly JoinRuleSettings[];
  readonly issued: IssuedTokens;
  readonly revocations: Revocations;
  readonly peerSettings: Pick<PeerSettings, 'describeObstacles' | 'describeJoinObstacles'>;
  readonly log: Logger;
}

// Above the longest duration that the command line accepts.
/**
 * The years of validity of a token that the provisioner signs, unless it never expires.
 * @limit credentials `INVALID_ARGUMENT`.
 */
const maxValidityYears = 300;
const maxValiditySeconds = maxValidityYears * 365 * 86_400;

/** The tokens in one RevokeTokens call. @limit credentials `INVALID_ARGUMENT`. */
const maxTokensPerCall = 500;

/** Yields whole seconds, or undefined if the duration is unset. */
function secondsArgument(min: number, max: number, range: string) {
  return z
    .custom<Duration>()
    .transform((duration) => Math.floor(fromDuration(duration) / 1000))
    .refine((seconds) => seconds >= min && seconds <= max, `expected ${range}`)
    .optional();
}

const ruleName = z.string().regex(joinRuleNamePattern, `expected ${joinRuleNameRule}`);
const ruleSchema = z.object({ name: ruleName });

const issueSchema = z
  .object({
    uses: z.number().max(maxTokenUses, `expected at most ${maxTokenUses}`),
    validity: secondsArgument(1, maxValiditySeconds, `one second to ${maxValidityYears} years`),
    neverExpires: z.boolean(),
    identities: choices(z.string().toLowerCase(), maxIdentityPatterns),
    requireApproval: z.boolean(),
    joinRule: z.preprocess((name) => name || undefined, ruleName.optional()),
    ephemeral: secondsArgument(
      ephemeralLimits.minSeconds,
      ephemeralLimits.maxSeconds,
      'one minute to 365 days',
    ),
  })
  .refine(({ neverExpires, validity }) => !neverExpires || validity === undefined, {
    path: ['validity'],
    error: 'must be unset for a token that never expires',
  });

const recordSchema = z.object({ token: z.string() });

const listSchema = z.object({
  fingerprintPrefix: z
    .string()
    .toLowerCase()
    .regex(/^[0-9a-f]{0,64}$/, 'expected at most 64 hex digits'),
  pageSize: pageSizeArgument,
  pageToken: z.string().transform((token, context) => {
    const after = decodePageToken(token);
    if (after === '' || (after !== undefined && sha256Pattern.test(after))) return after;
    context.addIssue({ code: 'custom', message: 'is not a token returned by ListTokens' });
    return z.NEVER;
  }),
});

const revokeSchema = z.object({
  fingerprints: choices(
    z.string().toLowerCase().regex(sha256Pattern, 'expected 64 hex digits'),
    maxTokensPerCall,
  ).refine((list) => list.length > 0, 'is empty'),
});

export function tokenService(options: TokenServiceOptions): ServedService {
  const { nodeDiscovery, issued, log } = options;
  const implementation: TokenServiceServer = {
    getNodeSettings: unary(log, () => ({ discovery: [...nodeDiscovery] })),
    getJoinRule: unary(log, async (request: unknown) => {
      const { names } = await enforcedRule(options, parseRequest(ruleSchema, request).name);
      return { names: [...names] };
    }),
    issueToken: unary(log, (request: unknown, context) => issueToken(options, request, context)),
    recordToken: unary(log, async (request: unknown, context) => {
      const { token } = parseRequest(recordSchema, request);
      await issued.record(token, storableText(callerOf(context), 255)).catch((error: unknown) => {
        if (error instanceof TrustError) throw invalidField('token', error.message);
        rethrowStoreError(error);
      });
      return {};
    }),
    listTokens: unary(log, (request: unknown) => listTokens(issued, request)),
    revokeTokens: (call, callback) => {
      const isForwarded = (call as ServedCall).forwardedFor !== undefined;
      unary(log, (request: unknown, context) => revokeTokens(options, request, context, isForwarded))(
        call,
        callback,
      );
    },
  };
  return served(TokenServiceService, implementation);
}

/** @throws RpcError unless every live member has the rule, because one without it would give its names away */
async function enforcedRule(
  { joinRules, peerSettings }: TokenServiceOptions,
  name: string,
): Promise<JoinRuleSettings> {
  const obstacles = await peerSettings.describeJoinObstacles();
  if (obstacles.length > 0) {
    const message = `cannot use the join rule ${name} until all members have the same rules: ${obstacles.join('; ')}`;
    throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'SITE_NOT_READY' });
  }
  const rule = joinRules.find((each) => each.name === name);
  if (rule !== undefined) return rule;
  const known = joinRules.map((each) => each.name).join(', ') || 'none';
  const message = `the running provisioner has no join rule ${name} (it has ${known}); a new rule needs a restart`;
  throw new RpcError(status.NOT_FOUND, message, { reason: 'JOIN_RULE_UNKNOWN' });
}

async function issueToken(
  options: TokenServiceOptions,
  request: unknown,
  context: CallContext,
): Promise<IssueTokenResponse> {
  const given = parseRequest(issueSchema, request);
  const rule = given.joinRule === undefined ? undefined : await enforcedRule(options, given.joinRule);
  const defaultUses = rule === undefined ? 1 : undefined;
  const terms = {
    joinRule: rule?.name,
    uses: given.uses || defaultUses,
    validitySeconds: given.neverExpires ? undefined : (given.validity ?? defaultValiditySeconds),
    identities: given.identities.length > 0 ? given.identities : (rule?.names ?? []),
    requiresApproval: given.requireApproval,
    ephemeralSeconds: given.ephemeral,
  };
  try {
    const { token, listed } = await options.issued.issue(terms, storableText(callerOf(context), 255));
    return { token: token.reveal(), summary: toSummary(listed) };
  } catch (error) {
    // The schema has checked the other terms.
    if (error instanceof TrustError) throw invalidField('identities', error.message);
    if (error instanceof CannotSignError)
      throw new RpcError(status.FAILED_PRECONDITION, error.message, { reason: error.reason });
    return rethrowStoreError(error);
  }
}

async function listTokens(issued: IssuedTokens, request: unknown): Promise<ListTokensResponse> {
  const { fingerprintPrefix: prefix, pageSize, pageToken: after } = parseRequest(listSchema, request);
  const found = (await issued.list({ prefix, after, limit: pageSize + 1 }).catch(rethrowStoreError)).map(
    toSummary,
  );
  const fitting = countFitting(found, (summary) => TokenSummary.encode(summary).finish().length);
  const tokens = found.slice(0, Math.min(fitting, pageSize));
  const last = tokens.length < found.length ? tokens.at(-1) : undefined;
  return { tokens, nextPageToken: last === undefined ? '' : encodePageToken(last.fingerprint) };
}

/** @param isForwarded true if another member has accepted the revocation, which this one must then not refuse */
async function revokeTokens(
  options: TokenServiceOptions,
  request: unknown,
  context: CallContext,
  isForwarded: boolean,
): Promise<RevokeTokensResponse> {
  const { member, revocations } = options;
  const { fingerprints } = parseRequest(revokeSchema, request);
  if (!isForwarded) await assertRevocable(options, fingerprints);
  const reach = await revocations.revoke(fingerprints, '', storableText(callerOf(context), 255));
  const self = member ? `member ${member}` : 'the provisioner';
  return { ...reach, enforcedBy: [self, ...reach.enforcedBy] };
}

async function assertRevocable(
  { revocations, peerSettings }: TokenServiceOptions,
  fingerprints: readonly string[],
): Promise<void> {
  const refusal = (code: status, reason: string, why: string) =>
    new RpcError(code, `cannot store the revocation: ${why} (the revoked_tokens file still works)`, {
      reason,
    });
  if (!revocations.isEnforced)
    throw refusal(
      status.FAILED_PRECONDITION,
      'TOKENS_OFF',
      'features.jwt is off, so the provisioner checks no tokens',
    );
  const obstacles = await peerSettings.describeObstacles();
  if (obstacles.length > 0) throw refusal(status.FAILED_PRECONDITION, 'SITE_NOT_READY', obstacles.join('; '));
  if (!revocations.hasRoomFor(fingerprints))
    throw refusal(
      status.RESOURCE_EXHAUSTED,
      'REVOCATIONS_LIMIT',
      `the limit is ${maxRevocations} revoked tokens`,
    );
}

function rethrowStoreError(cause: unknown): never {
  if (cause instanceof TokensLimitError)
    throw new RpcError(status.RESOURCE_EXHAUSTED, cause.message, { reason: cause.reason });
  if (!(cause instanceof StoreError)) throw cause;
  const message = `cannot access the list of tokens: ${cause.message}`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}

function toSummary({
  fingerprint,
  issued,
  revocation,
  isRevokedByFile,
  usesSpent,
}: ListedToken): TokenSummary {
  return {
    fingerprint,
    issuedBy: issued?.by ?? '',
    issuedAt: optionalTimestamp(issued?.at),
    expiresAt: optionalTimestamp(issued?.expiresAt),
    uses: issued?.uses ?? 0,
    usesSpent,
    identities: issued?.identities ?? [],
    requireApproval: issued?.requiresApproval ?? false,
    ephemeral:
      issued?.ephemeralSeconds === undefined ? undefined : toDuration(issued.ephemeralSeconds * 1000),
    joinRule: issued?.joinRule ?? '',
    revokedByFile: isRevokedByFile || undefined,
    revokedBy: revocation?.by ?? '',
    revokedAt: optionalTimestamp(revocation?.at),
  };
}
