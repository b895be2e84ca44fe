import { expect, onTestFinished, test, vi } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../test/support/profiles.ts';
import { normalizeCell } from './column-types.ts';

const csv = 'identity;Cores;admin;text;none\nn1;8,0;FALSE;16 GB;\nn2;16;WAHR;b;\nn3;;;c;\n';
const yaml = `${oneProfile('files: [{ path: f, template: t }]', 'vars: { off: no, port: 80 }')}data: d\ncolumns: { Cores: number, admin: boolean }`;
const load = (t: string, d = csv) => loaded(yaml, { t, d });
const render = async (t: string, identity = 'n1') =>
  replyFor((await load(t)).set, { identity })?.files[0]?.content.toString();

test.each(['1024.5', '1024,50', '+1,024.5', '1.024,5', '1\u202f024,5', "1'024.5", '1.0245E+03', '01024.5'])(
  'reads the number %s',
  (cell) => {
    expect(normalizeCell(cell, 'number')).toBe('1024.5');
  },
);

test.each([
  '1,024',
  '1.024',
  '16 GB',
  '50%',
  '1,2,3',
  '1,024,5',
  '-',
  '#N/A',
  '0x10',
  '1e999',
  '1234567890123456',
])('rejects the number %s with its line', async (cell) => {
  await expect(load('', csv.replace('8,0', cell))).rejects.toThrow('d, line 2: the cell in the column cores');
});

test('a match uses the type of its column', async () => {
  const matching = (value: string) =>
    loaded(yaml.replace('identity: "*"', `data: { admin: ${value} }`), { t: '', d: csv });
  const { set } = await matching('no');
  expect(['n1', 'n2', 'n3'].filter((identity) => replyFor(set, { identity }))).toEqual(['n1', 'n3']);
  await expect(matching('maybe')).rejects.toThrow('match.data.admin: is not a boolean');
});

test.each([
  ['{% if data.admin %}a{% endif %}{% if data.cores == 8 %}b{% endif %}', 'n1', 'b'],
  [
    '{% if data.cores %}a{% endif %}{% if data.cores == nil %}b{% endif %}{{ data.cores | default: 2 }}',
    'n3',
    'b2',
  ],
  ['{{ data.cores | plus: 0 }}{{ data.none | plus: 0 }}{{ "7" | divided_by: 2, true }}', 'n3', '003'],
  ['{{ rows | where: "admin" | map: "identity" | join }}', 'other', 'n2'],
  ['{{ rows | where: "cores" | sort: "cores" | map: "cores" | json }}', 'n1', '[8,16]'],
  ['{{ rows | map: "cores" | compact | sum }}', 'n1', '24'],
  // Later releases of liquidjs change these results, and so would change the files of existing profiles.
  ['{{ ".5" | times: 100 }} {{ "1e3" | plus: 0 }}', 'n1', '50 1000'],
  ['{% for i in (1..data.cores) %}a{% endfor %}{% for i in (1..data.none) %}b{% endfor %}', 'n3', ''],
  ['{% assign x = "a" %}{% if x and not data.admin %}a{% endif %}', 'n1', 'a'],
  ['{% assign rows = "own" %}{% assign secrets = 1 %}{{ rows }}{{ secrets }}', 'n1', 'own1'],
  ['{% if data.none == "" and data.text != blank %}a{% endif %}', 'n1', 'a'],
  ['{% assign n = data.none | plus: 0 %}{% if n < 1 and vars.port == 80 %}a{% endif %}', 'n1', 'a'],
  [
    '{% assign x = false %}{% for r in rows %}{% assign x = r.text %}{% endfor %}{% if x %}a{% endif %}',
    'n1',
    'a',
  ],
])('renders %s without a warning', async (template, identity, expected) => {
  expect([await render(template, identity), (await load(template)).warnings]).toEqual([expected, []]);
});

const emptyCell = 'the column cores of d is empty on line 4';

