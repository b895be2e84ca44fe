import { expect, it } from 'vitest';
import { newRunId } from '../../../shared/model/identity.js';
import { RegistryBench } from '../../../test/support/harnesses/registry-harness.js';
import { wireNode } from '../api/convert.js';
import { nodeOf } from './lease.js';

it('passes on an activation failure until the node stops reporting it', () => {
  const bench = new RegistryBench({ slots: 1 });
  const boot = bench.boot('a.example.net');
  const activationFailure = { runId: newRunId(), message: 'no nginx' };
  const snapshot = () => [...bench.registry.live()].map((lease) => wireNode(nodeOf(lease)).activationFailure);

  bench.report(boot, 'STARTUP', { activationFailure });
  bench.report(boot, 'ALIVE', { activationFailure });
  bench.registry.sightSlot(0);
  expect(bench.events).toMatchObject([
    { type: 'STARTUP', node: { activationFailure } },
    { type: 'SIGHTED', node: { activationFailure } },
  ]);
  expect(snapshot()).toEqual([activationFailure]);

  bench.report(boot, 'ALIVE');
  expect(snapshot()).toEqual([undefined]);
});
