import { expect, test } from 'vitest';
import { type Identity, newRunId } from '../../../../shared/model/identity.ts';
import { type Credential, type CredentialId, credentialId } from '../../../../shared/model/installation.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { RenewalSite } from '../../model/renewal-cause.ts';
import { applyEvent } from '../../state/records/apply-event.ts';
import type { Situation } from './need.ts';
import { nextRenewal } from './next-renewal.ts';
import { RenewalPacer } from './renewal-pacer.ts';

const [tls, ssh] = ['TLS_CERTIFICATE', 'SSH_HOST_CERTIFICATE'] as const;
const hourMs = 3_600_000;
/** The credentials last from hour 0 to hour 100. */
const hour = (count: number) => Date.UTC(2030, 0, 1) + count * hourMs;

function recordWith(state: Credential['state'] = 'INTACT'): NodeRecord {
  const [runId, dates] = [newRunId(), { notBefore: hour(0), issuedAt: hour(0), expiresAt: hour(100) }];
  const credentials: Credential[] = [
    { kind: tls, state, ...dates },
    { kind: ssh, state: 'INTACT', ...dates },
  ];
  const rest = { runId, configurationId: runId, digest: 'digest', modifiedPaths: [], modifiedCount: 0 };
  return nodeRecord('n1', {
    state: 'CONFIRMED',
    installation: { source: 'FILES', credentials, ...rest },
  });
}

function renewalOf(
  record: NodeRecord,
  checkIn: Situation['checkIn'],
  now: number,
  changes: Partial<RenewalSite> = {},
) {
  const site = { approvedCas: {}, isEnrolmentClosed: false, endsWithCa: () => false, ...changes };
  return nextRenewal({ record, node: record.installation ?? expect.fail(), checkIn, site, now });
}

function failed(
  record: NodeRecord,
  credentials: readonly CredentialId[],
  at: number,
  reason = 'ACTIVATION_FAILED',
  cause = 'DUE',
) {
  const run = { identity: record.identity, runId: newRunId(), renewal: true };
  const request = { by: '', force: false, revision: '', deadline: at, credentials, cause };
  const started = applyEvent(record, { type: 'UPDATE_STARTED', ...run, ...request }, at);
  return applyEvent(started, { type: 'UPDATE_FAILED', ...run, reason, message: '' }, at) ?? expect.fail();
}

test.each([
  ['INTACT', 49, true, ['REQUESTED', 'REQUESTED', tls, ssh]],
  ['INTACT', 50, true, ['DUE', 'REGULAR', tls, ssh]],
  ['INTACT', 74, false, undefined],
  ['INTACT', 75, false, ['DUE', 'UNREQUESTED', tls, ssh]],
  ['INTACT', 200, false, ['EXPIRED', 'UNREQUESTED', tls, ssh]],
  ['INTACT', 200, true, ['EXPIRED', 'REGULAR', tls, ssh]],
  ['INTACT', -1, false, ['NOT_YET_VALID', 'UNREQUESTED', tls, ssh]],
  ['INTACT', -1, true, ['NOT_YET_VALID', 'REPAIR', tls, ssh]],
  ['EDITED', 1, false, undefined],
  ['MISSING', 1, true, ['MISSING', 'REPAIR', tls]],
  ['KEY_MISMATCH', 1, true, ['KEY_MISMATCH', 'REPAIR', tls]],
] as const)(
  'a certificate that is %s at hour %i, requested: %s, gives %j',
  (state, hours, isRequested, expected) => {
    const renewal = renewalOf(recordWith(state), { renewalDue: isRequested }, hour(hours));
    expect(renewal && [renewal.cause, renewal.timing, ...renewal.credentials]).toEqual(expected);
  },
);

test('repairs credentials that are not valid yet by both clocks', () => {
  expect(renewalOf(recordWith(), { renewalDue: false, outsideValidity: true }, hour(-1))?.timing).toBe(
    'REPAIR',
  );
  expect(renewalOf(recordWith(), { renewalDue: false, outsideValidity: true }, hour(1))).toBeUndefined();
});

