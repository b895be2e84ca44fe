// Predicts what the profiles would give a machine that has not confirmed a configuration.

import { isDeepStrictEqual } from 'node:util';
import { findCause, provesFailure } from '../../../../shared/model/causes.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Delivery } from '../../model/delivery.ts';
import { fingerprintOf } from '../../model/fingerprint.ts';
import type { HelperInput, HelperReply } from '../../model/helper.ts';
import { isWithin } from '../../model/node-past.ts';
import { lastFinishedRun, type NodeRecord } from '../../model/node-record.ts';
import { ProfileError } from '../../model/profile.ts';
import { unpackInput } from '../deliveries/stored-input.ts';
import type { EvaluatorOptions } from './evaluator.ts';
import { type Stage, unknown, type Verdict } from './verdict.ts';

export interface FirstConfigurationOptions extends Pick<EvaluatorOptions, 'deliveries' | 'helper'> {
  /** Returns the input of a machine's last run on this member, if it is still cached. */
  readonly lastInput: (identity: Identity) => HelperInput | undefined;
}

/** A waiting machine that has had no run for this long has probably been switched off. */
const recentMs = 2 * 3_600_000;

/**
 * Returns UNCHANGED if the machine's last run has delivered the same content, and CHANGED if it would receive other content.
 *
 * @throws the store's error; the signal's reason if it is aborted
 */
export async function planFirstConfiguration(
  { deliveries, helper, lastInput }: FirstConfigurationOptions,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<Verdict> {
  const { identity, state, labels, run } = record;
  if (state === 'SHUT_DOWN') return { result: 'UNCHANGED' };
  const stored = deliveries.isEnabled ? await deliveries.list(identity) : [];
  const delivered = stored.find(({ runId }) => runId === run?.runId);
  const input = lastInput(identity) ?? storedInputOf(delivered, record);
  if (input === undefined) return unknown('NO_DELIVERY');
  let reply: HelperReply | undefined;
  try {
    reply = await helper.askProfiles(input, signal, labels);
  } catch (error) {
    if (!(error instanceof ProfileError)) throw error;
    const source = { profile: delivered?.profile, previousProfile: delivered?.profile };
    return { result: 'FAILED', reason: error.reason, message: error.message, ...source };
  }
  const source = { profile: reply?.profile?.name || undefined, previousProfile: delivered?.profile };
  if (reply === undefined) return { ...unknown('HELPER_NOT_CALLED'), ...source };
  if (reply.refuse) return { result: 'REFUSED', reason: 'NODE_REFUSED', ...source };
  if (reply.defer) return { result: 'DEFERRED', reason: 'DEFERRED', ...source };
  const next = deliveries.isEnabled ? await deliveries.digest(identity, reply) : undefined;
  if (next && isDeepStrictEqual(next.digests, delivered?.digests)) return { result: 'UNCHANGED', ...source };
  return {
    result: 'CHANGED',
    profile: source.profile,
    added: reply.files.map(({ path }) => path).sort(),
    ...(next && { fingerprint: fingerprintOf(reply, next.digests) }),
  };
}

function storedInputOf(delivery: Delivery | undefined, record: NodeRecord): HelperInput | undefined {
  return delivery?.input === undefined ? undefined : unpackInput(delivery.input, record);
}

/** @param loadedAt when the planned profiles came into use, in Unix milliseconds */
export function stageOf(record: NodeRecord, verdict: Verdict, loadedAt: number, now: number): Stage {
  const { state, retiredAt, run, reason, cause, updatedAt } = record;
  if (retiredAt !== undefined) return 'RETIRED';
  const isRecent = isWithin(recentMs, updatedAt, now);
  const isNewFailure = verdict.reason === 'PROFILE_FAILED' && reason !== verdict.reason;
  const isWaiting = state === 'DEFERRED' || provesFailure(reason, cause);
  if (isNewFailure && isWaiting && isRecent) return 'ADMITTED';
  if (verdict.result !== 'CHANGED' && verdict.result !== 'UNKNOWN') return 'UNCONFIRMED';
  const goesToHelper = verdict.reason === 'HELPER_NOT_CALLED';
  if (state === 'RUNNING' || state === 'AWAITING_CONFIRMATION')
    return !goesToHelper && (run?.startedAt ?? 0) <= loadedAt ? 'BOOTING' : 'UNCONFIRMED';
  const obstacle = findCause(reason || lastFinishedRun(record)?.cause, cause);
  if (obstacle?.source === 'HELPER' && goesToHelper) return 'UNCONFIRMED';
  const endsWithNewContent = obstacle?.isAfterDelivery || obstacle?.deferredBy === 'SOURCE';
  const waitsForEdit = obstacle?.endsWithEdit || (endsWithNewContent && verdict.result === 'CHANGED');
  return waitsForEdit && isRecent ? 'ADMITTED' : 'UNCONFIRMED';
}
