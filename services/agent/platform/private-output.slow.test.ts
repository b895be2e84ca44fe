import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';

test("withholds a hook's output while a dropped file that was left in place holds its secret", async () => {
  const node = new LinuxAgentHarness();
  // The agent does not remove a file that it did not create.
  node.write('password', "the machine's own");
  const secrets = { paths: [join(node.allowed, 'password')], standardFiles: false };
  await node.provision({ files: [node.file('password', 'planted')], secrets });
  await node.provision({ files: [node.file('other')] });
  expect(node.read('password')).toBe('planted');

  node.hooks = { activate: 'cat $APP/password; false', rollback: 'true' };
  await node.provision({ files: [node.file('another')] });
  expect(await node.failure()).toMatch(/code 1\nThe output may contain a secret.*hook-failures.log$/);
});

test.each([
  [0o640, /code 1\nThe output may contain a secret.*hook-failures.log$/],
  [0o644, /code 1\nplanted$/],
])("treats a helper's file by the mode %d that it keeps", async (mode, expected) => {
  const node = new LinuxAgentHarness();
  node.write('password', "the machine's own");
  chmodSync(join(node.allowed, 'password'), mode);
  node.hooks = { activate: 'cat $APP/password; false', rollback: 'true' };
  await node.provision({ files: [node.file('password', 'planted')] });
  expect(await node.failure()).toMatch(expected);
});

test.each([
  [0o600, 0o755, /stays on the node/],
  [0o644, 0o750, /stays on the node/],
  [0o644, 0o755, /planted$/],
])(
  "treats a helper's new file by its mode %d and its directory's mode %d",
  async (mode, closed, expected) => {
    const node = new LinuxAgentHarness();
    node.hooks = { activate: 'cat $APP/db/password; false', rollback: 'true' };
    await node.provision({
      files: [node.file('db/password', 'planted', { mode })],
      directories: [{ path: join(node.allowed, 'db'), mode: closed, owner: '', group: '' }],
    });
    expect(await node.failure()).toMatch(expected);
  },
);
