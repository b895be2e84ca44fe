import { describe, expect, it } from 'vitest';
import type { RunId } from '../../../../shared/model/identity.js';
import type { Credential } from '../../../../shared/model/installation.js';
import { nodeRecord } from '../../../../test/support/node-records.js';
import { updated } from '../../history/records/apply-update-event.js';
import type { NodeRecord, RecordedRun, RecordedUpdate } from '../../model/node-record.js';
import { problemReasons, problemsOf } from './node-problems.js';

const now = Date.UTC(2040, 0, 1);
const hour = 3_600_000;
const hours = (count: number) => now + count * hour;

function runIdAt(ms: number): RunId {
  const hex = ms.toString(16).padStart(12, '0');
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7000-8000-000000000000` as RunId;
}

function attempt(state: RecordedUpdate['state'], since: number, reason = ''): RecordedUpdate {
  const request = { by: '', force: false, revision: '', deadline: since };
  return { ...request, runId: runIdAt(since), state, since, reason, message: 'hook output' };
}

function problems(over: Partial<NodeRecord>, isEnrolled = true) {
  const confirmed = { at: hours(-100), runId: runIdAt(hours(-100)) };
  return problemsOf(nodeRecord('n1', { state: 'CONFIRMED', confirmed, ...over }), isEnrolled, now);
}

const reasons = (over: Partial<NodeRecord>) => problems(over).map(({ reason }) => reason);

describe('credentials', () => {
  it.each([120_000, 365 * 24 * hour])('are expiring after five sixths of a lifetime of %i ms', (lifetime) => {
    const after = (share: number) => {
      const at = now - lifetime * share;
      return reasons({ confirmed: { at, runId: runIdAt(at) }, credentialExpiresAt: at + lifetime });
    };
    expect([0.83, 0.84, 1].map(after)).toEqual([[], ['CREDENTIALS_EXPIRING'], ['CREDENTIALS_EXPIRED']]);
  });

  it('start a new lifetime at each confirmed update or renewal, also after the next attempt has begun', () => {
    const credentialExpiresAt = hours(1);
    const done = attempt('CONFIRMED', hours(-2));
    const pending = attempt('PENDING', now);
    const run = { outcome: 'PROVISIONED', configurationDigest: 'ab', endedAt: hours(-1) } as RecordedRun;
    const changes = [
      { update: done },
      { renewal: done },
      { renewal: pending, updatedBy: done.runId },
      { run },
    ];
    for (const over of changes) expect(reasons({ credentialExpiresAt, ...over })).toEqual([]);
    for (const over of [{ renewal: pending }, { update: attempt('UNCHANGED', now) }])
      expect(reasons({ credentialExpiresAt, ...over })).toEqual(['CREDENTIALS_EXPIRING']);
  });

  it('are overdue only on an enrolled node that checks in, and need a reprovision on one that cannot', () => {
    const over = { credentialExpiresAt: hours(1), checkIn: { at: now, trustedCas: [], caStatement: 0 } };
    expect(problems(over)[0]?.summary).toContain('overdue');
    expect(problems({ ...over, checkIn: undefined })).toMatchObject([
      {
        summary: 'has credentials that expire in 1h',
        advice: expect.stringMatching(/renews when it starts.*reprovision n1/),
      },
    ]);
    expect(problems(over, false)).toMatchObject([
      { summary: 'has credentials that expire in 1h', advice: 'Run slipway reprovision n1' },
    ]);
  });
});

it.each([
  ['HELPER_EXIT', 'still has its old files', 'Fix the helper'],
  ['ACTIVATION_FAILED', 'rolled back and has its old files', 'hooks'],
  ['ROLLBACK_FAILED', 'may not have its old files', 'workload'],
  ['CONFIRMATION_MISSED', 'the old or the new files', "node's log"],
])('explains an update that failed with %s', (reason, files, advice) => {
  expect(problems({ update: attempt('FAILED', now, reason) })).toEqual([
    {
      reason: 'UPDATE_FAILED',
      summary: expect.stringContaining(files),
      message: 'hook output',
      advice: expect.stringMatching(`${advice}.*slipway update n1$`),
    },
  ]);
});

it('advises a longer wait for a call-home node that an update did not reach', () => {
  const over = { address: '10.0.0.1:0', update: attempt('FAILED', now, 'UNREACHABLE') };
  expect(problems(over)[0]?.advice).toContain('--wait');
});

it('drops a failed renewal after a later update, but not a failed update after a later renewal', () => {
  const failed = attempt('FAILED', hours(-2), 'UNREACHABLE');
  expect(reasons({ renewal: failed, update: attempt('CONFIRMED', hours(-1)) })).toEqual([]);
  expect(reasons({ renewal: failed, update: attempt('CONFIRMED', hours(-3)) })).toEqual(['UPDATE_FAILED']);
  expect(reasons({ update: failed, renewal: attempt('CONFIRMED', hours(-1)) })).toEqual(['UPDATE_FAILED']);
});

it('lists the problems by urgency, and only for a confirmed node', () => {
  const checkIn = { at: hours(-3), trustedCas: [], caStatement: 0 };
  const over = { credentialExpiresAt: hours(-1), renewal: attempt('SENT', now), checkIn };
  expect(reasons(over)).toEqual(['CREDENTIALS_EXPIRED', 'UPDATE_UNCONFIRMED', 'NOT_CHECKING_IN']);
  expect(reasons({ ...over, state: 'SHUT_DOWN' })).toEqual([]);
  expect(reasons({ checkIn: { ...checkIn, at: hours(-1) } })).toEqual([]);
});

it.each<[Partial<NodeRecord>, string[]]>([
  [{ credentialExpiresAt: hours(100), checkIn: { at: now, trustedCas: [], caStatement: 0 } }, []],
  [{ credentialExpiresAt: hours(1) }, ['CREDENTIALS_EXPIRING']],
  [{ credentialExpiresAt: now, state: 'SHUT_DOWN' }, []],
  [{ checkIn: { at: hours(-3), trustedCas: [], caStatement: 0 } }, ['NOT_CHECKING_IN']],
  [{ update: attempt('FAILED', now, 'CANCELLED'), renewal: attempt('SENT', now) }, []],
  [{ update: attempt('FAILED', now, 'UNREACHABLE'), renewal: attempt('FAILED', now) }, ['UPDATE_FAILED']],
  [{ update: attempt('CONFIRMED', now), renewal: attempt('FAILED', hours(-1)) }, []],
  [
    { renewal: attempt('FAILED', now, 'ROLLBACK_FAILED'), credentialExpiresAt: now },
    ['ROLLBACK_FAILED', 'CREDENTIALS_EXPIRED'],
  ],
])('counts a node with %j under %j', (over, expected) => {
  const confirmed = { at: hours(-100), runId: runIdAt(hours(-100)) };
  expect(problemReasons(nodeRecord('n1', { state: 'CONFIRMED', confirmed, ...over }), now)).toEqual(expected);
});

it('keeps a failed rollback through attempts that activate nothing, until one is confirmed', () => {
  let record = nodeRecord('n1', { state: 'CONFIRMED', update: attempt('SENT', hours(-2)) });
  const after = (type: string, since: number, details: object) => {
    const event = { type, runId: runIdAt(since), renewal: false, by: '', message: '', ...details };
    record = { ...record, ...updated(record, event as unknown as Parameters<typeof updated>[1], since) };
    return [problemReasons(record, now), problemsOf(record, true, now).map(({ reason }) => reason)];
  };
  const stillFailed = [['ROLLBACK_FAILED'], ['ROLLBACK_FAILED']];
  expect(after('UPDATE_FAILED', hours(-2), { reason: 'ROLLBACK_FAILED' })).toEqual([
    ['ROLLBACK_FAILED'],
    ['UPDATE_FAILED'],
  ]);
  expect(after('UPDATE_STARTED', hours(-1), {})).toEqual(stillFailed);
  expect(after('UPDATE_FINISHED', hours(-1), { state: 'UNCHANGED', reason: '' })).toEqual(stillFailed);
  after('UPDATE_STARTED', now, {});
  expect(after('UPDATE_CONFIRMED', now, {})).toEqual([[], []]);
});

describe('a reported installation', () => {
  const runId = runIdAt(hours(-100));
  const tls = {
    kind: 'TLS_CERTIFICATE',
    state: 'INTACT',
    issuedAt: hours(-20),
    expiresAt: hours(10),
  } as const;
  const having = (...credentials: Credential[]): Partial<NodeRecord> => ({
    installation: {
      runId,
      configurationId: runId,
      source: 'FILES',
      credentials,
      modifiedPaths: [],
      modifiedCount: 1,
    },
  });

  it('rates each credential by its own dates', () => {
    const token = { ...tls, kind: 'SERVER_TOKEN', issuedAt: now, expiresAt: hours(1) } as const;
    expect(reasons({ ...having(token, tls), credentialExpiresAt: hours(1) })).toEqual([]);
    expect(problems(having(token, { ...tls, issuedAt: hours(-90) }))[0]?.summary).toContain('expire in 10h');
  });

  it("lists a credential's failed renewal once, also after another credential was renewed", () => {
    const failed = attempt('FAILED', hours(-1), 'ACTIVATION_FAILED');
    const renewalFailures = [{ ...failed, kind: tls.kind, attempts: 1 }];
    for (const renewal of [failed, attempt('CONFIRMED', now)])
      expect(problems({ ...having(tls), renewalFailures, renewal })).toMatchObject([
        { reason: 'UPDATE_FAILED', summary: expect.stringContaining('TLS'), message: 'hook output' },
      ]);
    expect(reasons({ ...having({ ...tls, issuedAt: now }), renewalFailures })).toEqual([]);
  });

  it('counts an unusable credential and a clone as problems', () => {
    const conflict = { at: now, address: 'a:1', newcomerAddress: 'b:1' };
    const record = nodeRecord('n1', {
      ...having({ ...tls, state: 'MISSING' }),
      state: 'CONFIRMED',
      updatedBy: runId,
      conflict,
    });
    const expected = ['CREDENTIALS_UNUSABLE', 'CLONE_RUNNING'];
    expect([reasons(record), problemReasons(record, now)]).toEqual([expected, expected]);
  });
});

it.each(['CANCELLED', 'SITE_UNAVAILABLE', 'PROFILES_CHANGED'])(
  'finds no problem in an update that ended as %s',
  (reason) => {
    const update = attempt('FAILED', now, reason);
    expect(reasons({ update })).toEqual([]);
    expect(problemReasons(nodeRecord('n1', { state: 'CONFIRMED', update }), now)).toEqual([]);
  },
);

it.each([
  [false, []],
  [true, ['UPDATE_FAILED']],
])('counts the failed update of a current node only if it was forced (%s)', (force, expected) => {
  const update = { ...attempt('FAILED', now, 'ACTIVATION_FAILED'), force };
  const assessment = { condition: 'CURRENT', message: '' } as const;
  expect(
    problemReasons(nodeRecord('n1', { state: 'CONFIRMED', profile: 'web', assessment, update }), now),
  ).toEqual(expected);
});

it.each<[NodeRecord['assessment'], string[]]>([
  [undefined, []],
  [{ condition: 'OUTDATED', message: '' }, ['OUTDATED']],
  [{ condition: 'UNKNOWN', message: '', isProfileLost: true }, ['PROFILE_LOST']],
  [
    { condition: 'UNKNOWN', message: 'the node matches no profile, and helper_dry_run is off' },
    ['CONDITION_UNKNOWN'],
  ],
])('counts the assessment %j as %j', (assessment, expected) => {
  const runId = runIdAt(now);
  const installation = {
    runId,
    configurationId: runId,
    source: 'FILES',
    credentials: [],
    modifiedPaths: [],
    modifiedCount: 0,
  } as const;
  const checkIn = { at: now, trustedCas: [], caStatement: 0 };
  const record = nodeRecord('n1', {
    state: 'CONFIRMED',
    updatedBy: runId,
    installation,
    checkIn,
    assessment,
  });
  expect(problemReasons(record, now)).toEqual(expected);
});
