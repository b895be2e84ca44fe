import { describe, expect, test } from 'vitest';
import { loaded, oneProfile, replyFor, type TestNode } from '../../../../test/support/profiles.ts';

const csv = 'identity,rack,motd,folder,alias\nn1,007,"a\nb",/srv/www,\n';

async function render(template: string | Buffer, node: TestNode = {}) {
  const yaml = `${oneProfile('files: [{ path: f, template: t }]')}data: nodes.csv\n`;
  const { set } = await loaded(yaml, { t: template, 'nodes.csv': csv });
  return replyFor(set, node)?.files[0]?.content.toString();
}

async function replyOf(line: string, x: string) {
  const { set } = await loaded(`${oneProfile(line)}data: nodes.csv\n`, { 'nodes.csv': csv });
  return replyFor(set, { facts: { x } });
}

test.each([
  ['{{ identity }} {{ data.rack }} {{ labels.l }} {{ extensions.e }}', 'n1 007 L E'],
  ['{{ facts.serial }} {{ facts.n | plus: 1 }}', '12345678901234567890 3'],
  ['{{ facts.markup }}', '{{ identity }}'],
  ['{{ data.motd }}|{{ data.motd | json }}', 'a\nb|"a\\nb"'],
  ['{% capture c %}1\n{{ facts.n }}\n{% endcapture %}{{ c }}', '1\n2\n'],
  ['{{ facts.lines | json }} {{ facts.lines | strip_newlines }}', '"a\\nb" ab'],
  [
    '{% if true %}{{ facts.a.b | default: "d" }}{% endif %}{% assign v = labels.z | default: 1 %}{{ v }}',
    'd1',
  ],
  ['\ufeffa\r\nb\r\n', 'a\nb\n'],
])('renders %j', async (template, expected) => {
  const facts = '{"serial": 12345678901234567890, "n": 2, "markup": "{{ identity }}", "lines": "a\\nb"}';
  expect(await render(template, { facts, labels: { l: 'L' }, extensions: { e: 'E' } })).toBe(expected);
});

describe('text from a node', () => {
  test.each([
    '{{ facts.x }}',
    '{{ labels.x }}',
    '{{ facts.x | upcase | append: "!" }}',
    '{% echo facts.x %}',
    '{% liquid echo facts.x %}',
    '{% cycle facts.x, "b" %}',
    '{% capture c %}{{ facts.x }}{% endcapture %}{{ c }}',
    '{% assign a = facts.x %}{{ a }}',
    '{% for item in facts.list %}{{ item }}{% endfor %}',
    '{% for pair in facts.map %}{{ pair[0] }}{% endfor %}',
    '{{ facts.list | join: "," }}',
    '{{ data.motd | append: facts.x }}',
    '{{ facts.encoded | url_decode }}',
    '{{ facts.cr }}',
    '{{ facts.separator }}',
  ])('cannot add a line through %s', async (template) => {
    const x = 'a\nb';
    const facts = { x, list: [x], map: { [x]: 1 }, encoded: 'a%0Ab', cr: 'a\rb', separator: 'a\u2028b' };
    await expect(render(`first\n${template}`, { facts, labels: { x } })).rejects.toMatchObject({
      reason: 'PROFILE_FAILED',
      message: expect.stringMatching(/^t, line 2: the value contains a line break/),
    });
  });

  test.each(['../x', 'a/b', '/etc', '..', '.', '', 'a\nb'])('cannot move a file with %j', async (x) => {
    await expect(replyOf('files: [{ path: "/etc/{{ facts.x }}/f", content: "" }]', x)).rejects.toThrow(
      'line 4',
    );
    await expect(replyOf('certificate: { directory: "/etc/{{ facts.x }}" }', x)).rejects.toThrow('line 4');
  });

  test.each([
    ['certificate: { directory: t, names: "{{ facts.x }}.example.net" }', '*'],
    ['configuration: { a: "{{ facts.x }}" }', 'a\nb=c'],
    ['configuration: { a: "{{ data.motd }}" }', ''],
    ['files: [{ path: f, content: "", owner: "{{ facts.x }}" }]', 'a b'],
    ['files: [{ path: "{{ facts.x | slice: 0 }}", content: "" }]', '/'],
  ])('is rejected in %s', async (line, x) => {
    await expect(replyOf(line, x)).rejects.toThrow(/^profiles.yaml, line 4: .*\(profile p\)$/);
  });

  test('can name a file in a folder from the data file', async () => {
    const reply = await replyOf(
      'files: [{ path: "{{ data.folder }}/{{ facts.x }}", content: "" }]',
      'a.conf',
    );
    expect(reply?.files[0]?.path).toBe('/srv/www/a.conf');
  });
});

test('leaves out an empty certificate name', async () => {
  const reply = await replyOf(
    'certificate: { directory: t, names: ["{{ data.alias }}", "{{ identity }}"] }',
    '',
  );
  expect(reply?.issueCertificate?.tls?.names).toEqual(['n1']);
});

test.each([
  ['{{ facts.nope }}', 'undefined variable: facts.nope'],
  ['{% if facts.nope %}{% endif %}', 'undefined variable: facts.nope'],
  ['{{ facts.constructor }}', 'undefined variable: facts.constructor'],
  ['{{ facts.none }}', 'the value is null'],
  ['{{ facts }}', 'the value is a list or a map'],
  ['{% for a in (1..9000) %}{% for b in facts.list %}{% endfor %}{% endfor %}', 'rendering took more than'],
  ['{% for a in (1..30000000) %}{% endfor %}', 'the template builds too much'],
  ['{% assign c = "x" %}{% for a in (1..40) %}{% capture c %}{{ c }}{{ c }}{% endcapture %}{% endfor %}', ''],
])('fails for one node on %s', async (template, message) => {
  const facts = { none: null, list: Array(9000).fill(1) };
  await expect(render(`\n\n${template}`, { facts })).rejects.toThrow(`t, line 3: ${message}`);
});

test('does not parse the facts for a template that does not use them', async () => {
  expect(await render('{{ identity }}', { facts: '{ not JSON' })).toBe('n1');
});

test.each(['password={{hunter2 x', 'password={%hunter2 x'])('does not quote the text of %s', async (text) => {
  await expect(render(text)).rejects.toThrow(/t, line 1: the \w+ that starts here is not closed/);
});

test('limits the output', async () => {
  await expect(render(`{% for a in (1..200) %}${'x'.repeat(100_000)}{% endfor %}`)).rejects.toThrow('16 MiB');
});

test('explains that a node has no data row', async () => {
  await expect(render('{{ data.rack }}', { identity: 'n2' })).rejects.toThrow('has no row for n2');
});

test.each([
  ['{% include "t" %}', 'include is not available'],
  ['{% render "t" %}', 'render is not available'],
  ['{% layout "t" %}', 'layout is not available'],
  ['{{ facts.x | raw }}', 'undefined filter: raw'],
  ['{{ "now" | date: "%s" }}', 'undefined filter: date'],
  ['{{ identiy }}', 'undefined variable: identiy; did you mean identity?'],
  ['{{ data.Rack }}', 'undefined variable: data.Rack: the data file has no such column; did you mean rack?'],
  ['{% if true %}', 'tag {% if true %} not closed'],
])('rejects %s when it is loaded', async (template, message) => {
  await expect(render(`\n${template}`)).rejects.toMatchObject({
    reason: 'CONFIG_INVALID',
    message: expect.stringContaining(`t, line 2: ${message}`),
  });
});
