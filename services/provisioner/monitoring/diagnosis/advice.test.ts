import { describe, expect, it } from 'vitest';
import { renderAdvice } from '../../../../shared/model/advice.ts';
import { causes, deferrals, helperFailures, recordFailures } from '../../../../shared/model/causes.ts';
import { quietSite } from '../../../../test/support/diagnosis.ts';
import { run } from '../../../../test/support/harnesses/waits-harness.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { circumstancesOf } from './circumstances.ts';
import { diagnose } from './diagnose.ts';
import { rules } from './rules.ts';
import type { SiteState } from './subject.ts';

const now = Date.UTC(2030, 0, 1);
const plain = { hasProfiles: true, hasHelper: false, isCluster: false, isPublishing: false };
const mixed = { ...plain, hasHelper: true, isPublishing: true };

function findings(over: Partial<NodeRecord>, site: Partial<SiteState> = {}) {
  const record = nodeRecord('n1', { address: '192.0.2.1:0', ...over });
  return diagnose(record, { ...quietSite, traits: plain, ...site }, now).findings;
}
const first = (...args: Parameters<typeof findings>) => findings(...args)[0] ?? expect.fail('no finding');
const failed = (reason: string) => ({ state: 'FAILED', reason, message: 'some detail' }) as const;
const deferred = (cause: string, lastStep: 'HELPER' | 'ENROL' = 'HELPER') =>
  ({ state: 'DEFERRED', run: run({ outcome: 'DEFERRED', reason: '', cause, lastStep }) }) as const;

it.each(Object.keys(recordFailures))('explains %s in words', (reason) => {
  const finding = first(failed(reason));
  expect(finding).toMatchObject({ reason, details: 'some detail' });
  expect(finding.cause).not.toMatch(/[A-Z]_[A-Z]|SOURCE/);
  expect(finding.advice).toMatch(/^[A-Z].{20,}[^.]$/);
});

it.each(Object.entries(deferrals))('explains a deferral for %s', (cause, { deferredBy, remedy }) => {
  const finding = first(deferred(cause, deferredBy === 'ENROLMENT' ? 'ENROL' : 'HELPER'), {
    applicants: new Map([['n1', { reason: cause }]]),
  });
  expect(finding.advice).toContain(renderAdvice(remedy, { ...plain, identity: 'n1' }));
});

describe('on a single site with files and no helper', () => {
  const ofHelper = [...Object.keys(helperFailures), 'HELPER_DEFERRED', 'HELPER_NOT_CALLED', 'NO_REVISION'];
  const all = [
    ...Object.entries(causes).map(([code, { remedy }]) => [code, remedy] as const),
    ...Object.entries(rules).map(([code, { advice }]) => [code, advice] as const),
  ].filter(([code]) => !ofHelper.includes(code));

  it.each(['CONFIRMED', 'FAILED'] as const)(
    'advises a %s node that calls home only what applies',
    (state) => {
      const known = circumstancesOf(plain, nodeRecord('n1', { state, address: '192.0.2.1:0' }));
      for (const [code, advice] of all) {
        expect(renderAdvice(advice, known), code).not.toBe('');
        expect(renderAdvice(advice, known), code).not.toMatch(/helper|cluster|member|slipway apply|its port/);
      }
    },
  );
});

it('mentions the port of a dialled node, and the members of a cluster', () => {
  expect(first({ ...failed('UNREACHABLE'), address: '192.0.2.1:7000' }).advice).toContain('its port');
  expect(first(failed('SECRET_MISSING'), { traits: { ...plain, isCluster: true } }).advice).toContain(
    'Every member',
  );
});

it.each([
  ['PROFILE_REFUSED', /make its profile accept it\. Publish any edit with "slipway apply"/, /helper/],
  ['HELPER_REFUSED', /make the helper accept it/, /profile|apply/],
])('names the source of %s on a site that has both', (cause, wanted, unwanted) => {
  const finding = first({ state: 'REFUSED', reason: 'NODE_REFUSED', cause }, { traits: mixed });
  expect(finding.advice).toMatch(wanted);
  expect(finding.cause + finding.advice).not.toMatch(unwanted);
});

