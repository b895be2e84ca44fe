import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  rowCells,
  rowColumns,
  rowHeader,
  rowTemplate,
  rowVars,
} from '../../../../test/support/row-templates.ts';
import type { ColumnType } from './column-types.ts';
import { type DataTable, parseDataTable } from './data-table.ts';
import { parseTemplate, renderTemplate } from './liquid/engine.ts';
import { ListCache } from './liquid/list-cache.ts';
import { RenderBudget } from './liquid/render-budget.ts';
import { ListReader } from './liquid/shared-list.ts';
import { digestOfLookup, encodeLookup, readRows } from './rows.ts';

const runs = { numRuns: 15 * Number(process.env.FC_RUNS ?? 20), seed: 1 };
const tableCells = fc.array(rowCells, { minLength: 1, maxLength: 6 });

function tableOf(cells: readonly string[]) {
  const text = [rowHeader, ...cells.map((each, index) => `n${index},${each}`)].join('\n');
  const types = new Map(Object.entries(rowColumns) as [string, ColumnType][]);
  return parseDataTable('d', Buffer.from(text), () => {}, types);
}

function render(template: string, rows: readonly unknown[], data: unknown) {
  const scope = { rows, data, identity: Object(data).identity, vars: rowVars, labels: { zone: 'r1' } };
  try {
    return renderTemplate(parseTemplate(template), scope, 'text', new RenderBudget());
  } catch {
    return undefined;
  }
}

const plainRows = (table: DataTable) => [...readRows(table, 'text').list];

test('gives each node the same text as an unshared list does', () =>
  fc.assert(
    fc.property(tableCells, rowTemplate, async (cells, template) => {
      const table = await tableOf(cells);
      const plain = plainRows(table);
      for (const row of plain)
        expect(render(template, readRows(table, 'text').list, row)).toBe(render(template, plain, row));
    }),
    runs,
  ));

test("gives a node the same text from another table if its lookups' digests are equal", () =>
  fc.assert(
    fc.property(tableCells, fc.nat(5), rowCells, rowTemplate, async (cells, at, edited, template) => {
      const before = await tableOf(cells);
      const after = await tableOf(cells.toSpliced(at + 1, 1, edited));
      const reader = readRows(before, 'text');
      const text = render(template, reader.list, plainRows(before)[0]);
      const lookups = reader.usedChains.map((chain) => encodeLookup('text', chain));
      fc.pre(lookups.every((each) => digestOfLookup(before, each) === digestOfLookup(after, each)));
      expect(render(template, plainRows(after), plainRows(after)[0])).toBe(text);
    }),
    runs,
  ));

test.each([
  'where: "role", "db" | sort: "identity" | map: "identity" | join',
  'find: "role", "db" | json',
  'where: "rack", data.rack | reject: "identity", identity | size',
  'find_index: "identity", identity',
  'group_by: "rack" | find: "name", data.rack | json',
  `where_exp: "r", "r.role != 'web'" | size`,
  `where_exp: "r", "r.role == 'web' and r.rack == data.rack and r.identity != identity" | size`,
])('reads a number of cells that grows only linearly for rows | %s', (filters) => {
  const readsFor = (length: number) => {
    let reads = 0;
    const rows = Array.from({ length }, (_, at) => ({
      identity: `n${at}`,
      role: at < length - 2 ? 'web' : 'db',
      rack: `r${at >> 2}`,
    }));
    const get = (row: object, key: string) => {
      reads += 1;
      return Reflect.get(row, key);
    };
    const counted = rows.map((row) => new Proxy(row, { get }));
    const cache = new ListCache();
    for (const row of rows)
      expect(render(`{{ rows | ${filters} }}`, new ListReader(counted, cache).list, row)).toBeDefined();
    return reads;
  };
  expect(readsFor(200)).toBeLessThanOrEqual(12 * readsFor(20));
});

test('applies the limit on lists to a shared result, too', async () => {
  const table = await tableOf(Array(1_000).fill('web,r1,4,no'));
  const template = '{% for i in (1..5001) %}{% assign all = rows | reverse %}{% endfor %}';
  const scope = { rows: readRows(table, 'text').list };
  expect(() => renderTemplate(parseTemplate(template), scope, 'text', new RenderBudget())).toThrow(
    'memory alloc limit',
  );
});

test('makes a rendering that is near the limit on lists depend on the whole table', async () => {
  const reader = readRows(await tableOf(Array(1_000).fill('web,r1,4,no')), 'text');
  const template = '{% for i in (1..2600) %}{% assign others = rows | reject: "role", "web" %}{% endfor %}';
  expect(render(template, reader.list, {})).toBe('');
  expect(reader.usedChains).toEqual([[]]);
});

test('evaluates the other conditions only for the rows that an equality selects', async () => {
  const table = await tableOf(['web,r1,,no', 'db,r1,8,no']);
  const count = (role: string) =>
    render(
      `{{ rows | where_exp: "r", "r.role == '${role}' and r.cores > 4" | size }}`,
      readRows(table, 'text').list,
      {},
    );
  expect([count('db'), count('web')]).toEqual(['1', undefined]);
});
