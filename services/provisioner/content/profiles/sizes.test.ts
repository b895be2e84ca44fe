import { expect, test } from 'vitest';
import { loaded, oneProfile } from '../../../../test/support/profiles.ts';
import { sizesOf } from './sizes.ts';

const files = { 'd.csv': 'identity,role\na,x\nb,y\n', 's/key/a': 'one' };
const sizesWith = async (content: string) => {
  const profile = oneProfile('secrets: [key]', `files: [{ path: f, content: "${content}" }]`);
  return sizesOf((await loaded(`${profile}data: d.csv\nsecrets_dir: s`, files)).set);
};

test('measures the data file and the secrets for each node', async () => {
  expect(await sizesWith('text')).toEqual([
    { name: 'rows in d.csv', used: 2, limit: 1_000_000 },
    { name: 'bytes in d.csv', used: 22, limit: 64 * 2 ** 20 },
    { name: 'files of the secret key', used: 1, limit: 100_000 },
  ]);
});

test('counts the cells if a template uses rows', async () => {
  expect(await sizesWith('{{ rows.size }}')).toContainEqual(
    expect.objectContaining({ used: 4, limit: 1_000_000 }),
  );
});
