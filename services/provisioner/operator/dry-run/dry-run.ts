// Implements TestHelper: runs the helper and predicts the run's outcome, without calling a node or changing state or
// metrics.

import type { Clock } from '../../../../shared/async/clock.ts';
import { type Identity, parseIdentity } from '../../../../shared/model/identity.ts';
import { newX25519Pair } from '../../../../shared/trust/key-transfer.ts';
import { unsignedServerClaims } from '../../../../shared/trust/server-token.ts';
import type { HelperDryRun, HelperDryRunner } from '../../content/helper/dry-run.ts';
import { encodeInput } from '../../content/helper/input.ts';
import { isAbsoluteExp } from '../../content/tokens/server-claims.ts';
import type { SigningSource } from '../../content/tokens/signing.ts';
import type { DecisionContext } from '../../cycle/run/decision.ts';
import type { RunFeatures } from '../../cycle/run/run-context.ts';
import { encryptFor } from '../../cycle/run/steps/make-credentials.ts';
import { ControlError } from '../../model/control-error.ts';
import type { HelperInput, HelperReply, NodeSupport } from '../../model/helper.ts';
import type { ByteBudget } from './byte-budget.ts';
import { type DescribedNode, readInput } from './input.ts';
import type { LastInputs } from './last-inputs.ts';
import { type PredictedOutcome, predictOutcome } from './predict-outcome.ts';
import { replyWarnings } from './reply-warnings.ts';

export interface DryRunOptions {
  readonly helper: HelperDryRunner;
  /** Limits the total size of pending inputs. */
  readonly budget: ByteBudget;
  readonly inputs: Pick<LastInputs, 'of'>;
  /** Returns the input that is stored with a node's last delivery. It outlasts a restart. */
  readonly storedInput?: (identity: Identity) => Promise<HelperInput | undefined>;
  /** Returns the starting versions of a node's recent consecutive upgrades. */
  readonly upgradedFrom: (identity: Identity) => readonly string[];
  /** Returns true if a recent run of the node failed with PROVISIONING_ENABLED. */
  readonly hasRefusedRestart?: (identity: Identity) => boolean;
  readonly features: RunFeatures;
  readonly upgradesRepository: string | undefined;
  readonly upgradesOptional: boolean;
  readonly serverJwtValidityMs: number;
  readonly certificateGuard?: DecisionContext['certificateGuard'];
  readonly issuer?: DecisionContext['issuer'];
  /** Undefined if the site does not issue server tokens. */
  readonly signing: SigningSource | undefined;
  readonly clock: Clock;
}

/** The source of the helper's input. */
export type DryRunInput =
  /** Replays the last input for this node. */
  { readonly kind: 'HOST'; readonly identity: Identity } | { readonly kind: 'GIVEN'; readonly json: string };

export interface DryRun extends Pick<PredictedOutcome, 'outcome' | 'reason' | 'message'> {
  readonly inputJson: string;
  readonly helperRun: HelperDryRun;
  /** Undefined if the helper failed. */
  readonly reply: HelperReply | undefined;
  /** Empty if no server token would be issued. */
  readonly serverClaimsJson: string;
  /** True if a token would be issued, and the reply gives its expiry in seconds from now. */
  readonly expIsRelative?: boolean;
  readonly currentVersion: string;
  /** Human-readable. */
  readonly warnings: readonly string[];
}

/**
 * Runs the helper as a provisioning run would.
 *
 * @throws ControlError if there is no cached input for the host, or too many dry runs are pending
 * @throws InputError if the input is not a JSON object
 * @throws the signal's reason if it is aborted
 */
export async function dryRun(
  options: DryRunOptions,
  input: DryRunInput,
  signal: AbortSignal,
): Promise<DryRun> {
  const resolved =
    input.kind === 'GIVEN' ? { inputJson: input.json } : await inputOf(options, input.identity);
  return options.budget.reserve(Buffer.byteLength(resolved.inputJson), () =>
    dryRunOn(resolved, options, signal),
  );
}

/** The node's features and facts are known only if the input comes from its last run. */
interface ResolvedInput extends NodeSupport {
  readonly inputJson: string;
  readonly reportedFacts?: string;
}

