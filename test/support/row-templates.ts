// Generates small data files, and templates that use `rows` in many ways.

import * as fc from 'fast-check';

export const rowNames = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'] as const;
export const rowHeader = 'identity,role,rack,cores,spare';
export const rowColumns = { cores: 'number', spare: 'boolean' };

/** The cells that follow a row's identity. */
export const rowCells = fc
  .tuple(
    fc.constantFrom('web', 'db'),
    fc.constantFrom('r1', 'r2', '4', '', '"two\nlines"'),
    fc.constantFrom('4', '8', ''),
    fc.constantFrom('yes', 'no'),
  )
  .map((cells) => cells.join());

const listFilter = fc.constantFrom(
  'where: "role", "db"',
  'where: "rack", data.rack',
  'where: "rack", labels.zone',
  'where: "rack", 4',
  'where: "cores", 4',
  'where: "cores", "4"',
  'where: "cores", ""',
  'where: "cores", nil',
  'where: "cores", data.cores',
  'where: "spare"',
  'where: "spare", false',
  'where: "rack.size", 2',
  'where: "typo", 1',
  'reject: "identity", identity',
  'reject: "rack", blank',
  'where_exp: "r", "r.rack == data.rack and r.identity != identity"',
  `where_exp: "r", "r.role == 'db' or r.rack == data.rack"`,
  `where_exp: "r", "r.spare or r.role == 'db' and data.rack == r.rack"`,
  `where_exp: "r", "not r.role == 'db'"`,
  `where_exp: "data", "data.role == 'db'"`,
  'where_exp: "r", "r.cores > 4"',
  'where_exp: "r", "r.rack == rows.first.rack"',
  `where_exp: "r", "rows | has: 'rack', r.rack"`,
  'where_exp: "r", "vars.roles contains r.role"',
  'where_exp: "r", "r[vars.column] == data[vars.column]"',
  'sort: "rack"',
  'reverse',
  'slice: 1, 2',
  'concat: rows',
  'default: rows',
);

const use = fc.constantFrom(
  '',
  '{{ list | map: "identity" | join }}',
  '{{ list | size }}',
  '{{ list.size }}',
  '{{ list[2].role | default: "none" }}',
  '{{ list.last.identity }}',
  '{{ list | first | json }}',
  '{{ list | find: "role", "db" | json }}',
  '{{ list | find_index: "identity", identity }}',
  '{{ list | find_index_exp: "r", "r.role == data.role" }}',
  '{{ list | has: "rack", "r2" }}',
  '{{ list | sum: "cores" }}',
  '{{ list | group_by: "rack" | where: "name", data.rack | json }}',
  '{{ vars.roles | concat: list | json }}',
  '{% for r in list %}{{ r.identity }}{{ r.rack }}{% endfor %}',
  '{% for r in list %}{{ rows | where: "role", r.role | size }}{% endfor %}',
  '{% if list == empty %}none{% endif %}',
  '{% assign racks = list | map: "rack" | uniq %}{% if racks contains "r1" %}yes{% endif %}',
);

export const rowVars = { roles: ['db'], column: 'rack' };

/** It needs {@link rowVars} and the label `zone`. */
export const rowTemplate = fc
  .tuple(fc.array(listFilter, { maxLength: 3 }), use, use)
  .map(([filters, ...uses]) => `{% assign list = ${['rows', ...filters].join(' | ')} %}${uses.join(' ')}`);