it('ignores the cause of an earlier failure', () => {
  expect(first({ ...failed('RUN_TIMEOUT'), cause: 'CUT_OFF' }).cause).toContain('timed out');
});

it('first advises a profile for a node that matches none', () => {
  expect(renderAdvice(causes.HELPER_NOT_CALLED.remedy, mixed)).toMatch(/^Add a profile/);
});

it.each([
  [{ isPaused: true }, /^The site is paused/],
  [{ isHelperFailing: true }, /^The helper fails for every node/],
])('gives a queued node the obstacle %j', (site, advice) => {
  expect(first({ state: 'WAITING' }, site).advice).toMatch(advice);
});

it('says that a machine needs approval only while it is listed as pending', () => {
  const waiting = deferred('APPROVAL_REQUIRED', 'ENROL');
  const listed = (reason: string) => ({ applicants: new Map([['n1', { reason, nodeKey: 'SHA256:abc' }]]) });
  expect(first(waiting, listed('APPROVAL_REQUIRED')).advice).toContain('approve n1 SHA256:abc"');
  expect(first(waiting, listed('TOKEN_REVOKED')).cause).toContain('revoked');
  expect(first(waiting)).toMatchObject({ cause: 'is not enrolled yet', details: '' });
});

it('explains expired credentials by the refusal that stopped their renewal', () => {
  const assessment = { condition: 'UNKNOWN', message: '', reason: 'NODE_REFUSED' } as const;
  const [expired, refused] = findings({ state: 'CONFIRMED', credentialExpiresAt: now - 1, assessment });
  expect(expired).toMatchObject({ code: 'CREDENTIALS_EXPIRED', advice: refused?.advice });
  expect(expired?.details).toContain('its profile refuses it');
});

it.each<[Partial<NodeRecord>, RegExp]>([
  [
    { conflict: { at: now, address: '192.0.2.1:1', newcomerAddress: '192.0.2.2:1' } },
    /192.0.2.1:1 and 192.0.2.2:1/,
  ],
  [{ loop: { times: 3, withinMs: 1 } }, /provisioning mode 3 times/],
  [{ run: run({ outcome: 'SUPERSEDED', message: 'a higher fence' }) }, /a higher fence.*second provisioner/],
  [{ state: 'SHUT_DOWN', message: 'scrapped' }, /shut down.*scrapped.*start its agent/],
])('explains what else keeps a new node from being configured: %#', (over, text) => {
  const { cause, details, advice } = first({ state: 'WAITING', ...over });
  expect([cause, details, advice].join(' ')).toMatch(text);
});

it('says that a refused machine no longer responds, and advises no edit for that', () => {
  const run = { outcome: 'FAILED', reason: 'RPC_FAILED', message: 'connection reset' } as NodeRecord['run'];
  const finding = first({ state: 'REFUSED', reason: 'NODE_REFUSED', message: 'not ours', run });
  expect(finding).toMatchObject({ code: 'PROVISIONING_REFUSED', details: 'connection reset' });
  expect(finding?.advice).toMatch(/^(?!.*profile).*slipway identity forget/);
});

it.each([
  ['web', /its profile defers it/, /remove defer/],
  ['', /no profile matches it/, /^Add a profile/],
])('explains why a configured node with the profile %j is deferred', (profile, cause, advice) => {
  const assessment = { condition: 'UNKNOWN', reason: 'DEFERRED', isBlocked: true, inputs: { profile } };
  const record = {
    state: 'CONFIRMED',
    confirmed: { runId: 'r', at: now },
    checkIn: { at: now },
    installation: { runId: 'r', credentials: [] },
    assessment,
  } as unknown as NodeRecord;
  expect(first(record)).toMatchObject({
    code: 'UPDATE_BLOCKED',
    reason: 'DEFERRED',
    cause: expect.stringMatching(cause),
    advice: expect.stringMatching(advice),
  });
});

it('points a machine that was approved during a pause to the pause', () => {
  expect(first(deferred('APPROVAL_REQUIRED', 'ENROL'), { isPaused: true })).toMatchObject({
    origin: 'PAUSED',
    advice: expect.stringContaining('slipway resume'),
  });
});