async function dryRunOn(
  { inputJson, reportedFacts, ...supported }: ResolvedInput,
  options: DryRunOptions,
  signal: AbortSignal,
): Promise<DryRun> {
  const node = readInput(inputJson);
  const expectedIdentity = parseIdentity(node.identity);
  const helperRun = await options.helper.dryRun(
    Buffer.from(inputJson),
    signal,
    expectedIdentity,
    reportedFacts,
  );
  // Without features.jwt, the token is not fetched. A refused restart then shows that it leaves provisioning on.
  const hasRefusedRestart =
    expectedIdentity !== undefined && options.hasRefusedRestart?.(expectedIdentity) === true;
  const common = { inputJson, helperRun, currentVersion: node.version };
  const { verdict } = helperRun;
  if (verdict.kind === 'FAILED') {
    const { reason, message } = verdict;
    return {
      ...common,
      outcome: 'FAILED',
      reason,
      message,
      reply: undefined,
      serverClaimsJson: '',
      warnings: [],
    };
  }
  const { reply, text } = verdict;
  const {
    outcome,
    reason,
    message,
    serverClaims,
    upgradeRefused,
    refusedParts = [],
  } = predictOutcome(reply, {
    ...contextOf(options, node),
    ...supported,
    provisioningByDefault: node.provisioningByDefault || (!options.features.jwt && hasRefusedRestart),
    hasCsr: options.features.pki,
    csrPublicKey: node.csrPublicKey,
  });
  const warnings = [...replyWarnings(text, reply, options), ...refusedParts];
  if (upgradeRefused !== undefined) warnings.push(`upgrade: would be skipped: ${upgradeRefused}`);
  let serverClaimsJson = '';
  if (serverClaims !== undefined) {
    const issuer = await issuerOf(options.signing);
    if (issuer.why !== undefined) warnings.push(`a run would wait for signing credentials: ${issuer.why}`);
    if (node.publicKey === undefined)
      warnings.push('the input has no ed25519_pubkey, so the server token has no public key');
    const now = options.clock.now() / 1000;
    serverClaimsJson = JSON.stringify(unsignedServerClaims(serverClaims, now, issuer.expiresAt));
  }
  const exp = reply.serverClaims?.exp;
  const expIsRelative = serverClaims !== undefined && exp !== undefined && !isAbsoluteExp(exp);
  return { ...common, outcome, reason, message, reply, serverClaimsJson, expIsRelative, warnings };
}

async function inputOf({ inputs, storedInput }: DryRunOptions, identity: Identity): Promise<ResolvedInput> {
  const last = inputs.of(identity) ?? (await storedInput?.(identity));
  if (last !== undefined)
    return {
      inputJson: encodeInput(last),
      reportedFacts: last.inventory.factsJson,
      nodeHasOldAgent: last.nodeHasOldAgent,
      nodeIsManaged: last.nodeIsManaged,
      nodeArchitecture: last.nodeArchitecture,
      nodeIsEnrolled: last.nodeIsEnrolled,
    };
  const message = `no recent helper input is cached for ${identity}; pass one with slipway helper test --input FILE`;
  throw new ControlError('NOT_NOW', 'NOTHING_FETCHED', message);
}

function contextOf(options: DryRunOptions, node: DescribedNode): DecisionContext {
  const identity = parseIdentity(node.identity);
  return {
    ...options,
    identity: node.identity,
    node,
    publicKey: node.publicKey ?? '',
    // A throwaway key is enough, because the recipient does not affect the outcome.
    encryptKey: options.features.jwt ? encryptFor(newX25519Pair().publicKey) : undefined,
    now: Math.floor(options.clock.now() / 1000),
    upgradedFrom: identity === undefined ? [] : options.upgradedFrom(identity),
  };
}

/** Returns the signing token's expiry, or the reason that signing is unavailable. */
async function issuerOf(signing: SigningSource | undefined): Promise<{ expiresAt?: number; why?: string }> {
  const state = await signing?.current();
  if (state === undefined) return {};
  if (state.kind === 'UNUSABLE') return { why: `${state.setting} ${state.why}` };
  const { expiresAt } = state.issuer;
  return expiresAt === undefined ? {} : { expiresAt };
}
