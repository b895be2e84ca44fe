// Predicts whether an update would end without sending a reply to the node, with the checks that runs use.

import { count } from '../../../../shared/text.ts';
import { newX25519Pair } from '../../../../shared/trust/key-transfer.ts';
import { encodeInput } from '../../content/helper/input.ts';
import {
  type DecisionContext,
  decideUpgrade,
  deferralOf,
  refusalOf,
  whyNotUpdatable,
} from '../../cycle/run/decision.ts';
import type { RunFeatures } from '../../cycle/run/run-context.ts';
import { encryptFor } from '../../cycle/run/steps/make-credentials.ts';
import type { HelperInput, HelperReply } from '../../model/helper.ts';
import { readInput } from '../../operator/dry-run/input.ts';
import { predictOutcome } from '../../operator/dry-run/predict-outcome.ts';

export interface PredictedFailure {
  readonly result: 'FAILED' | 'REFUSED' | 'DEFERRED';
  readonly reason: string;
  readonly message: string;
  readonly refusedPaths?: string[];
}

export interface PredictionContext
  extends Pick<
    DecisionContext,
    'serverJwtValidityMs' | 'certificateGuard' | 'issuer' | 'now' | 'upgradesOptional' | 'upgradesRepository'
  > {
  readonly features: RunFeatures;
  /** The node's current release; empty if it is unknown. */
  readonly version: string;
  /** The paths that the agent would refuse if it received the reply. */
  readonly refusedPaths: string[];
}

/** Returns undefined if the node would accept the reply. */
export function predictFailure(
  input: HelperInput,
  reply: HelperReply,
  context: PredictionContext,
): PredictedFailure | undefined {
  const { features, version, refusedPaths } = context;
  if (reply.refuse) return { result: 'REFUSED', reason: 'NODE_REFUSED', message: refusalOf(reply).message };
  const deferral = deferralOf(reply);
  if (deferral !== undefined) return { result: 'DEFERRED', reason: 'DEFERRED', message: deferral.message };
  const obstacle = whyNotUpdatable(reply, version, features.upgrades && !context.upgradesOptional);
  const notUpdatable = (advice: string) =>
    ({ result: 'FAILED', reason: 'NOT_UPDATABLE', message: `${obstacle}; ${advice}` }) as const;
  if (reply.shutdown) return notUpdatable('to shut it down, use slipway reprovision ID');
  const node = readInput(encodeInput(input));
  const { outcome, reason, message } = predictOutcome(reply, {
    ...context,
    ...input,
    features: { ...features, upgrades: false },
    node,
    publicKey: node.publicKey ?? '',
    // The recipient does not affect the outcome.
    encryptKey: features.jwt && reply.key ? encryptFor(newX25519Pair().publicKey) : undefined,
    upgradesRepository: undefined,
    upgradedFrom: [],
    provisioningByDefault: node.provisioningByDefault,
    hasCsr: features.pki,
    csrPublicKey: node.csrPublicKey,
  });
  const failure: PredictedFailure | undefined =
    outcome === 'FAILED' ? { result: 'FAILED', reason, message } : pathFailure(refusedPaths);
  if (obstacle === undefined) return failure;
  // A node whose reprovisioning fails stays in provisioning mode.
  const upgrade = decideUpgrade(reply.upgrade, { ...context, node: { ...node, version }, upgradedFrom: [] });
  const problem = upgrade.kind === 'UPGRADE_FAILED' ? upgrade : failure;
  return notUpdatable(problem ? `do not reprovision it: ${problem.message}` : 'use slipway reprovision ID');
}

function pathFailure(refusedPaths: string[]): PredictedFailure | undefined {
  if (refusedPaths.length === 0) return undefined;
  const message = `the agent's settings do not let it write ${count(refusedPaths.length, 'path')}`;
  return { result: 'FAILED', reason: 'PATH_NOT_ALLOWED', message, refusedPaths };
}
