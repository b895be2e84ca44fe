import { expect, test } from 'vitest';
import { HelperError } from '../../model/helper.ts';
import { parseReply } from './reply.ts';

const parse = (files: unknown) => parseReply(JSON.stringify({ files }), { filesEnabled: true }).files;

function errorOf(files: unknown): string {
  try {
    parse(files);
  } catch (error) {
    if (error instanceof HelperError && error.reason === 'HELPER_INVALID') return error.message;
    throw error;
  }
  throw new Error('the files were accepted');
}

const file = { path: '/etc/a', content: 'SECRET' };

test('reads text and base64 files in order', () => {
  expect(
    parse([
      { path: 'motd', content: 'grüß 🚢\n' },
      { path: '/a', content: 'AP\r\n8=\n', encoding: 'base64', mode: '600', owner: 'www-data', group: 33 },
      { path: '/empty', content: '', encoding: 'text', mode: '04755', owner: 0, group: null },
    ]),
  ).toEqual([
    { path: 'motd', content: Buffer.from('grüß 🚢\n'), mode: undefined, owner: '', group: '' },
    { path: '/a', content: Buffer.of(0, 255), mode: 0o600, owner: 'www-data', group: '33' },
    { path: '/empty', content: Buffer.alloc(0), mode: 0o4755, owner: '0', group: '' },
  ]);
});

test.each([
  [{ '/etc/a': 'SECRET' }, 'files: expected an array of objects'],
  [['SECRET'], 'files[0]: expected an object'],
  [[{ content: 'SECRET' }], 'files[0].path: is required'],
  [[file, { path: '/b' }], 'files[1].content: is required'],
  [[{ ...file, content: ['SECRET'] }], 'files[0].content: expected a string'],
  [[{ ...file, mod: '0600' }], 'files[0].mod: unknown key; did you mean mode?'],
  [[{ ...file, permissions: '0600' }], 'files[0].permissions: unknown key; expected one of path,'],
  [[{ ...file, mode: 644 }], 'files[0].mode: expected an octal string such as "0644", got the number 644'],
  [[{ ...file, mode: '0648' }], 'files[0].mode: expected an octal string'],
  [[{ ...file, mode: '17777' }], 'files[0].mode: expected an octal string'],
  [[{ ...file, encoding: 'hex' }], 'files[0].encoding: expected "text" or "base64"'],
  [[{ ...file, encoding: 'base64' }], 'files[0].content: is not valid base64'],
  [[{ ...file, content: 'SECRET-_', encoding: 'base64' }], 'files[0].content: is not valid base64'],
  [[{ ...file, content: 'AA==SECRETAA', encoding: 'base64' }], 'files[0].content: is not valid base64'],
  [[{ ...file, content: 'SECRET\ud83d' }], 'files[0].content: contains invalid UTF-8, a lone surrogate'],
  [[{ ...file, path: '/\ud83d' }], 'files[0].path: contains invalid UTF-8, a lone surrogate'],
  [[{ ...file, owner: -1 }], 'files[0].owner: expected a name, or an ID'],
  [[{ ...file, group: 1.5 }], 'files[0].group: expected a name, or an ID'],
  [[{ ...file, owner: 2 ** 32 - 1 }], 'files[0].owner: expected a name, or an ID'],
  [[{ ...file, owner: 'root:root' }], 'files[0].owner: must be one name'],
  [[{ ...file, path: '/etc/../a' }], 'files[0].path: /etc/../a must not contain ".."'],
  [[file, file], 'files: /etc/a would be written twice'],
])('rejects %j without quoting the content', (files, expected) => {
  const message = errorOf(files);
  expect(message).toContain(expected);
  expect(message).not.toContain('SECRET');
});

test.each(['files', 'directories'])('rejects %s without features.files, unless the list is empty', (key) => {
  const entry = key === 'files' ? file : { path: '/srv' };
  expect(() => parseReply(JSON.stringify({ [key]: [entry] }))).toThrow(`${key}: features.files is off`);
  expect(() => parseReply(JSON.stringify({ [key]: 'text' }))).toThrow(HelperError);
  expect(parseReply(JSON.stringify({ [key]: [] }))).toMatchObject({ files: [], directories: [] });
});

test('reads directories with the rules for files, but without content', () => {
  const read = (...directories: object[]) =>
    parseReply(JSON.stringify({ directories }), { filesEnabled: true }).directories;
  expect(read({ path: '/srv/', mode: '2750', owner: 33 })).toEqual([
    { path: '/srv/', mode: 0o2750, owner: '33', group: '' },
  ]);
  expect(() => read({ path: '/srv', content: '' })).toThrow('directories[0].content: unknown key');
  expect(() => read({ path: '/srv', mode: 750 })).toThrow('directories[0].mode');
  expect(() => read({ path: '/srv' }, { path: '/srv/' })).toThrow('/srv would be written twice');
  expect(() => read(...Array(1_001).fill({ path: '/srv' }))).toThrow('the limit is 1000');
});
