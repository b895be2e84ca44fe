import { expect, it } from 'vitest';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { toConfigureRequest } from '../node-client/convert.ts';

const files = [{ path: '/etc/motd', content: Buffer.from('hello'), mode: 0o640, owner: 'root', group: '' }];

it('sends files with an empty configuration', async () => {
  const harness = new RunHarness();
  harness.helper.replies({ files, configuration: new Map() });
  expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  expect(harness.node.committed.map(toConfigureRequest)).toMatchObject([
    { configurationJson: '{}', files: { items: files } },
  ]);
});

it('leaves the files field unset if the reply has no files', async () => {
  const harness = new RunHarness();
  expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  expect(harness.node.committed.map(toConfigureRequest)[0]).not.toHaveProperty('files');
});
