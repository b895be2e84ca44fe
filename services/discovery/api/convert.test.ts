import { expect, it } from 'vitest';
import { announcement, RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { announcedNode } from '../registry/lease.ts';
import { encodeEvent } from './convert.ts';

it('encodes an event into its own buffer, so that caching it retains no other memory', () => {
  const node = announcedNode(
    announcement(new RegistryHarness().unreachableBoot('a'), 'STARTUP'),
    1_700_000_000_000,
  );
  const bytes = encodeEvent({ epoch: 'epoch', audience: 'PROVISIONER' }, 1, {
    type: 'STARTUP',
    time: 1_700_000_000_000,
    node,
  });
  expect(bytes.buffer.byteLength).toBe(bytes.length);
});
