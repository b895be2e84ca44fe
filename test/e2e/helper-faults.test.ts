import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { peakMemoryMiB, processesWith } from '../support/e2e/processes.ts';
import { prepareStack, testHelper } from '../support/e2e/workspace.ts';

/** The expected number of failed runs per reason with helpers/faulty-lines.sh. */
const expectedFailures: Readonly<Record<string, number>> = {
  HELPER_TIMEOUT: 1, // hangs
  HELPER_EMPTY: 1,
  HELPER_INVALID: 2, // a number for a string; two lines
  HELPER_TOO_LARGE: 1,
  HELPER_EXIT: 1,
};

test('each fault of a persistent helper fails only its own node, with the matching reason', async () => {
  const marker = `slipway-faulty-${randomUUID()}`;
  const stack = await prepareStack({
    nodes: 40,
    helper: `${testHelper('faulty-lines.sh')} ${marker}`,
    provisioner: { helper_mode: 'persistent', helper_timeout: '10s', interval: '10m' },
    discovery: { interval: '10m' },
  });
  const { provisioner } = await stack.startAll();
  const faults = Object.values(expectedFailures).reduce((sum, count) => sum + count, 0);
  await untilConfirmed(stack, 40 - faults, 60_000);
  const { samples, failed } = await failures(stack, faults);
  expect(failed).toEqual(expectedFailures);
  expect(samples.sum('slipway_provisioner_busy_workers')).toBe(0);
  expect(peakMemoryMiB(provisioner.pid)).toBeLessThan(400);
  await stack.endAll();
  expect(processesWith(marker)).toEqual([]);
});

/** Waits for `faults` failed runs, and returns the metrics and the failure counts by reason. */
async function failures(stack: Stack, faults: number) {
  const samples = await until(
    async () => {
      const now = await stack.metrics('provisioner');
      return now?.sum('slipway_provisioner_runs_total', { outcome: 'FAILED' }) === faults && now;
    },
    { what: 'every faulty run has failed', timeoutMs: 60_000 },
  );
  const byReason = samples.sumBy('reason', 'slipway_provisioner_runs_total', { outcome: 'FAILED' });
  return { samples, failed: Object.fromEntries(byReason) };
}
