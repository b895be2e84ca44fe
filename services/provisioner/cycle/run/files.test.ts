import { expect, it } from 'vitest';
import { RunHarness, upgradeHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { toConfigureRequest } from '../node-client/convert.ts';

const files = [{ path: '/etc/motd', content: Buffer.from('hello'), mode: 0o640, owner: 'root', group: '' }];

it('sends files with an empty configuration to a node that supports files', async () => {
  const harness = new RunHarness();
  harness.node.features = { ...harness.node.features, files: true };
  harness.helper.replies({ files, configuration: new Map() });
  expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  expect(harness.node.committed.map(toConfigureRequest)).toMatchObject([
    { configurationJson: '{}', files: { items: files } },
  ]);
});

it('fails with FEATURE_MISSING before Configure if the node does not support files', async () => {
  const harness = new RunHarness();
  harness.helper.replies({ files });
  expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'FEATURE_MISSING' });
  expect(harness.node.count('configure')).toBe(0);
  expect(harness.helper.inputs).toMatchObject([{ nodeSupportsFiles: false }]);
});

it.each([
  [true, { kind: 'PROVISIONED' }, 1],
  [undefined, { reason: 'FEATURE_MISSING', message: expect.stringContaining('directories') }, 0],
])('sends directories only to a node that announces them (%s)', async (announced, outcome, calls) => {
  const harness = new RunHarness();
  harness.node.features = { ...harness.node.features, files: true, directories: announced };
  harness.helper.replies({ files, directories: [{ path: '/srv', mode: 0o750, owner: 'app', group: '' }] });
  expect((await harness.run()).outcome).toMatchObject(outcome);
  expect(harness.node.count('configure')).toBe(calls);
});

it('leaves the files field unset if the reply has no files', async () => {
  const harness = new RunHarness();
  expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  expect(harness.node.committed.map(toConfigureRequest)[0]).not.toHaveProperty('files');
});

it('upgrades a node that does not support files yet', async () => {
  const harness = upgradeHarness();
  harness.helper.replies({ files, upgrade: '2.0.0' });
  expect((await harness.run()).outcome.kind).toBe('UPGRADED');
});
