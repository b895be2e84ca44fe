// Checks that stalled subscribers do not block the others, and that subscribers use little memory. The lag is
// only printed, because it is meaningful only on an idle machine.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.js';
import { AnonMemoryPeaks } from '../bench/process/usage.js';
import { untilConfirmed } from '../support/e2e/confirmed.js';
import { eventsOf } from '../support/e2e/events-client.js';
import { prepareStack } from '../support/e2e/workspace.js';
import { size } from './sizes.js';
import type { LagReport } from './subscribers/subscriber-pool.js';
import { wholeLog } from './subscribers/whole-log.js';

/** With a smaller fleet, the two runs' memory peaks vary too much to compare. */
const nodes = Math.max(1_000, size('FLEET_NODES', 3_000));
const subscribers = size('FLEET_SUBSCRIBERS', 100);
const stalled = Math.ceil(subscribers / 10);

const timeoutMs = 360_000;

/** The long hold prevents further events once all nodes are confirmed. */
const settings = { hold: '1h' };

test('with 10 of 100 subscribers stalled, the others receive every event and memory stays bounded', {
  timeout: 2 * timeoutMs,
}, async () => {
  const baseline = await provision(async () => {});
  await baseline.stack.endAll();
  let pool: SubscriberPool | undefined;
  const watched = await provision(async (stack) => {
    pool = await startPool(stack);
  });
  const lagReport = await pool?.lagReport(watched.events);
  const peaks = `${watched.peakMiB.toFixed(0)} MiB at most, ${baseline.peakMiB.toFixed(0)} MiB without subscribers`;
  process.stdout.write(
    `${watched.seconds.toFixed(1)} s for ${nodes} nodes (${baseline.seconds.toFixed(1)} s without subscribers); ${watched.events} events: ` +
      `lag p50 ${lagReport?.p50} ms, p99 ${lagReport?.p99} ms, at most ${lagReport?.max} ms; ${peaks}\n`,
  );
  expect(new Set(lagReport?.counts).size).toBe(1);
  expect(watched.peakMiB - baseline.peakMiB).toBeLessThan(50);
});

/** Provisions a fleet. @param before runs after the provisioner starts and before the nodes do */
async function provision(before: (stack: Stack) => Promise<void>) {
  const stack = await prepareStack({ nodes, provisioner: settings });
  await stack.start('discovery');
  const { pid } = await stack.start('provisioner');
  await before(stack);
  using anonymousPeaks = new AnonMemoryPeaks({ provisioner: () => [pid] });
  const started = performance.now();
  await stack.start('mock-node');
  await untilConfirmed(stack, nodes, timeoutMs);
  const seconds = (performance.now() - started) / 1000;
  const peakMiB = anonymousPeaks.now.provisioner ?? Number.NaN;
  const { events } = await wholeLog(eventsOf(stack));
  return { stack, seconds, peakMiB, events: events.length };
}

interface SubscriberPool {
  /** Waits until each reader has received at least this many events. */
  lagReport(events: number): Promise<LagReport>;
}

async function startPool(stack: Stack): Promise<SubscriberPool> {
  const program = fileURLToPath(new URL('./subscribers/subscriber-pool.ts', import.meta.url));
  const address = `127.0.0.1:${stack.ports.provisioner}`;
  const args = [
    '--import',
    'tsx',
    program,
    address,
    String(subscribers - stalled),
    String(stalled),
    stack.trust?.certificates ?? '',
  ];
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const next = async () => String((await lines.next()).value);
  expect(await next()).toBe('READY');
  return {
    lagReport: async (events) => {
      const ask = async (): Promise<LagReport> => {
        child.stdin.write('\n');
        return JSON.parse(await next());
      };
      const minCount = async () => Math.min(...(await ask()).counts);
      await expect.poll(minCount, { timeout: 60_000 }).toBeGreaterThanOrEqual(events);
      return ask();
    },
  };
}
