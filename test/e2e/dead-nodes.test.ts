import { expect, test } from 'vitest';
import { announce } from '../support/e2e/announce.ts';
import { droppingPort, silentPort } from '../support/e2e/black-holes.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';

test('90 of 100 announced nodes are dead: the 10 live ones are provisioned while calls to the others hang', async () => {
  const stack = await prepareKeylessStack({
    nodes: 10,
    helper: testHelper('stamped.sh'),
    // Up to 60 runs hang for the whole test, and leave four workers for the others.
    provisioner: { identify_timeout: '1h', run_timeout: '1d', workers: 64 },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  const ports = [1, await silentPort(), await droppingPort()];
  await announce(
    stack,
    Array.from({ length: 90 }, (_, index) => ({
      identity: `dead-${index}.example.net`,
      address: `127.9.0.${index + 1}:${ports[index % ports.length]}`,
    })),
  );
  await stack.start('mock-node');
  await untilConfirmed(stack, 10, 120_000);

  const samples = await stack.metrics('provisioner');
  expect(samples?.sum('slipway_provisioner_busy_workers')).toBeGreaterThanOrEqual(30);
  const failed = samples?.sumBy('reason', 'slipway_provisioner_runs_total', { outcome: 'FAILED' });
  expect([...(failed?.keys() ?? [])]).toEqual(['UNREACHABLE']);
});
