import { expect, test } from 'vitest';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';

const hash = 'bbXpuKG6zhzdmnxq256TlqzFBzRl2f6OOg722cYNbU8';
const key = `SHA256:${hash}`;

test.each([
  [[], 'needs either names, or --all or --match'],
  [['n1', '--all'], 'needs either names, or --all or --match'],
  [['--all', '--match', 'n*'], 'cannot be used with'],
  [[key], 'must follow its name'],
  [['n1', key, key], 'must follow its name'],
  [['n1', key, 'n2', 'N1'], 'n1 is given twice'],
  [['n1', hash], 'is neither a name nor a fingerprint'],
  [['n1', key.slice(0, -1)], 'is neither a name nor a fingerprint'],
  [['n1', '\u001b[2J'], 'is neither a name nor a fingerprint'],
])('approve %j is refused before it connects', async (words, message) => {
  const { code, err } = await slipway(['identity', 'approve', ...words]);
  expect(code).toBe(2);
  expect(err).toContain(message);
  expect(err).not.toContain('\u001b');
});

test('suggests the subcommand that was mistyped', async () => {
  expect(await slipway(['identity', 'retrie', 'n1'])).toMatchObject({
    code: 2,
    err: expect.stringContaining("unknown command 'retrie'; did you mean retire?"),
  });
});
