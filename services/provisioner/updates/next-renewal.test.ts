import { expect, test } from 'vitest';
import { type Identity, newRunId } from '../../../shared/model/identity.js';
import type { Credential, CredentialKind } from '../../../shared/model/installation.js';
import { nodeRecord } from '../../../test/support/node-records.js';
import { applyEvent } from '../history/records/apply-event.js';
import type { NodeRecord } from '../model/node-record.js';
import { nextRenewal } from './next-renewal.js';
import { RenewalPacer } from './renewal-pacer.js';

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

function failed(
  record: NodeRecord,
  credentials: CredentialKind[],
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
    const renewal = nextRenewal(recordWith(state), { renewalDue: isRequested }, hour(hours));
    expect(renewal && [renewal.cause, renewal.timing, ...renewal.credentials]).toEqual(expected);
  },
);

test('repairs credentials that are not valid yet by both clocks', () => {
  expect(nextRenewal(recordWith(), { renewalDue: false, outsideValidity: true }, hour(-1))?.timing).toBe(
    'REPAIR',
  );
  expect(nextRenewal(recordWith(), { renewalDue: false, outsideValidity: true }, hour(1))).toBeUndefined();
});

test.each([
  ['DUE', hour(60)],
  ['REQUESTED', hour(1)],
])('tries each credential alone after a %s renewal fails, and then backs off', (cause, at) => {
  let record = failed(recordWith(), [tls, ssh], at, undefined, cause);
  for (const kind of [tls, ssh]) {
    expect(nextRenewal(record, { renewalDue: false }, at)).toMatchObject({
      credentials: [kind],
      cause,
      timing: 'RETRY',
    });
    record = failed(record, [kind], at, undefined, cause);
  }
  expect(nextRenewal(record, { renewalDue: true }, at + hourMs - 1)).toBeUndefined();
  expect(nextRenewal(record, { renewalDue: true }, at + hourMs)).toMatchObject({ credentials: [tls] });
});

test.each([
  ['ACTIVATION_FAILED', 'REGULAR'],
  ['SIGNING_FAILED', 'UNREQUESTED'],
])('after %s of another credential, an overdue one is %s', (reason, timing) => {
  const record = failed(recordWith(), [tls], hour(75), reason);
  expect(nextRenewal(record, { renewalDue: false }, hour(75))).toMatchObject({ credentials: [ssh], timing });
});

test('keeps the credentials together if the node was unreachable', () => {
  const record = failed(recordWith(), [tls, ssh], hour(60), 'UNREACHABLE');
  expect(nextRenewal(record, { renewalDue: true }, hour(60))).toBeUndefined();
  expect(nextRenewal(record, { renewalDue: true }, hour(61))).toMatchObject({ credentials: [tls, ssh] });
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
    nextRenewal(record, { renewalDue: true }, hour(hours), {}, ({ kind }) => kind === tls)?.credentials;
  const record = recordWith();
  expect(renewed(record, 60)).toEqual([ssh]);
  expect(renewed(recordWith('MISSING'), 60)).toEqual([tls, ssh]);
  Object.assign(record.installation?.credentials[1] ?? {}, { issuedAt: hour(60), expiresAt: hour(160) });
  expect([renewed(record, 61), renewed(record, 99)]).toEqual([undefined, undefined]);
});

test('renews for an approved CA at a limited rate, and backs off after a failure', () => {
  const next = (record: NodeRecord, now: number, since = hour(1)) =>
    nextRenewal(record, { renewalDue: false }, now, { [tls]: { authority: 'new', since } });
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
