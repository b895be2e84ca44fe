import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { parseFlags } from '../config.ts';

function parse(flag: string, text: string, ...others: string[]) {
  const path = join(temporaryDirectory(), 'file.json');
  writeFileSync(path, text);
  return parseFlags([flag, path, '--ca=c', ...others], 'host');
}

test('--nodes-file gives each node its name, labels and architecture', () => {
  const text = '\ufeff[{"identity":"Web-1"},\r\n{"identity":"db","labels":{"a":"b"},"architecture":"arm64"}]';
  expect(parse('--nodes-file', text)).toMatchObject({
    identities: ['web-1', 'db'],
    addressing: 'LOOPBACK',
    machines: [
      { identity: 'web-1', labels: {}, architecture: 'amd64' },
      { identity: 'db', labels: { a: 'b' }, architecture: 'arm64' },
    ],
  });
});

test.each<[flag: string, text: string, others: string[], message: RegExp]>([
  ['--nodes-file', '[]', [], /expected a list of 1 to 200000 nodes/],
  ['--nodes-file', 'web-1', [], /^--nodes-file .*JSON/],
  ['--nodes-file', '[{"identity":"a"},{"identity":"../b"}]', [], /node 2: identity: expected/],
  ['--nodes-file', '[{"identity":"a"},{"identity":"A"}]', [], /a is listed twice/],
  ['--nodes-file', '[{"identity":"a"}]', ['--nodes', '2'], /^--nodes cannot be combined/],
  ['--facts-file', '[]', ['--managed'], /expected a JSON object/],
  ['--facts-file', '{}', [], /^--facts-file needs --managed/],
])('rejects %s with %s', (flag, text, others, message) => {
  expect(() => parse(flag, text, ...others)).toThrow(message);
});
