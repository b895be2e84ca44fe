import { expect, test } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../test/support/profiles.ts';

const data = 'identity,role,site,peer\nn1,web,ams,AMS\nn2,Web,ams,AMS\nn3,db,ams,AMS\n';
const file = 'files: [{ path: f, template: t }]';
const load = (t: string, yaml = oneProfile(file, 'vars: { role: web, other: db }')) =>
  loaded(`${yaml}data: d`, { t, d: data });

test.each<readonly [string, number]>([
  ...['where', 'reject', 'find', 'find_index', 'has'].map(
    (name) => [`rows | ${name}: "role", "web"`, 3] as const,
  ),
  ['rows | where: "role", "Web"', 2],
  ['rows | where: "role", "DB"', 4],
  ['rows | where: "identity", "N1"', 2],
  ['rows | sort: "site" | where: "role", vars.role', 3],
  ['rows | where: "role", data.role', 3],
  ['rows | where: "site", data.peer', 2],
  [`rows | where_exp: "row", "'web' == row.role"`, 3],
  ['vars.role %}{% assign y = rows | where: "role", x', 3],
])('warns that %s misses a row by its case, without quoting a cell', async (expression, line) => {
  const { warnings } = await load(`{% assign x = ${expression} %}`);
  expect(warnings).toEqual([expect.stringMatching(`^t, line 1: \\w+ misses the row on line ${line} of`)]);
  expect(warnings[0]).not.toMatch(/\b(?:web|ams|db)\b/i);
});

test.each([
  'rows | where: "role", "db"',
  'rows | where: "role", vars.other',
  'rows | where: "site", data.site',
  'rows | where: "role", labels.role',
  'data.peer | downcase %}{% assign y = rows | where: "site", x',
])('does not warn about %s', async (expression) => {
  expect((await load(`{% assign x = ${expression} %}`)).warnings).toEqual([]);
});

test("checks a shared template with each profile's vars", async () => {
  const profile = (role: string) =>
    `  - { name: ${role}, match: { data: { role: ${role} } }, vars: { role: ${role} }, ${file} }\n`;
  const template = '{{ rows | where: "role", vars.role | map: "identity" | join }}';
  const { warnings, set } = await load(template, `profiles:\n${profile('db')}${profile('web')}`);
  expect(warnings).toEqual([expect.stringContaining('the row on line 3')]);
  expect(replyFor(set, { identity: 'n2' })?.files[0]?.content.toString()).toBe('n1');
});
