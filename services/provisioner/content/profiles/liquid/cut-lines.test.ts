import { expect, it } from 'vitest';
import { findCutLines } from './cut-lines.ts';
import { parseTemplate } from './engine.ts';

it.each([
  ['a \\\n{% if x %}\n  b \\\n{% endif %}\n  c\n', [2, 4]],
  ['a \\\n  {% for x in y %}  \n  b \\\n  {% endfor %}\n  c\n', [2, 4]],
  ['a \\\n{% if x %}  b \\{% endif %}\n  c\n', [2]],
  ['a \\\n{% assign x = 1 %}{% # why %}\n  c\n', [2]],
  ['a \\\n{% comment %}\nwhy\n{% endcomment %}\n  c\n', [4]],
  ['{% capture x %}a \\\n{% unless y %}\nb{% endunless %}{% endcapture %}', [2]],
  ['a \\\n{% case x %}{% when 1 %}b{% endcase %}\n', [2]],
  ['a \\\n{%- if x %}\n  b \\\n{%- endif %}\n  c\n', []],
  ['a \\\n{% if x -%}\n  b \\\n{% endif -%}\n  c\n', []],
  ['a \\\n{% if x %}  b \\\n{% endif %}  c\n', []],
  ['a \\\n{% if x %}b{% else %}c{% endif %}\n', []],
  ['{% if x %}a \\\n{% else %}\n{% endif %}b', []],
  ['a \\\n{{ x }}\nb \\\n{% echo x %}\n', []],
  ['a \\\\\n{% if x %}\nb\n{% endif %}\n', []],
  ['a \\\n\n{% if x %}\nb\n{% endif %}\n', []],
])('in %j, the tags on the rows %j leave an empty line after a backslash', (text, rows) => {
  expect(findCutLines(parseTemplate(text).nodes)).toEqual(rows);
});
