// The `watch` benchmark: delivery lag and maximum throughput of the event stream for many subscribers, a tenth of which
// stop reading.

import { mkdirSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { LagReport } from '../../fleets/subscribers/subscriber-pool.ts';
import type { BenchOptions } from '../options.ts';
import { Program } from '../process/program.ts';
import { type Usage, UsageMeter } from '../process/usage.ts';
import { rounded } from '../statistics.ts';
import { measureSubscribers, type SubscribersResult } from './subscribers.ts';

export interface WatchResult {
  readonly subscribers: number;
  readonly stalled: number;
  /** Time from an event until a reader received it, at {@link steadyRate} events per second. */
  readonly lagMs: { readonly p50: number; readonly p99: number };
  /** Throughput when publishing as fast as the log can write, measured until every reader has the last event. */
  readonly eventsPerSecond: number;
  readonly deliveriesPerSecond: number;
  /** The event source's CPU time per event and reader during the throughput test. */
  readonly cpuMicrosPerDelivery: number;
  /** The event source's RSS before any subscriber connects, and its peak RSS. */
  readonly idleMiB: number;
  readonly peakMiB: number;
}

const defaultSizes = [1, 10, 100, 500];

/** Events per second for the lag test, equivalent to about 110 nodes per second. */
const steadyRate = 1_000;
const steadyEvents = 5_000;

/** The throughput test aims for this many deliveries at any subscriber count, within the event limits below. */
const deliveries = 2_000_000;
const minEvents = 5_000;
const maxEvents = 200_000;

const deliveryTimeoutMs = 300_000;

/** Also runs the `subscribers` benchmark unless --sizes is given. */
export async function measureWatch(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<{ readonly sizes: readonly (WatchResult | SubscribersResult)[] }> {
  const { sizes } = options;
  const measured: WatchResult[] = [];
  for (const subscribers of sizes.length > 0 ? sizes : defaultSizes) {
    const result = await watch(subscribers, newDirectory());
    measured.push(result);
    progress(
      `${subscribers} subscribers: ${result.eventsPerSecond} events/s, lag ${JSON.stringify(result.lagMs)} ms`,
    );
  }
  if (sizes.length > 0) return { sizes: measured };
  return { sizes: [...measured, ...(await measureSubscribers(options, newDirectory, progress)).sizes] };
}

async function watch(subscribers: number, directory: string): Promise<WatchResult> {
  const stalled = Math.floor(subscribers / 10);
  const readers = subscribers - stalled;
  mkdirSync(directory, { recursive: true });
  const { port } = await freePorts(['port']);
  const source = new Program('bench/programs/event-source.ts', [directory, String(port)]);
  let pool: Program | undefined;
  try {
    await source.line();
    const idleMiB = (new UsageMeter({ source: () => [source.pid] }).now.source as Usage).residentMiB;
    const address = `127.0.0.1:${port}`;
    const started = new Program('fleets/subscribers/subscriber-pool.ts', [
      address,
      String(readers),
      String(stalled),
    ]);
    pool = started;
    await started.line();
    await publish(source, started, steadyRate, steadyEvents);
    const { p50, p99 } = await readStats(started);
    const costs = new UsageMeter({ source: () => [source.pid] });
    const events = Math.min(maxEvents, Math.max(minEvents, Math.round(deliveries / subscribers)));
    const seconds = await publish(source, started, 0, events);
    const { cpuMs, peakMiB } = costs.now.source as Usage;
    return {
      subscribers,
      stalled,
      lagMs: { p50, p99 },
      eventsPerSecond: rounded(events / seconds),
      deliveriesPerSecond: rounded((events * readers) / seconds),
      cpuMicrosPerDelivery: rounded((cpuMs * 1000) / (events * readers)),
      idleMiB: rounded(idleMiB),
      peakMiB: rounded(peakMiB),
    };
  } finally {
    pool?.kill();
    source.kill();
  }
}

/** Publishes events and returns the seconds until every reader has received the last one. */
async function publish(source: Program, pool: Program, rate: number, count: number): Promise<number> {
  const began = performance.now();
  source.send(`${rate} ${count}`);
  const last = Number(await source.line());
  while (Math.min(...(await readStats(pool)).counts) < last) {
    if (performance.now() - began > deliveryTimeoutMs)
      throw new Error(`timed out waiting for every reader to receive ${last} events`);
    await wait(20);
  }
  return (performance.now() - began) / 1000;
}

function readStats(pool: Program): Promise<LagReport> {
  pool.send('');
  return pool.json<LagReport>();
}
