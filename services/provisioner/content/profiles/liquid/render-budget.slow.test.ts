import { expect, test } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../../test/support/profiles.ts';

const data = ['identity', ...Array.from({ length: 20_000 }, (_, index) => `n${index}`)].join('\n');
const doubled =
  '{% assign a = "" | split: "" %}{% for i in (1..60) %}{% assign a = a | push: a %}{% endfor %}';

// Without the limit, each template takes minutes or more, in its last tag.
test.each([
  ['a nested filter', `{{ rows | where_exp: "r", "rows | has: 'identity.size', r.identity" | size }}`],
  [
    'an operator in a filter',
    `{{ rows | has_exp: "r", "rows contains 1${' or rows contains 1'.repeat(20)}" }}`,
  ],
  ['one call that builds no text', `${doubled}{% if a == a %}{% endif %}`],
])('stops %s', async (_, template) => {
  const { set } = await loaded(`${oneProfile('files: [{ path: f, template: t }]')}data: d`, {
    t: `\n${template}`,
    d: data,
  });
  // An interruption does not know the line.
  expect(() => replyFor(set)).toThrow(/^t, line [12]: rendering took more than/);
});
