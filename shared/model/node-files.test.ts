import { expect, test } from 'vitest';
import { checkNodeFiles, maxFiles, maxFilesBytes, type NodeFile } from './node-files.ts';

function file(changes: Partial<NodeFile> = {}): NodeFile {
  return {
    path: '/etc/app.conf',
    content: Buffer.from('x'),
    mode: undefined,
    owner: '',
    group: '',
    ...changes,
  };
}

const fieldsOf = (files: NodeFile[]) => checkNodeFiles(files).map(({ field }) => field);

test('accepts absolute and relative paths, modes, names and IDs', () => {
  const files = [
    file({ mode: 0o4755, owner: 'www-data', group: '33' }),
    file({ path: 'sub dir/caf\u00e9..txt', content: Buffer.of() }),
  ];
  expect(fieldsOf(files)).toEqual([]);
});

test.each(['', '/etc/../shadow', '..', '~/x', '/etc/', '/etc/.', '/a\nb', '/a\0b', `/${'n'.repeat(256)}`])(
  'rejects the path %j',
  (path) => {
    expect(fieldsOf([file({ path: 'ok' }), file({ path })])).toEqual(['files[1].path']);
  },
);

test('rejects a mode with file type bits, and accounts that look like options or pairs', () => {
  expect(fieldsOf([file({ mode: 0o100644, owner: '-h', group: 'root:root' })])).toEqual([
    'files[0].mode',
    'files[0].owner',
    'files[0].group',
  ]);
});

test.each([
  ['/etc/a', '/etc//./a'],
  ['/etc/a/b', '/etc/a'],
  ['a', 'a/b'],
])('rejects %s together with %s', (first, second) => {
  expect(fieldsOf([file({ path: first }), file({ path: second })])).toEqual(['files']);
});

test('accepts the limits exactly and rejects one more', () => {
  const many = (count: number) => Array.from({ length: count }, (_, index) => file({ path: `f${index}` }));
  expect(fieldsOf(many(maxFiles))).toEqual([]);
  expect(fieldsOf(many(maxFiles + 1))).toEqual(['files']);
  const full = file({ content: Buffer.alloc(maxFilesBytes) });
  expect(fieldsOf([full])).toEqual([]);
  expect(fieldsOf([full, file({ path: 'one-more' })])).toEqual(['files']);
});
