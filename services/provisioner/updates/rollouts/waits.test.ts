import { expect, test } from 'vitest';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import type { Rollout } from './rollout.ts';
import { describeWait } from './waits.ts';

test('names the nodes that have yet to check in, then the one that is changing, and then none', async () => {
  const site = new RolloutSite();
  for (const identity of 'abcde') {
    site.change(identity, { address: '10.0.0.1:0', checkIn: { at: 0, trustedCas: [], caStatement: 0 } });
    site.presence[identity] = 'EXPECTED';
  }
  site.ends.b = 'NEVER';
  const { context, start } = site.member();
  const id = await start('UPDATE');
  const describeAfter = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) await site.clock.advance(1_000);
    return await describeWait(context, (await site.store.get(id)) as Rollout);
  };

  expect(await describeAfter(1)).toBe(
    '5 nodes to check in: a, b, c and 2 more. A node counts as absent within 20s, unless it is waiting for a free stream',
  );
  delete site.presence.b;
  expect(await describeAfter(10)).toBe('1 node to finish: b');
  await site.end(id);
  expect(await describeAfter(0)).toBeUndefined();
});
