import { expect, test } from 'vitest';
import { RunHarness, upgradeHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { configurationRefusal } from './decision.ts';

const certificateOnly = parseReply('{"issue_certificate": {"ssh": true}}');

test.each([
  [false, undefined, undefined],
  [true, undefined, 'AGENT_TOO_OLD'],
  [true, '0.7.0', undefined],
  [true, '0.10.0', undefined],
  [true, '1.0.0-rc.1', undefined],
  [true, '0.6.1', 'AGENT_TOO_OLD'],
  [false, '0.6.0', 'FEATURE_MISSING'],
])(
  'with an old agent: %s and the agent_release %s, the refusal is %s',
  (nodeHasOldAgent, version, reason) => {
    const reply = { ...certificateOnly, ...(version && { managed: { agent_release: { version } } }) };
    expect(configurationRefusal(reply, { nodeHasOldAgent }, undefined)?.reason).toBe(reason);
  },
);

test('a run sends an old agent no configuration', async () => {
  const harness = new RunHarness();
  harness.node.features = { ...harness.node.features, ecKeys: undefined };
  expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'AGENT_TOO_OLD' });
  expect(harness.node.count('configure')).toBe(0);
});

test('an old agent runs its upgrade hook', async () => {
  const harness = upgradeHarness();
  harness.node.features = { ...harness.node.features, ecKeys: undefined };
  harness.helper.replies({ upgrade: '2.0.0' });
  expect((await harness.run()).outcome.kind).toBe('UPGRADED');
});
