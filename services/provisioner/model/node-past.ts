// Derives from a node's record the counts and waits that decide when it runs next. All functions are pure, and times
// are Unix milliseconds. A node without a record has no past.

import type { BootId } from '../../../shared/model/identity.ts';
import { awaitsResult, lastFinishedRun, type NodeRecord, type RecordedRun } from './node-record.ts';

type Past = NodeRecord | undefined;

/** The window in which a node's returns to provisioning mode are counted. */
export const loopWindowMs = 3_600_000;

/** A node that returns to provisioning mode this many times within the window is in a provisioning loop. */
export const loopThreshold = 3;

/** Higher counts would not lengthen the backoff. */
const maxLoopCount = 32;

/**
 * This many consecutive upgrades count as a loop whatever their versions, so that upgrades cannot go on
 * forever.
 */
export const maxConsecutiveUpgrades = 16;

/** How long a failure, an upgrade or an incomplete run affects later runs. */
const recentMs = 2 * 3_600_000;

/** How long a sighting of a boot that was upgraded can still be in transit. */
export const upgradedBootMs = 60_000;

/** A time far in the future is not recent either, because the clock may have been set back. */
export function isWithin(ms: number, at: number | undefined, now: number): boolean {
  return at !== undefined && Math.abs(now - at) < ms;
}

/** Returns the failures that the next run continues to count. A streak ends two hours after its last run. */
export function recentFailures(record: Past, now: number): number {
  const run = record && lastFinishedRun(record);
  const at = record?.run?.confirmationAt ?? run?.endedAt;
  return isWithin(recentMs, at, now) ? (record?.failures ?? 0) : 0;
}

/** Returns the earlier returns to provisioning mode that count together with one at `now`. */
export function recentReturns(record: Past, now: number): NonNullable<NodeRecord['returns']> {
  return (record?.returns ?? []).filter(({ at }) => isWithin(loopWindowMs, at, now)).slice(1 - maxLoopCount);
}

/** Returns the operator whose request explains the node's next boot in provisioning mode. */
export function returnRequester(record: Past): string | undefined {
  return record?.callInFlight?.action === 'REPROVISION' ? record.callInFlight.by : record?.reprovisionedBy;
}

/** Returns true if sighting this boot in provisioning mode counts towards a loop. */
export function isLoopReturn(record: Past, boot: BootId): boolean {
  return (record?.provisioned?.bootId ?? boot) !== boot && returnRequester(record) === undefined;
}

/** Returns the recent upgrades. Each expires by itself, so that a node is retried after an upgrade loop is fixed. */
export function recentUpgrades(record: Past, now: number): NonNullable<NodeRecord['upgrades']> {
  return (record?.upgrades ?? []).filter(({ at }) => isWithin(recentMs, at, now));
}

/** Returns the starting version of each recent upgrade since the node was last provisioned, oldest first. */
export function upgradedFrom(record: Past, now: number): string[] {
  return recentUpgrades(record, now).flatMap(({ from }) => from ?? []);
}

/** Returns true if the boot was just upgraded, so that a late sighting of it must not start another run. */
export function isUpgradedBoot(record: Past, boot: BootId, now: number): boolean {
  return (
    record?.upgrades?.some(({ bootId, at }) => bootId === boot && isWithin(upgradedBootMs, at, now)) ?? false
  );
}

/** Returns the last run that may have left a configuration on the node, if the node has not reported its result. */
export function lastUnconfirmedRun(record: Past): RecordedRun | undefined {
  const run = record?.run;
  const hasConfigured =
    run?.outcome === undefined || run.outcome === 'PROVISIONED' || run.incomplete !== undefined;
  const last = run !== undefined && hasConfigured ? run : record?.unconfirmedRun;
  return last !== undefined && awaitsResult(last) ? last : undefined;
}

/** Returns the run that left the node configured but not restarted. A new boot completes an unsettled restart. */
export function incompleteRun(record: Past, boot: BootId, now: number): RecordedRun | undefined {
  const run = lastUnconfirmedRun(record);
  if (run?.incomplete === undefined || !isWithin(recentMs, run.endedAt, now)) return undefined;
  return run.outcome === 'PROVISIONED' && run.bootId !== boot ? undefined : run;
}

/** Returns the remaining backoff or deferral in milliseconds; 0 if there is none. */
export function backoffLeftMs(record: Past, now: number): number {
  return leftMs(record, record?.nextRetryAt, now);
}

/** Returns the remaining hold of a boot that was provisioned or shut down, in milliseconds; 0 if there is none. */
export function holdLeftMs(record: Past, boot: BootId, holdMs: number, now: number): number {
  const run = record?.released === undefined ? record?.run : undefined;
  const isHeld = run?.bootId === boot && (run.outcome === 'PROVISIONED' || run.outcome === 'SHUT_DOWN');
  return isHeld ? leftMs(record, (run.endedAt ?? 0) + holdMs, now) : 0;
}

/** If the clock was set back, a wait must not become longer than it was. */
function leftMs(record: Past, until: number | undefined, now: number): number {
  return Math.max(0, (until ?? 0) - Math.max(now, record?.updatedAt ?? 0));
}
