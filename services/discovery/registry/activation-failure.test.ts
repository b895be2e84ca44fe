import { expect, it } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { wireNode } from '../api/convert.ts';
import { nodeOf } from './lease.ts';

it('passes on an activation failure until the node stops reporting it', () => {
  const harness = new RegistryHarness({ slots: 1 });
  const boot = harness.boot('a.example.net');
  const activationFailure = { runId: newRunId(), message: 'no nginx' };
  const snapshot = () =>
    [...harness.registry.live()].map((lease) => wireNode(nodeOf(lease)).activationFailure);

  harness.report(boot, 'STARTUP', { activationFailure });
  harness.report(boot, 'ALIVE', { activationFailure });
  harness.registry.sightSlot(0);
  expect(harness.events).toMatchObject([
    { type: 'STARTUP', node: { activationFailure } },
    { type: 'SIGHTED', node: { activationFailure } },
  ]);
  expect(snapshot()).toEqual([activationFailure]);

  harness.report(boot, 'ALIVE');
  expect(snapshot()).toEqual([undefined]);
});
