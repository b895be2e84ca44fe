import { describe, expect, test } from 'vitest';
import { RolloutSite, refusal } from '../../../../test/support/harnesses/rollout-harness.ts';
import { formatFingerprint, frozen } from '../../model/fingerprint.ts';
import { classifyRefusal } from './endings.ts';

test('a reprovisioning fails for an agent that is too old, and goes on', () => {
  expect(classifyRefusal({ reason: 'AGENT_TOO_OLD', message: '' }, 'REPROVISION', undefined)).toMatchObject({
    result: { result: 'FAILED' },
    isExemptFromLimit: true,
  });
});

describe('a frozen node', () => {
  test.each(['UPDATE', 'REPROVISION'] as const)('is skipped by %s without a request', async (operation) => {
    const site = new RolloutSite('a');
    site.fingerprint = formatFingerprint(frozen);
    const id = await site.member().start(operation, { fingerprints: [site.fingerprint] });
    expect(await site.end(id)).toMatchObject({ order: '', results: { a: 'SKIPPED FROZEN' } });
  });

  test('is skipped if only its owner finds it frozen', async () => {
    const site = new RolloutSite('ab');
    site.ends.a = { state: 'FAILED', reason: 'FROZEN' };
    const { results } = await site.end(await site.member().start('UPDATE'));
    expect(results).toEqual({ a: 'SKIPPED FROZEN', b: 'SUCCEEDED' });
    expect(site.notedFailures).toEqual([]);
  });

  test('is skipped when it returns from an absence, and has missed no update', async () => {
    const site = new RolloutSite('a');
    site.catchUpMs = 3_600_000;
    site.change('a', { checkIn: { at: site.clock.now(), trustedCas: [], caStatement: 0 } });
    site.presence.a = 'OVERDUE';
    const id = await site.member().start('UPDATE', { fingerprints: ['profile.new..'] });
    await site.end(id);
    site.fingerprint = formatFingerprint(frozen);
    delete site.presence.a;
    await site.clock.advance(20_000);
    expect((await site.end(id)).results).toEqual({ a: 'SKIPPED FROZEN' });
    expect(site.records.get('a')?.missedUpdate).toBeUndefined();
  });
});

test('a returning node is caught up after the stored records have been out of date for long', async () => {
  const site = new RolloutSite('a');
  const checkIn = () =>
    site.change('a', { checkIn: { at: site.clock.now(), trustedCas: [], caStatement: 0 } });
  site.catchUpMs = 86_400_000;
  site.fingerprint = 'profile.new..';
  checkIn();
  site.presence.a = 'OVERDUE';
  const id = await site.member().start('UPDATE', { fingerprints: [site.fingerprint] });
  await site.end(id);
  delete site.presence.a;
  site.recordsRefusal = refusal('NOT_READY');
  await site.clock.advance(900_000);
  site.recordsRefusal = undefined;
  checkIn();
  await site.clock.advance(60_000);
  expect((await site.end(id)).results).toEqual({ a: 'SUCCEEDED' });
});

test.each([{ state: 'FAILED', reason: 'ACTIVATION_FAILED' }, 'NEVER'] as const)(
  'notes the failure of an update that ends as %j',
  async (end) => {
    const site = new RolloutSite('ab');
    site.ends.b = end;
    await site.end(await site.member().start('UPDATE'));
    expect(site.notedFailures).toEqual([['b', site.records.get('b')?.update?.runId]]);
  },
);
