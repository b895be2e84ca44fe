import { expect, test } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../../test/support/profiles.ts';

const yaml = `${oneProfile('files: [{ path: f, template: t }]', 'vars: { list: [a, b] }')}data: d`;
const load = (t: string) => loaded(yaml, { t, d: 'identity,role\nn1,web\nn2,db\n' });
const facts = { list: ['b', 'a', 'c'], n: 8 };

test.each([
  ['{% for x in facts.list | sort %}{{ x }}{% endfor %}', 'bac', 'the "for" tag ignores'],
  ['{% for x in facts.list if x == "a" %}{{ x }}{% endfor %}', 'bac', 'the "for" tag ignores'],
  ['{% for x in facts.list limit 2 %}{{ x }}{% endfor %}', 'b', 'the "for" tag ignores'],
  ['{% for x in facts.list limt: 2 %}{{ x }}{% endfor %}', 'bac', 'the "for" tag ignores'],
  [
    '{% if true %}{% for x in facts.list reverse %}{{ x }}{% endfor %}{% endif %}',
    'bac',
    'the "for" tag ignores',
  ],
  ['{% case "b" %}{% when "a" "b" %}x{% endcase %}', '', 'the "when" tag ignores'],
  ['{{ facts.n -2 }}', '8', 'a value is ignored'],
  ['{% if facts.n <> 7 %}x{% endif %}', '', 'an operator lacks a value'],
])('%s keeps its output with a warning, and is an error beside rows', async (template, output, message) => {
  const { set, warnings } = await load(`\n${template}`);
  expect(replyFor(set, { facts })?.files[0]?.content.toString()).toBe(`\n${output}`);
  expect(warnings).toEqual([expect.stringContaining(`t, line 2: ${message}`)]);
  await expect(load(`{{ rows.size }}\n${template}`)).rejects.toThrow(`t, line 2: ${message}`);
});

test.each([
  '{% for node in rows | where: "role", "web" %}{{ node.identity }}{% endfor %}',
  '{% tablerow x in vars.list | sort %}{% endtablerow %}',
  '{% tablerow x in vars.list reversed %}{% endtablerow %}',
  '{% for x in vars.list cols: 1 %}{% endfor %}',
])('rejects the ignored text in %s', async (template) => {
  await expect(load(template)).rejects.toThrow('assign it first');
});

test.each([
  '{% for x in rows reversed limit: 1, offset: continue -%}{% endfor %}',
  '{% for x in (1..rows.size), limit:2 %}{% endfor %}',
  '{% for x in vars.list reversed: true %}{% endfor %}',
  '{% tablerow x in vars.list cols: 2 %}{% endtablerow %}',
  '{% case rows.size %}{% when 1, 2 or 3 %}{% when 4 -%}{% when\n5\n%}{% endcase %}',
  '{% liquid\nfor x in rows\ncase x.role\nwhen "web"\necho 1\nendcase\nendfor %}',
  '{% if not rows.size > 1 and vars.list contains "a" %}{% endif %}',
])('accepts %j', async (template) => {
  expect((await load(template)).warnings).toEqual([]);
});
