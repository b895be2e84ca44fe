// Usage: helper-load.ts PLAN. Calls one helper repeatedly, through the provisioner's code or directly. Prints READY
// after a warm-up, starts on the first input line and prints the result as JSON.

import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { createHelper } from '../../../services/provisioner/content/helper/site-helper.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { commandOf, type HelperKind, modeOf, sampleInput } from '../fleet/helper.ts';
import { BareCoprocesses } from '../sides/bare/coprocesses.ts';
import { BareHelper } from '../sides/bare/helper.ts';
import { percentile } from '../statistics.ts';

export interface HelperLoadPlan {
  readonly side: 'alone' | 'product';
  readonly helper: HelperKind;
  readonly calls: number;
  /** Extra memory for this process to hold, to simulate the provisioner of a large fleet. */
  readonly ballastMiB: number;
}

export interface HelperLoadResult {
  readonly seconds: number;
  /** Call latency in milliseconds, excluding the wait for a free worker. */
  readonly p50: number;
  readonly p99: number;
  /** The extra memory that was still held at the end. */
  readonly ballastMiB: number;
}

/** The provisioner's default `helper_concurrency`. */
const concurrency = 2 * availableParallelism();
const warmUps = 4 * concurrency;

if (process.argv.length > 2) await start(JSON.parse(process.argv[2] ?? ''));

async function start({ side, helper, calls, ballastMiB }: HelperLoadPlan): Promise<void> {
  process.stdin.on('end', () => process.exit());
  // Fill the buffer, because untouched pages are not resident.
  const ballast = Buffer.alloc(ballastMiB * 2 ** 20, 1);
  const call = side === 'product' ? product(helper) : await alone(helper);
  await callRepeatedly(call, warmUps);
  process.stdout.write('READY\n');
  await once(process.stdin, 'data');
  const began = performance.now();
  const latenciesMs = await callRepeatedly(call, calls);
  const seconds = (performance.now() - began) / 1000;
  const held = ballast.length / 2 ** 20;
  const result: HelperLoadResult = {
    seconds,
    p50: percentile(latenciesMs, 0.5),
    p99: percentile(latenciesMs, 0.99),
    ballastMiB: held,
  };
  process.stdout.write(`${JSON.stringify(result)}\n`);
}

async function callRepeatedly(call: () => Promise<unknown>, count: number): Promise<number[]> {
  const latenciesMs: number[] = [];
  let remaining = count;
  const worker = async () => {
    while (remaining-- > 0) {
      const began = performance.now();
      await call();
      latenciesMs.push(performance.now() - began);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  return latenciesMs;
}

function product(kind: HelperKind): () => Promise<unknown> {
  const helper = createHelper({
    command: commandOf(kind),
    mode: modeOf(kind),
    timeoutMs: 30_000,
    concurrency: concurrency,
    env: process.env,
    clock: systemClock,
    log: silentLogger(),
  });
  const { identity: name, inventory } = JSON.parse(sampleInput);
  const { facts, machines, main_collective, data_plugins, ...same } = JSON.parse(inventory);
  const identity = parseIdentity(name);
  if (identity === undefined) throw new Error(`invalid identity: ${name}`);
  const input = {
    identity,
    inventory: {
      ...same,
      mainCollective: main_collective,
      dataPlugins: data_plugins,
      machinesJson: JSON.stringify(machines),
      factsJson: JSON.stringify(facts),
    },
  };
  return () => helper.ask(input, new AbortController().signal);
}

async function alone(kind: HelperKind): Promise<() => Promise<unknown>> {
  if (modeOf(kind) === 'persistent') {
    const coprocesses = new BareCoprocesses(kind, concurrency);
    return () => coprocesses.run(sampleInput);
  }
  const helper = new BareHelper(kind);
  await helper.ready;
  return () => helper.run(sampleInput);
}
