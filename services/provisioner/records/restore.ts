// Restores the fleet's state from node records, at startup and when this instance takes over partitions.

import type { Clock } from '../../../shared/async/clock.js';
import { isCallHome } from '../../../shared/model/route.js';
import type { Fleet } from '../fleet/fleet.js';
import type { NodeRecord } from '../model/node-record.js';
import type { Confirmations } from '../run/confirmations.js';
import type { NodeRecords } from './node-records.js';

export interface RestoreOptions {
  readonly records: Pick<NodeRecords, 'restore'>;
  readonly fleet: Pick<Fleet, 'restore'>;
  readonly confirmations: Pick<Confirmations, 'resume' | 'pollInterrupted'>;
  readonly holdMs: number;
  readonly clock: Clock;
}

/**
 * Loads the records of the partitions, and restores failure counters, backoff, deferrals, holds and pending
 * confirmations from them. Hosts are admitted by their next sighting, which must come after this resolves.
 *
 * @throws the store's error
 */
export async function restorePartitions(
  options: RestoreOptions,
  partitions: readonly number[],
): Promise<void> {
  const { records, fleet, holdMs, clock } = options;
  const restored = await records.restore(partitions);
  const now = clock.now();
  for (const record of restored) {
    const { identity, failures, rollbacks, run, nextRetryAt = 0 } = record;
    // If the clock was set back, a wait must not become longer than it was.
    const from = Math.max(now, record.updatedAt);
    const heldRun = run?.outcome === 'PROVISIONED' || run?.outcome === 'SHUT_DOWN' ? run : undefined;
    const holdLeftMs = (heldRun?.endedAt ?? Number.NEGATIVE_INFINITY) + holdMs - from;
    const isHeld = heldRun !== undefined && holdLeftMs > 0 && record.released === undefined;
    fleet.restore(identity, {
      failures,
      rollbacks,
      ageMs: from - record.updatedAt,
      backoffLeftMs: Math.max(0, nextRetryAt - from),
      hold: isHeld ? { boot: heldRun.bootId, leftMs: holdLeftMs } : undefined,
    });
    resumeConfirmation(options, record, from);
  }
}

function resumeConfirmation({ confirmations }: RestoreOptions, record: NodeRecord, now: number): void {
  const { identity, state, address, certificateSha256, discovery = '', run } = record;
  if (run === undefined) return;
  const isInterrupted = run.outcome === undefined && run.confirmation === undefined;
  if (state !== 'AWAITING_CONFIRMATION' && !isInterrupted) return;
  const { runId, bootId, configurationDigest = '', endedAt = now } = run;
  // Events do not name the source, so a record that was built from them may belong to a static target.
  const source = record.source ?? (isCallHome(address) ? 'REPORTED' : 'PROBED');
  const node = { identity, bootId, address, certificateSha256, source, discovery, epoch: '' };
  const fence = BigInt(run.fence);
  if (isInterrupted) confirmations.pollInterrupted(node, runId, fence);
  else confirmations.resume({ node, runId, configurationDigest }, fence, now - endedAt);
}
