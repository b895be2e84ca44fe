import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { RecentRefusals } from './recent-refusals.ts';

const all = { identity: '', limit: 1000 };
const node = { reason: 'TOKEN_INVALID', identity: 'n1', source: '10.0.0.1', message: 'expired' };

test('merges the refusals of one node and drops them an hour after the last', async () => {
  const clock = new FakeClock();
  const refusals = new RecentRefusals(clock, 'discovery');
  const firstAt = clock.now();
  refusals.record(node);
  await clock.advance(3_000_000);
  refusals.record({ ...node, message: 'revoked' });
  await clock.advance(3_000_000);
  expect(refusals.list(all).refusals).toMatchObject([{ count: 2, firstAt, message: 'revoked' }]);
  await clock.advance(600_001);
  expect(refusals.list(all)).toEqual({ refusals: [], reasons: [], unavailable: [] });
});

test('stays bounded in a flood, which does not evict other reasons', () => {
  const refusals = new RecentRefusals(new FakeClock(), 'discovery');
  refusals.record({ ...node, reason: 'ADDRESS_REFUSED' });
  for (let index = 0; index < 1500; index++) {
    refusals.record({ ...node, identity: `flood${index}`, message: 'x'.repeat(10_000) });
  }
  expect(refusals.list(all).reasons.map(({ nodes }) => nodes)).toEqual([1, 1000]);
  expect(refusals.list({ ...all, identity: 'n1' }).refusals).toHaveLength(1);
  expect(refusals.list({ ...all, identity: 'flood1499' }).refusals[0]?.message).toHaveLength(512);
});

test('no longer lists a machine as pending once it is refused for a revoked token', () => {
  const refusals = new RecentRefusals(new FakeClock(), 'discovery');
  const claim = { identity: 'n1', source: '192.0.2.1', message: '' };
  for (const nodeKey of ['a', 'b']) refusals.record({ ...claim, nodeKey, reason: 'KEY_MISMATCH' });
  refusals.record({ ...claim, nodeKey: 'a', reason: 'TOKEN_REVOKED' });
  expect(refusals.list({ identity: '', limit: 10, pending: true }).refusals).toMatchObject([
    { nodeKey: 'b' },
  ]);
});
