import { expect, test, vi } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { encodings } from '../../../../test/support/text-encodings.ts';
import { parseDataTable, rowOf } from './data-table.ts';

async function read(content: string | Buffer) {
  const warnings: string[] = [];
  const table = await parseDataTable('nodes.csv', Buffer.from(content), (each) => warnings.push(each));
  return { rows: [...table.rows.keys()].map((identity) => rowOf(table, identity)), warnings };
}

const clean = 'identity,rack_unit,note\nn1,007,"Zoë, 5 €\nb"\nn2,1.10,\n';
const rows = [
  { identity: 'n1', rack_unit: '007', note: 'Zoë, 5 €\nb' },
  { identity: 'n2', rack_unit: '1.10', note: '' },
];
const separatedBy = (delimiter: string) => clean.replaceAll(/,(?! )/g, delimiter);

test.each<[string, string | Buffer]>([
  ...Object.entries(encodings).map(([name, encode]): [string, Buffer] => [name, encode(clean)]),
  ['semicolons', separatedBy(';')],
  ['tabs', separatedBy('\t')],
  ['a sep= line', `sep=^\n${separatedBy('^')}`],
  ['spaces', separatedBy(' , ')],
  ['spaces after a quote', clean.replace('007', '"007" ')],
  ['a wrapped heading', clean.replace('rack_unit', '"Rack\nUnit"')],
  ['a title with a quote', `19" racks\n${clean}`],
  ['a title, blank rows and comments', `Nodes\n\n${clean}\n,,\n# end\n`],
  ['other spellings', clean.replace('identity,rack_unit', '" Identity ",Rack Unit').replace('n2', 'N2.')],
  ['a formula for leading zeros', clean.replace('007', '="007"')],
  ['empty columns at the end', clean.replaceAll(/\n(?!b)/g, ',,\n')],
  ['the same export twice', clean + clean],
])('reads %s', async (_, content) => {
  expect(await read(content)).toEqual({ rows, warnings: [] });
});

test('finds the identity after a wrapped heading, and warns about a row that looks like a comment', async () => {
  expect(await read('"Rack\nUnit",identity\n#1,n1\n')).toEqual({
    rows: [{ rack_unit: '#1', identity: 'n1' }],
    warnings: [expect.stringContaining('line 3: the row starts with "#"')],
  });
});

test('keeps an empty cell between tabs', async () => {
  expect((await read('a\tidentity\tb\tc\n\tn1\t\t1\n')).rows).toEqual([
    { a: '', identity: 'n1', b: '', c: '1' },
  ]);
});

test.each<[string | Buffer, string]>([
  [Buffer.from(clean.replace('€', '\x80'), 'latin1'), 'is read as Windows-1252'],
  [clean.replace('1.10,', '1.10'), 'line 4: the row has 2 cells and the header has 3'],
  [`${clean},9,spare\n`, 'line 5: the row has no identity'],
])('reads the rows with a warning: %#', async (content, warning) => {
  expect(await read(content)).toEqual({ rows, warnings: [expect.stringContaining(warning)] });
});

test.each<[string | Buffer, string]>([
  ['', 'has no header with a column "identity"'],
  ['host,rack\nn1,1\n', 'has no header with a column "identity"'],
  ['identity,Rack,rack\n', 'line 1: the column rack occurs twice'],
  [`${clean}N1,8,\n`, 'line 5: n1 already has a different row on line 2'],
  [`${clean}n3,1,a,b\n`, 'line 5: the row has 4 cells and the header has 3'],
  [`${clean}n 3,1,a\n`, 'line 5: the cell in the column identity is not a valid identity'],
  [`${clean}n3,1,"a\nn4,1,b\n`, 'line 5: a quote is not closed'],
  [`${clean}n3,1,"a\nn4,1,"b"\n`, 'line 5: a quote is not closed'],
  [Buffer.concat([Buffer.from(`${clean}n3,1,`), Buffer.of(0xe9)]), 'line 5: the text is damaged'],
  [`${clean}n3,1,"${'a'.repeat(2 ** 21)}`, 'line 5: the row is longer than'],
  ['PK\x03\x04', 'save it as CSV'],
])('rejects a file and names the cause: %#', async (content, message) => {
  await expect(read(content)).rejects.toThrow(message);
});

test.each([',', ';', '\t', '|'])('rejects a long row of empty cells between "%s"', async (delimiter) => {
  const content = `${separatedBy(delimiter)}n3${delimiter.repeat(1_200_000)}`;
  await expect(read(content)).rejects.toThrow('nodes.csv, line 5: the row is longer than 1048576 characters');
});

test.each(['\r', '\r\n', '\r\r\n'])('counts %j as one line end', async (end) => {
  const content = clean.replaceAll('\n', end);
  expect(await read(`${content},9,spare\n`)).toEqual({
    rows,
    warnings: [expect.stringContaining('line 5:')],
  });
});

test('rejects a long header of empty cells', async () => {
  await expect(read(`identity${',""'.repeat(400_000)}`)).rejects.toThrow('line 1: the row is longer than');
});

test('reads rows that are as wide as a spreadsheet, and does not store their empty cells', async () => {
  const content = Buffer.from(clean.replaceAll(/\n(?!b)/g, `${','.repeat(16_384)}\n`));
  expect(await read(content)).toEqual({ rows, warnings: [] });
  const table = await parseDataTable('nodes.csv', content, () => {});
  expect([...table.rows.values()].map(({ cells }) => cells.length)).toEqual([3, 2]);
});

test('warns about a control character in a cell', async () => {
  expect((await read(`${clean}n3,1,a\0\n`)).warnings).toEqual([expect.stringContaining('line 5: a cell')]);
});

test('lets the event loop run while it reads 50,000 rows', async () => {
  const lines = Array.from({ length: 50_000 }, (_, index) => `node-${index}.example.net,0${index}\n`);
  let turns = 0;
  let next = setImmediate(function count() {
    turns += 1;
    next = setImmediate(count);
  });
  const table = await parseDataTable('nodes.csv', Buffer.from(`identity,rack\n${lines.join('')}`), () => {});
  clearImmediate(next);
  expect(rowOf(table, 'node-49999.example.net' as Identity)?.rack).toBe('049999');
  expect(turns).toBeGreaterThan(30);
});

test.each(['', '  ', '# a comment', 'n1', ',,,,'])(
  'builds no error for the line %j, and counts it',
  async (line) => {
    const captureStackTrace = vi.spyOn(Error, 'captureStackTrace');
    try {
      await expect(read(`identity,rack\n${`${line}\n`.repeat(1_000)}n 2,a\n`)).rejects.toThrow('line 1002: ');
      expect(captureStackTrace.mock.calls.length).toBeLessThan(100);
    } finally {
      captureStackTrace.mockRestore();
    }
  },
);