test.each([
  ['{{ rows | sum: "cores" }}', emptyCell],
  ['{{ data.cores | plus: 1 }}', emptyCell],
  ['{% assign r = rows | find: "text", "x" %}{{ r.identity }}', 'undefined variable: r; check that'],
  ['{{ data.cores }}', emptyCell],
  ['{{ data.cores | append: "G" }}', emptyCell],
  ['{{ rows | map: "cores" | join }}', emptyCell],
  ['{% if data.cores < 4 %}{% endif %}', emptyCell],
  ['{{ data.none | plus: 1 }}', 'plus needs a number'],
  ['{{ data.text | plus: 0 }}', 'plus needs a number'],
  ['{{ 1 | times: data.admin }}', 'times needs a number'],
  ['{{ rows | sum: "text" }}', 'sum needs a number'],
  ['{% for i in (1..data.text) %}{% endfor %}', 'a range needs a number'],
  ['{{ 1 | modulo: 0 }}', 'modulo has no numeric result'],
])('fails the node on %s', async (template, message) => {
  await expect(render(`\n${template}`, 'n3')).rejects.toThrow(`t, line 2: ${message}`);
});

test.each([
  '{% unless data.text %}{% endunless %}',
  '{% if data.admin or data["text"] %}{% endif %}',
  '{% if 8 != data.text %}{% endif %}',
  '{% if data.text > data.none %}{% endif %}',
  '{% if data.text == nil %}{% endif %}',
  '{% if data.cores == "8" %}{% endif %}',
  '{% if data.text == vars.port %}{% endif %}',
  '{% if vars.off %}{% endif %}',
  '{% case data.text %}{% when 8 %}{% endcase %}',
  '{% assign a = data.text | downcase %}{% if a %}{% endif %}',
  '{% assign s = rows | sort: "identity" %}{% for r in s %}{% if r.text %}{% endif %}{% endfor %}',
  '{{ rows | where: "text", true | size }}',
  '{{ rows | where_exp: "r", "r.text == 1" | size }}',
  '{{ rows | map: "idenity" | join }}',
  '{{ data.admin | default: true }}',
  '{{ labels.zone or "eu" }}',
  '{% if data.text == "a" or "b" %}{% endif %}',
  '{% if data.cores == 1 or 2 %}{% endif %}',
  '{% if labels.n > "9" %}{% endif %}',
])('warns about %s', async (template) => {
  expect((await load(`\n${template}`)).warnings).toEqual([expect.stringMatching(/^t, line 2: /)]);
});

test('reads all rows only for a template that uses them, and only once', async () => {
  for (const [template, calls] of [
    ['{{ data.text }}', 0],
    ['{{ rows.size }}', 1],
  ] as const) {
    const { set } = await load(template);
    const keys = vi.spyOn(set.data?.rows ?? expect.fail(), 'keys');
    for (const identity of ['n1', 'n2']) replyFor(set, { identity });
    expect(keys).toHaveBeenCalledTimes(calls);
  }
});

test('time in which the process does not run is not counted as rendering', async () => {
  const { set } = await load('{% for a in (1..600) %}x{% endfor %}');
  let now = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => ++now * 1_000);
  onTestFinished(() => clock.mockRestore());
  expect(replyFor(set)?.files[0]?.content).toHaveLength(600);
});

test('warns about sorting numbers as text, and about a row of totals', async () => {
  const { warnings } = await load(
    '{{ rows | sort: "text" | size }}',
    `${csv.replace('16 GB', '16')}Total;24;;;`,
  );
  expect(warnings).toEqual([
    expect.stringContaining('a total'),
    expect.stringContaining('10 sorts before 9'),
  ]);
});

test('joins cells of several lines as text', async () => {
  const { set } = await load('{{ rows | map: "text" | join | json }}', csv.replace('16 GB', '"a\nb"'));
  expect(replyFor(set)?.files[0]?.content.toString()).toBe('"a\\nb b c"');
});

test('treats the empty cells of a column as one value, and lists their lines', async () => {
  const twice = `${csv}n4;;;d;\n`;
  const counts = await load(
    '{{ rows | group_by: "cores" | size }} {{ rows | map: "cores" | uniq | size }}',
    twice,
  );
  expect(replyFor(counts.set)?.files[0]?.content.toString()).toBe('3 3');
  const { set } = await load('{{ rows | sum: "cores" }}', twice);
  expect(() => replyFor(set)).toThrow(`${emptyCell}, 5;`);
});
