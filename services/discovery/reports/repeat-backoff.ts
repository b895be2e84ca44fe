// Exponential backoff for the check-in that a node repeats after each boot, update and renewal. A provisioner's
// acknowledgement skips to the maximum.

import { isDeepStrictEqual } from 'node:util';
import type { Report } from '../model/announcement.ts';
import { isSameBoot } from '../model/boot.ts';
import { hasSameCheckIn, type Lease } from '../registry/lease.ts';

export interface RepeatBackoffOptions {
  readonly maxIntervalMs: number;
  readonly events: { readonly watchers: number };
}

export class RepeatBackoff {
  readonly #options: RepeatBackoffOptions;

  constructor(options: RepeatBackoffOptions) {
    this.#options = options;
  }

  get maxIntervalMs(): number {
    return this.#options.maxIntervalMs;
  }

  /**
   * Returns the time until the node's next repeat, or 0 if the node needs the normal report interval.
   *
   * @param lease the identity's lease before the report is applied
   */
  intervalMs(report: Report, address: string, lease: Lease | undefined): number {
    const { maxIntervalMs, events } = this.#options;
    if (lease?.address !== address || !isRepeat(report, lease)) return 0;
    // Without a watcher, the confirmation exists only in this process, and a restart would lose it until the next report.
    if (events.watchers === 0) return 0;
    const { checkIn } = report;
    // A node that is not enrolled holds its name only by reporting.
    if (checkIn === undefined) return 0;
    // The provisioner starts a renewal, and retries one, only at a check-in.
    if (checkIn.renewalDue || checkIn.outsideValidity) return 0;
    if (lease.unacknowledgedSequence === undefined && hasSameCheckIn(lease, report)) return maxIntervalMs;
    return Math.min(2 * lease.reply.nextReportMs, maxIntervalMs);
  }
}

function isRepeat(report: Report, lease: Lease): boolean {
  return (
    lease.phase === 'CONFIGURED' &&
    isSameBoot(lease, report) &&
    lease.provisionedEventId === report.eventId &&
    isDeepStrictEqual(stateOf(lease), stateOf(report))
  );
}

/** Omits the facts, which can change all the time, and the installation, which its digest covers. */
function stateOf({ checkIn, activationFailure }: Lease | Report): object {
  return { ...checkIn, factsDigest: undefined, installation: undefined, failedRun: activationFailure?.runId };
}
