import { describe, expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import type { ServiceProblem } from '../../../../shared/model/installation.ts';
import { RolloutSite, refusal } from '../../../../test/support/harnesses/rollout-harness.ts';

const problemOf = (runId: string, problem?: ServiceProblem) => [
  { name: 'shop', runId, message: 'its hook failed', problem },
];

function enrolledSite() {
  const site = new RolloutSite('ab');
  site.change('a', { checkIn: { at: site.clock.now(), trustedCas: [], caStatement: 0 } });
  return site;
}

describe.each(['UPDATE', 'REPROVISION'] as const)('%s of a node that checks in', (operation) => {
  const run = async (site: RolloutSite) => site.end(await site.member().start(operation, { batchSize: 1 }));

  test.each([
    ['NOT_STOPPED', 'SERVICE_NOT_STOPPED'],
    ['UNVERIFIED', 'SERVICE_UNVERIFIED'],
    [undefined, 'SERVICE_NOT_STOPPED'],
  ] as const)('fails, and stops the rollout, if it leaves the problem %s', async (problem, reason) => {
    const site = enrolledSite();
    site.installations.a = (runId) => ({ unstoppedServices: problemOf(runId, problem) });
    expect(await run(site)).toMatchObject({ results: { a: `FAILED ${reason}` }, untouched: 'b' });
  });

  test('fails with another reason if an earlier run has left a problem', async () => {
    const site = enrolledSite();
    const earlier = newRunId();
    site.installations.a = () => ({ unstoppedServices: problemOf(earlier, 'NOT_RESTORED') });
    expect((await run(site)).results).toEqual({ a: 'FAILED SERVICE_UNREPAIRED', b: 'SUCCEEDED' });
  });

  test('does not succeed while the details of its installation are unknown', async () => {
    const site = enrolledSite();
    site.installations.a = () => ({ awaitsInspection: true });
    expect((await run(site)).results).toEqual({ a: 'FAILED TIMEOUT' });
  });

  test('does not wait for an inspection that only fetches facts', async () => {
    const site = enrolledSite();
    site.installations.a = () => ({ awaitsInspection: true, digest: 'ab' });
    expect((await run(site)).results.a).toBe('SUCCEEDED');
  });
});

test('REPROVISION fails if a node that does not check in confirms it with a problem', async () => {
  const site = new RolloutSite('a');
  const runId = newRunId();
  site.ends.a = { confirmed: { at: 0, runId, serviceProblems: problemOf(runId, 'UNVERIFIED') } };
  const { results } = await site.end(await site.member().start('REPROVISION'));
  expect(results).toEqual({ a: 'FAILED SERVICE_UNVERIFIED' });
});

test('UPDATE fails for an unchanged node with a problem, and continues with the others', async () => {
  const site = enrolledSite();
  const earlier = newRunId();
  site.installations.a = () => ({ unstoppedServices: problemOf(earlier, 'NOT_RESTORED') });
  site.ends.a = { state: 'UNCHANGED' };
  const { results } = await site.end(await site.member().start('UPDATE', { batchSize: 1 }));
  expect(results).toEqual({ a: 'FAILED SERVICE_UNREPAIRED', b: 'SUCCEEDED' });
});

test.each([
  ['UPDATE', 'NOT_ENROLLED'],
  ['UPDATE', 'PROVISIONING'],
  ['REPROVISION', 'PROVISIONING'],
] as const)('%s fails a node with a finding instead of skipping it as %s', async (operation, reason) => {
  const site = new RolloutSite('abcd');
  const runId = newRunId();
  site.change('a', { confirmed: { at: 0, runId, serviceProblems: problemOf(runId, 'NOT_STOPPED') } });
  site.change('b', { state: 'FAILED', reason: 'ROLLBACK_FAILED' });
  for (const name of 'abc') site.answers[name] = () => refusal(reason);
  const { results } = await site.end(await site.member().start(operation, { batchSize: 1 }));
  const unrepaired = 'FAILED SERVICE_UNREPAIRED';
  expect(results).toEqual({ a: unrepaired, b: unrepaired, c: `SKIPPED ${reason}`, d: 'SUCCEEDED' });
});
