import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { type RehearsalOptions, readFleet, readRehearsal } from './inputs.ts';

const terminal = { env: {}, readInput: () => Promise.reject(new Error('there is no input')) };
const profiles =
  'profiles: [{ name: web, match: { identity: "web-*" }, files: [{ path: a, content: a }] }]\n';

/** @param rows the data file's, without its heading */
async function nodesFor(rows: readonly string[] | undefined, options: Partial<RehearsalOptions> = {}) {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'profiles.yaml'), rows ? `data: nodes.csv\n${profiles}` : profiles);
  writeFileSync(join(directory, 'nodes.csv'), `\ufeff${['identity', ...(rows ?? [])].join('\r\n')}\r\n`);
  const fleet = await readFleet({ profiles: directory, identities: [], ...options }, terminal);
  return (await readRehearsal(directory, fleet)).nodes;
}

const manyRows = Array.from({ length: 1_001 }, (_, index) => `web-${index}`);

test('has a node for each row, with the profile that matches it', async () => {
  expect(await nodesFor(['Web-1', 'db-1'])).toMatchObject([
    { identity: 'web-1', profile: 'web', staysDeferred: false },
    { identity: 'db-1', profile: undefined, staysDeferred: true },
  ]);
});

test('has one node for each given name, instead of the rows', async () => {
  expect(await nodesFor(manyRows, { identities: ['web-7', 'WEB-7'] })).toMatchObject([{ identity: 'web-7' }]);
});

test.each<[message: RegExp, rows: string[] | undefined, options: Partial<RehearsalOptions>]>([
  [/no data file; .*--identity/, undefined, {}],
  [/1001 nodes, because the limit is 1000/, manyRows, {}],
  [/not a valid identity/, undefined, { identities: ['../web-1'] }],
  [/labels are invalid/, ['web-1'], { label: { zone: 'x'.repeat(256) } }],
  [/facts are too large/, ['web-1'], { fact: { big: 'x'.repeat(2 ** 20) } }],
  [/extensions are too large/, ['web-1'], { extension: { big: 'x'.repeat(2_048) } }],
  [/cannot start with slipway_/, ['web-1'], { extension: { slipway_require_approval: 'true' } }],
])('rejects the input with %s', async (message, rows, options) => {
  await expect(nodesFor(rows, options)).rejects.toThrow(message);
});
