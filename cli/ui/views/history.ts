// Derives the charts' samples from successive statuses, whose counters are totals since each process started.

import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { chartPeriodMs, type Sample } from '../protocol.ts';

interface Counters {
  readonly time: number;
  readonly confirmed: number;
  readonly failed: number;
}

/** Rates are moving averages: a short one for the chart, and a steadier one for the estimate. */
export const chartWindowMs = 5000;
const estimateWindowMs = 30_000;

export class History {
  #samples: Sample[] = [];
  /** Oldest first, all from the processes in `#source`. */
  #counters: Counters[] = [];
  #source = '';
  #hasStatus = false;

  /** Confirmations per second, or 0 if the rate is not known yet. */
  get recentConfirmationRate(): number {
    return this.#rate('confirmed', estimateWindowMs) ?? 0;
  }

  /** Returns the samples that are newer than `time`, oldest first. */
  after(time: number): Sample[] {
    return this.#samples.filter((sample) => sample.time > time);
  }

  /** Sets the samples from before the first status. */
  start(samples: readonly Sample[]): void {
    this.#samples = [...samples];
  }

  /** @param status undefined if the provisioner did not respond, which leaves a gap in the charts */
  add(time: number, status: GetStatusResponse | undefined): void {
    // The first status has no rate, which would leave a gap after the samples from the event log.
    const past = this.#hasStatus ? undefined : this.#samples.at(-1);
    this.#hasStatus = true;
    const source = status === undefined ? '' : sourceOf(status);
    const kept = source === this.#source ? this.#counters : [];
    this.#source = source;
    // The upper bounds drop entries from the future after the clock is set back.
    this.#counters = kept.filter((each) => each.time < time && each.time >= time - estimateWindowMs);
    this.#samples = this.#samples.filter((each) => each.time < time && each.time >= time - chartPeriodMs);
    if (status !== undefined) this.#counters.push(countersOf(time, status));
    this.#samples.push({
      time,
      confirmed: this.#rate('confirmed', chartWindowMs) ?? past?.confirmed ?? null,
      failed: this.#rate('failed', chartWindowMs) ?? past?.failed ?? null,
      queued: status?.queue?.entries ?? null,
      running: status?.workers?.busy ?? null,
    });
  }

  #rate(name: 'confirmed' | 'failed', windowMs: number): number | null {
    const last = this.#counters.at(-1);
    if (last === undefined) return null;
    const first =
      this.#counters.findLast(({ time }) => time <= last.time - windowMs) ?? this.#counters[0] ?? last;
    return first === last ? null : (Math.max(last[name] - first[name], 0) * 1000) / (last.time - first.time);
  }
}

/** Identifies the processes whose counters the status adds up. Counters are comparable only while it is the same. */
function sourceOf({ provisioner, cluster }: GetStatusResponse): string {
  if (cluster === undefined) return provisioner;
  return cluster.members.flatMap((member) => (member.status ? [member.provisioner] : [])).join(' ');
}

function countersOf(time: number, { confirmations, outcomes }: GetStatusResponse): Counters {
  const failed = outcomes
    .filter(({ outcome }) => outcome === Outcome.FAILED || outcome === Outcome.UPGRADE_FAILED)
    .reduce((sum, { count }) => sum + Number(count), 0);
  return { time, confirmed: Number(confirmations?.confirmed ?? 0), failed };
}
