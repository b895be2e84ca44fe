// Tries every source of text in every managed setting, through every Liquid construct that writes output.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../test/support/profiles.ts';

const sha256 = 'ab'.repeat(32);
const service = (keys: object) => ({ services: { app: { paths: '/etc/app', ...keys } } });
const release = (archive: object, version = '1.0.0') => ({
  agent_release: { version, amd64: { url: 'https://example.net/a', sha256, ...archive } },
});

/** Each is valid if `text` renders as four hexadecimal digits. */
const places: Record<string, (text: string) => object> = {
  activate: (text) => service({ activate: `reload ${text}` }),
  check: (text) => service({ check: `probe ${text}` }),
  rollback: (text) => service({ rollback: `reload ${text}` }),
  deactivate: (text) => service({ deactivate: `stop ${text}` }),
  discovery: (text) => ({ discovery: [`${text}.example.net`] }),
  version: (text) => release({}, `1.0.0-${text}`),
  url: (text) => release({ url: `https://example.net/${text}` }),
  sha256: (text) => release({ sha256: sha256.slice(4) + text }),
};

const sources = ['data.x', 'data["x"]', 'data.typed', 'rows.first.x', 'rows[0].typed', 'extensions.x'];

const constructs = [
  '{{ VALUE }}',
  '{{ VALUE | default: "a" }}',
  '{{ extensions.absent | default: VALUE }}',
  '{{ vars.prefix | append: VALUE }}',
  '{{ VALUE | base64_encode | base64_decode }}',
  '{{ vars.list | push: VALUE | last }}',
  '{{ vars.list | push: VALUE | join: "" }}',
  '{% echo VALUE %}',
  '{% liquid echo VALUE %}',
  '{% cycle VALUE, "a" %}',
  '{% assign a = VALUE %}{{ a }}',
  '{% capture a %}{{ VALUE }}{% endcapture %}{{ a }}',
  '{% block a %}{{ VALUE }}{% endblock %}',
  '{% for row in rows %}{{ row.x }}{% endfor %}',
  '{% for pair in data %}{% if pair[0] == "x" %}{{ pair[1] }}{% endif %}{% endfor %}',
  '{{ rows | map: "x" | first }}',
  '{% assign groups = rows | group_by: "x" %}{{ groups.first.name }}',
  '{% assign name = "data" %}{{ [name].x }}',
];

const insertions = fc
  .tuple(fc.constantFrom(...constructs), fc.constantFrom(...sources))
  .map(([construct, source]) => construct.replace('VALUE', source));

const forbiddenCharacters = fc.oneof(
  fc.constantFrom(...'\n\r\t\v\f\x1b\x7f\x85\u2028\u2029'),
  fc.constantFrom(...' ;&|$`\\"\'<>(){}[]*?!#~^\u00a0\u212a'),
);

/** Gives every source the value `x`, and returns the node's managed settings. */
async function render(settings: object, x: string) {
  const cell = `"${x.replaceAll('"', '""')}"`;
  const keys = Object.entries(settings).map(([key, value]) => `${key}: ${JSON.stringify(value)}`);
  const profile = oneProfile('files: [{ path: a, content: b }]', 'vars: { prefix: "", list: [] }', ...keys);
  const { set } = await loaded(`data: nodes.csv\ncolumns: { typed: text }\n${profile}`, {
    'nodes.csv': `identity,x,typed\nn1,${cell},${cell}\n`,
  });
  return replyFor(set, { facts: { x }, labels: { x }, extensions: { x } })?.managed;
}

test('every place accepts a plain word, and no other character, by every route', async () => {
  const characters = fc.string({ unit: forbiddenCharacters, minLength: 1, maxLength: 3 });
  const place = fc.constantFrom(...Object.values(places));
  await fc.assert(
    fc.property(place, insertions, characters, async (settings, insertion, forbidden) => {
      expect(JSON.stringify(await render(settings(insertion), 'beef'))).toContain('beef');
      await expect(render(settings(insertion), `be${forbidden}ef`)).rejects.toThrow('may have only letters');
    }),
    { seed: 1, numRuns: 150 },
  );
});

test.each(constructs)('a cell cannot add a line to a hook through %s', async (construct) => {
  const activate = `reload ${construct.replace('VALUE', 'data.x')}`;
  await expect(render(service({ activate }), 'nginx\nreboot')).rejects.toThrow('may have only letters');
});

test.each(Object.entries({ ...places, paths: (text: string) => service({ paths: `/etc/${text}` }) }))(
  '%s gets nothing that a node reports, even through a computed name',
  async (_, place) => {
    for (const name of ['labels', 'facts'])
      await expect(render(place(`{% assign name = "${name}" %}{{ [name].x }}`), 'beef')).rejects.toThrow(
        'undefined variable',
      );
  },
);

test('a hook can use the lines of a cell as separate words', async () => {
  const activate =
    '{% assign units = data.x | split: "\\n" %}reload{% for unit in units %} {{ unit }}{% endfor %}';
  expect((await render(service({ activate }), 'a\nb'))?.services?.app?.activate).toBe('reload a b');
});