test.each([
  ['DUE', hour(60)],
  ['REQUESTED', hour(1)],
])('tries each credential alone after a %s renewal fails, and then backs off', (cause, at) => {
  let record = failed(recordWith(), [tls, ssh], at, undefined, cause);
  for (const kind of [tls, ssh]) {
    expect(renewalOf(record, { renewalDue: false }, at)).toMatchObject({
      credentials: [kind],
      cause,
      timing: 'RETRY',
    });
    record = failed(record, [kind], at, undefined, cause);
  }
  expect(renewalOf(record, { renewalDue: true }, at + hourMs - 1)).toBeUndefined();
  expect(renewalOf(record, { renewalDue: true }, at + hourMs)).toMatchObject({ credentials: [tls, ssh] });
});

test.each([
  ['ACTIVATION_FAILED', 'REGULAR'],
  ['SIGNING_FAILED', 'UNREQUESTED'],
])('after %s of another credential, an overdue one is %s', (reason, timing) => {
  const record = failed(recordWith(), [tls], hour(75), reason);
  expect(renewalOf(record, { renewalDue: false }, hour(75))).toMatchObject({ credentials: [ssh], timing });
});

test('keeps the credentials together if the node was unreachable', () => {
  const record = failed(recordWith(), [tls, ssh], hour(60), 'UNREACHABLE');
  expect(renewalOf(record, { renewalDue: true }, hour(60))).toBeUndefined();
  expect(renewalOf(record, { renewalDue: true }, hour(61))).toMatchObject({ credentials: [tls, ssh] });
});

test('limits early renewals for each node and for the fleet, without delaying regular ones', () => {
  const pacer = new RenewalPacer();
  const admitted = (names: string[], now: number, timing: 'REPAIR' | 'REGULAR' = 'REPAIR') =>
    names.filter((name) =>
      pacer.admit(
        name as Identity,
        { credentials: [tls], cause: 'EXPIRED', timing, remainingMs: -1 },
        100,
        now,
      ),
    ).length;
  const [one, all] = [Array(20).fill('one'), Array.from({ length: 100 }, (_, index) => `n${index}`)];
  expect([admitted(one, 0), admitted(all, 0), admitted(all, 60_000), admitted(one, hourMs)]).toEqual([
    3, 7, 1, 1,
  ]);
  expect(admitted(all, hourMs, 'REGULAR')).toBe(100);
});

test('renews a certificate that ends with its CA only if it is unusable', () => {
  const renewed = (record: NodeRecord, hours: number) =>
    renewalOf(record, { renewalDue: true }, hour(hours), { endsWithCa: ({ kind }) => kind === tls })
      ?.credentials;
  const record = recordWith();
  expect(renewed(record, 60)).toEqual([ssh]);
  expect(renewed(recordWith('MISSING'), 60)).toEqual([tls, ssh]);
  Object.assign(record.installation?.credentials[1] ?? {}, { issuedAt: hour(60), expiresAt: hour(160) });
  expect([renewed(record, 61), renewed(record, 99)]).toEqual([undefined, undefined]);
});

test('renews for an approved CA at a limited rate, and backs off after a failure', () => {
  const next = (record: NodeRecord, now: number, since = hour(1)) =>
    renewalOf(record, { renewalDue: false }, now, { approvedCas: { [tls]: { authority: 'new', since } } });
  const renewal = next(recordWith(), hour(2)) ?? expect.fail();
  expect(renewal).toMatchObject({ cause: 'CA_ROTATED', timing: 'ROTATION', credentials: [tls] });
  expect(next(recordWith('EDITED'), hour(2))).toEqual(renewal);
  expect(next(recordWith('EDITED'), hour(2), hour(-1))).toBeUndefined();

  const pacer = new RenewalPacer();
  const admitted = Array.from({ length: 100 }, (_, n) => pacer.admit(`n${n}` as Identity, renewal, 100, 0));
  expect(admitted.filter(Boolean)).toHaveLength(20);

  const record = failed(recordWith(), [tls], hour(2), 'ACTIVATION_FAILED', 'CA_ROTATED');
  expect(next(record, hour(2) + 30_000)).toBeUndefined();
  expect(next(record, hour(2) + 60_000)).toMatchObject({ cause: 'CA_ROTATED', timing: 'RETRY' });
});

