import { expect, test } from 'vitest';
import { maxStoredSecretBytes } from '../../../shared/model/secret-name.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { deletionLines, settingLines, updateCommand } from './effect.ts';

test.for([
  [['pw', 'hunter2'], 'cannot be an argument'],
  [['pw=hunter2'], 'name is invalid'],
  [['pw', '--node', ''], 'not a valid identity'],
  [['pw', '--file', '/dev/zero'], 'larger than the limit'],
  [['pw', '--file', '/nonexistent'], 'cannot read the value'],
  [['pw'], 'larger than the limit'],
] as const)('refuses %j before it connects, and never prints the value', async ([args, message]) => {
  const input = 'hunter2'.repeat(maxStoredSecretBytes);
  const { code, err } = await slipway(['secret', 'set', ...args], { input });
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
  expect(err).not.toContain('hunter2');
});

test('names the outdated and blocked nodes, and a command for the same site', () => {
  const change = { name: 'pw', node: undefined, profiles: ['db'] };
  const command = updateCommand(change, { context: 'my site', timeout: 1000 });
  const effect = { outdated: Array.from({ length: 12 }, (_, index) => `n${index}`), blocked: ['frozen'] };
  expect(settingLines(change, effect, command)).toEqual([
    "Outdated: 12 nodes (n0, n1, n2, n3, n4, n5, n6, n7, n8, n9 and 2 more). To update only them, run:\n  slipway update --secret pw --context 'my site'\n",
    '1 node (frozen) cannot be updated now; "slipway plan" shows why.\n',
  ]);
  expect(deletionLines({ outdated: [], blocked: [] }, command)).toEqual([]);
});

test('refuses a Git LFS pointer as a value', async () => {
  const input = `version https://git-lfs.github.com/spec/v1\noid sha256:${'a'.repeat(64)}\nsize 20\n`;
  const result = await slipway(['secret', 'set', 'pw'], { input });
  expect(result).toMatchObject({ code: 2, err: expect.stringContaining('Git LFS pointer') });
});
