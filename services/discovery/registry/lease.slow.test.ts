import { expect, it } from 'vitest';
import {
  announcement,
  type Boot,
  RegistryHarness,
} from '../../../test/support/harnesses/registry-harness.ts';
import { heapBytesOf } from '../../../test/support/heap.ts';
import type { Announcement } from '../model/announcement.ts';
import { handOver, newLease, nodeOf, refresh } from './lease.ts';

const now = 1_700_000_000_000;
const harness = new RegistryHarness();

/** Builds an announcement with newly allocated strings, as decoding does. */
function decoded(boot: Boot, type: Announcement['type']): Announcement {
  const [version, component, rack] = ['1.10.2', 'provision_mode_server', 'rack-07'].map((text) =>
    Buffer.from(text).toString(),
  );
  return announcement(boot, type, {
    ...(version && { version }),
    ...(component && { component }),
    ...(rack && { labels: { rack } }),
  });
}

it('snapshots of a node share memory while its reports are unchanged', () => {
  const boots = Array.from({ length: 1_000 }, (_, index) => harness.unreachableBoot(`node-${index}`));
  const times = 10;
  const bytes = heapBytesOf(() =>
    boots.map((boot) => {
      const lease = newLease(decoded(boot, 'STARTUP'), 'PROVISIONING', now);
      return Array.from({ length: times }, () => {
        refresh(lease, decoded(boot, 'ALIVE'), now);
        return nodeOf(lease);
      });
    }),
  );
  expect(bytes / (times * boots.length)).toBeLessThan(190);
});

it('reuses equal labels when the lease passes to the next boot', () => {
  const lease = newLease(decoded(harness.unreachableBoot('a'), 'STARTUP'), 'PROVISIONING', now);
  const { labels } = lease;
  handOver(lease, decoded(harness.unreachableBoot('a'), 'PROVISIONED'), 'CONFIGURED', now);
  expect(lease.labels).toBe(labels);
});
