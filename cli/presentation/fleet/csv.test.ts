import { parse } from 'csv-parse/sync';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { csvHeader, csvRows } from './csv.ts';

const csvOf = (record: Partial<NodeRecord>) => csvHeader + csvRows([{ ...NodeRecord.create(), ...record }]);
const read = (record: Partial<NodeRecord>) => parse<Record<string, string>>(csvOf(record), { columns: true });

test('writes values that a CSV parser reads back', () => {
  const text = { identity: 'web-1', message: 'a, "b"; é\nc', version: '1.4.0-rc+1' };
  const record = { ...text, state: NodeState.SHUT_DOWN, stateSince: new Date(0), labels: { b: '2', a: '1' } };
  expect(read(record)).toMatchObject([
    { ...text, state: 'SHUT_DOWN', state_since: '1970-01-01T00:00:00.000Z', labels: 'a=1, b=2', profile: '' },
  ]);
  expect(csvOf({}).split('\r\n')).toHaveLength(3);
});

test.each([
  ...['=1', '+1', '-1', '@a', '  =1', '\u3000＝1', '＋1', '－1', '＠a'].map((text) => [text, `'${text}`]),
  ['a;=1', "a;'=1"],
  ['a\r\n=1', "a\n'=1"],
  ['\t=1', '\\u{9}=1'],
  ['\r=1', '\\u{d}=1'],
  ['\u001b[2J', '\\u{1b}[2J'],
])('writes %j as %j', (text, cell) => {
  expect(read({ message: text, version: text, labels: { [text]: '' } })).toMatchObject([
    { message: cell, version: cell, labels: `${cell}=` },
  ]);
});

test('yields no formula, whether commas or semicolons separate the cells', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'=-a ,;"\n\r\t') });
  const property = fc.property(text, text, (message, address) => {
    const csv = csvOf({ message, address });
    const cells = [...parse(csv).flat(), ...csv.split(/[;\t\r\n]/)];
    expect(cells.filter((cell) => /^[\s"]*[=-]/.test(cell))).toEqual([]);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
