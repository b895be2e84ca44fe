import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { inputFor } from '../../../../test/support/plans.ts';
import { loaded, oneProfile, replyFor } from '../../../../test/support/profiles.ts';
import { parseReply } from '../helper/reply.ts';
import { ProfileHelper } from './profile-helper.ts';

/** The facts of a collection that ended before the step with `dmi`, as an agent of 0.7.0 sends them. */
const partial = {
  labels: {},
  hostname: 'n1',
  fqdn: 'n1',
  kernel: { name: 'Linux' },
  cpu: { count: 2 },
  network: { interfaces: [] },
};
const complete = { ...partial, dmi: {}, virtualization: { virtual: false }, disks: [], cpu: { cores: 2 } };

async function decide(match: string, facts: object, last = 'configuration: { a: b }') {
  const { set } = await loaded(`profiles:
  - { name: first, match: ${match}, configuration: { a: b } }
  - { name: last, match: { identity: "*" }, ${last} }
`);
  return replyFor(set, { facts });
}

test.each([
  ['{ facts: { dmi.vendor: Dell } }', partial, 'FACTS_MISSING'],
  ['{ facts: { dmi.vendor: Dell } }', { labels: {} }, 'FACTS_MISSING'],
  ['{ facts: { dmi.vendor: Dell } }', { ...complete, missing_facts: ['dmi.vendor'] }, 'FACTS_MISSING'],
  ['{ facts: { role: db } }', { ...complete, missing_facts: ['*'] }, 'FACTS_MISSING'],
  ['{ facts: { dmi.vendor: Dell } }', complete, 'last'],
  ['{ facts: { dmi.vendor: Dell } }', { hostname: 'from another agent' }, 'last'],
  ['{ facts: { dmi.vendor: Dell } }', { ...partial, dmi: { vendor: 'Dell' } }, 'first'],
  ['{ facts: { dmi.vendor: Dell, hostname: other } }', partial, 'last'],
  ['{ facts: { dmi.vendor: Dell }, labels: { role: db } }', partial, 'last'],
  ['{ facts: { role: db } }', partial, 'last'],
  ['{ facts: { cpu.count: "2" } }', partial, 'first'],
  ['{ identity: n1 }', { missing_facts: ['*'] }, 'first'],
])('the match %s with the facts %j gives %s', async (match, facts, expected) => {
  const reply = await decide(match, facts);
  expect(reply?.deferralCause ?? reply?.profile.name).toBe(expected);
  expect(reply?.defer).toBe(expected === 'FACTS_MISSING');
});

test('a deferral names the fact, and shows whether it could lead to a refusal', async () => {
  const match = '{ facts: { dmi.vendor: Dell } }';
  const msg = expect.stringMatching(/facts\.dmi\.vendor.*profile first/);
  expect(await decide(match, partial)).toMatchObject({ msg, mayRefuse: false });
  expect(await decide(match, partial, 'refuse: unknown')).toMatchObject({ msg, mayRefuse: true });
});

test.each([
  ['{{ facts.dmi.vendor }}', true],
  ['{{ facts.dmi.vendor | default: 0 }}', true],
  ['{% for disk in facts.disks %}x{% endfor %}', true],
  ['{% assign all = facts %}{{ all.cpu.cores | default: 1 }}', true],
  ['{{ facts.cpu | json }}', true],
  ['{{ facts.cpu.count }}', false],
  ['{{ facts.role | default: 0 }}', false],
  ['{% if false %}{{ facts.dmi.vendor }}{% endif %}', false],
])('the template %s defers a node with partial facts: %s', async (template, defer) => {
  const { set } = await loaded(oneProfile(`files: [{ path: a, content: '${template}' }]`));
  expect(replyFor(set, { facts: partial })?.defer).toBe(defer);
});

test.each([
  [complete, true],
  [{ hostname: 'from another agent' }, true],
  [{ ...complete, kernel: 'Linux', cpu: 2 }, true],
  [{ ...complete, missing_facts: ['__proto__.x', 7] }, true],
  [{ ...complete, fqdn: undefined }, false],
  [{ ...complete, missing_facts: ['*'] }, false],
  [partial, false],
])('the helper is called with the facts %j: %s', async (facts, isCalled) => {
  const { set } = await loaded('profiles: [{ name: other, match: { identity: other }, defer: later }]');
  for (const profiles of [undefined, { current: set }]) {
    const ask = vi.fn(async () => parseReply('{}'));
    const helper = { ask, dryRun: vi.fn() };
    const source = new ProfileHelper({ profiles, helper, labelsOf: () => ({}), clock: systemClock });
    const reply = await source.ask(inputFor('n1', facts), new AbortController().signal);
    expect(ask).toHaveBeenCalledTimes(isCalled ? 1 : 0);
    expect(reply).toMatchObject(
      isCalled ? { defer: false } : { defer: true, deferralCause: 'FACTS_MISSING', mayRefuse: true },
    );
    await source.dryRun(Buffer.from('{}'), new AbortController().signal, undefined, JSON.stringify(facts));
    expect(helper.dryRun).toHaveBeenCalledTimes(isCalled ? 1 : 0);
  }
});
