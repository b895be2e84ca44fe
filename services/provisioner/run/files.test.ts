import { expect, it } from 'vitest';
import { RunBench, upgradeBench } from '../../../test/support/harnesses/run-harness.js';
import { toConfigureRequest } from '../node-client/convert.js';

const files = [{ path: '/etc/motd', content: Buffer.from('hello'), mode: 0o640, owner: 'root', group: '' }];

it('sends files with an empty configuration to a node that supports files', async () => {
  const bench = new RunBench();
  bench.node.features = { ...bench.node.features, files: true };
  bench.helper.replies({ files, configuration: new Map() });
  expect((await bench.run()).outcome.kind).toBe('PROVISIONED');
  expect(bench.node.committed.map(toConfigureRequest)).toMatchObject([
    { configurationJson: '{}', files: { items: files } },
  ]);
});

it('fails with FEATURE_MISSING before Configure if the node does not support files', async () => {
  const bench = new RunBench();
  bench.helper.replies({ files });
  expect((await bench.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'FEATURE_MISSING' });
  expect(bench.node.count('configure')).toBe(0);
  expect(bench.helper.asked).toMatchObject([{ nodeSupportsFiles: false }]);
});

it('leaves the files field unset if the reply has no files', async () => {
  const bench = new RunBench();
  expect((await bench.run()).outcome.kind).toBe('PROVISIONED');
  expect(bench.node.committed.map(toConfigureRequest)[0]).not.toHaveProperty('files');
});

it('upgrades a node that does not support files yet', async () => {
  const bench = upgradeBench();
  bench.helper.replies({ files, upgrade: '2.0.0' });
  expect((await bench.run()).outcome.kind).toBe('UPGRADED');
});
