// Takes samples at a fixed interval and appends each to a file, so that a running test can be inspected.

import { appendFileSync } from 'node:fs';
import { type Clock, sleep } from '../../../../shared/async/clock.ts';
import type { LagReport } from '../../../fleets/subscribers/subscriber-pool.ts';
import { type Figures, formatSample, type Sample } from './sample.ts';

export interface SamplingOptions {
  readonly durationMs: number;
  readonly everyMs: number;
  readonly collect: () => Promise<Figures>;
  readonly subscriberStats: () => Promise<LagReport>;
  readonly file: string;
  readonly clock: Clock;
}

/**
 * Takes samples for `durationMs` and resolves after the last one.
 *
 * @throws any error from collecting a sample, or the signal's reason
 */
export async function sampling(
  { durationMs, everyMs, collect, subscriberStats, file, clock }: SamplingOptions,
  onSample: (sample: Sample) => void,
  signal: AbortSignal,
): Promise<void> {
  const began = clock.monotonic();
  let before: Sample | undefined;
  for (let next = everyMs; next <= durationMs; next += everyMs) {
    await sleep(clock, Math.max(0, began + next - clock.monotonic()), signal);
    const figures = { ...(await collect()), ...lagOf(await subscriberStats()) };
    const atMs = clock.monotonic() - began;
    const sample = { atMs, figures: { ...figures, ...rateOf(before, atMs, figures) } };
    appendFileSync(file, formatSample(sample, new Date(clock.now())));
    onSample(sample);
    before = sample;
  }
}

function lagOf({ counts, p50, p99, max }: LagReport): Figures {
  return {
    'subscribers.lagP50Ms': p50,
    'subscribers.lagP99Ms': p99,
    'subscribers.lagMaxMs': max,
    // The gap between the fastest and the slowest reader. It grows if a reader stops receiving events.
    'subscribers.behind': Math.max(...counts) - Math.min(...counts),
  };
}

/** Computes confirmations per second since the previous sample. */
function rateOf(
  before: Sample | undefined,
  atMs: number,
  { 'provisioner.confirmed': now }: Figures,
): Figures {
  const then = before?.figures['provisioner.confirmed'];
  if (before === undefined || then === undefined || now === undefined) return {};
  return { confirmedPerSecond: ((now - then) * 1000) / (atMs - before.atMs) };
}