/** Returns the reason for which the node fails a renewal of the certificates with these one-letter names. */
type Hook = (names: string, record: NodeRecord, minute: number) => string | undefined;

/** Plays a day in which certificates are lost at the given minutes. Returns each attempt, and the minute of each repair. */
function playLosses(losses: Record<string, number>, hook: Hook) {
  const attempts: string[] = [];
  const repaired: Record<string, number> = {};
  let record = recordWith();
  for (let minute = 0; minute < 24 * 60; minute += 0.25) {
    const credentials = Object.entries(losses)
      .filter(([name, lostAt]) => lostAt <= minute && !(name in repaired))
      .map(([name]): Credential => ({ kind: tls, name, state: 'MISSING' }));
    record = { ...record, installation: { ...(record.installation ?? expect.fail()), credentials } };
    const ids = renewalOf(record, { renewalDue: true }, hour(minute / 60))?.credentials;
    if (ids === undefined) continue;
    const names = ids
      .map((id) => id.at(-1))
      .sort()
      .join('');
    attempts.push(names);
    const renewalFailures = record.renewalFailures?.filter((each) => ids.includes(credentialId(each)));
    const reason = hook(names, { ...record, renewalFailures }, minute);
    if (reason === undefined) for (const name of names) repaired[name] = minute;
    else record = failed(record, ids, hour(minute / 60), reason, 'MISSING');
  }
  return { attempts, repaired };
}

/** The certificates of `service` need each other, x and y always fail, and everything fails before `fixedAt`. */
function hookOf(service: string, fixedAt = 0): Hook {
  return (names, _, minute) => {
    const sent = [...service].filter((name) => names.includes(name));
    const isPartial = sent.length > 0 && sent.length < service.length;
    return isPartial || minute < fixedAt || /[xy]/.test(names) ? 'ACTIVATION_FAILED' : undefined;
  };
}

test('alternates between together and separately, with one round an hour in the end', () => {
  const { attempts } = playLosses({ a: 0, b: 0, c: 0 }, () => 'ACTIVATION_FAILED');
  expect(attempts.slice(0, 14).join(' ')).toBe('abc a b c abc ab a b c abc ac a b c');
  expect(attempts.length).toBeLessThan(5 * 29);
});

test.each([
  ['ab', { a: 0, b: 0 }, 0.1, 2],
  ['ab', { a: 0, b: 300 }, 0, 302],
  ['abcde', { a: 0, b: 0, c: 0, d: 0, e: 0 }, 300, 362],
  ['a', { x: 0, a: 0 }, 0, 1],
  ['a', { x: 0, a: 300 }, 0, 300],
  ['ab', { x: 0, a: 0, b: 0 }, 0, 20],
  ['ab', { x: 0, a: 300, b: 300 }, 300.1, 303],
  ['ab', { a: 0, x: 100, b: 200 }, 0, 220],
  ['abc', { a: 0, x: 0, b: 0, c: 0 }, 0, 20],
  ['ab', { x: 0, y: 0, a: 0, b: 0 }, 0, 480],
])(
  'repairs the service %s after the losses %j and a fault until minute %d, by minute %d',
  (service, losses, fixedAt, by) => {
    const { repaired } = playLosses(losses, hookOf(service, fixedAt));
    expect(Object.keys(repaired).join('')).toBe(service);
    expect(repaired.a).toBeLessThanOrEqual(by);
  },
);

test('tries an early credential alone again after it has failed together with a missing one', () => {
  let record = failed(recordWith('MISSING'), [ssh], hour(1), undefined, 'REQUESTED');
  record = failed(record, [tls, ssh], hour(3), undefined, 'MISSING');
  record = failed(record, [tls], hour(3), undefined, 'MISSING');
  expect(renewalOf(record, { renewalDue: false }, hour(3))?.credentials).toEqual([ssh]);
});
