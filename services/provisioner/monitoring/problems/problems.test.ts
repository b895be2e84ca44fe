import { expect, test } from 'vitest';
import { findProblems, type ProblemSources, readinessOf } from './problems.js';

const healthy = {
  credentials: [],
  nodes: { EXPIRING: 0, EXPIRED: 0 },
  sightings: { statuses: [] },
  eventLog: { status: {} },
  records: {},
  breaker: { status: {} },
};
const problemsOf = (changes: object) =>
  findProblems({ ...healthy, ...changes } as unknown as ProblemSources, Date.now());
const membership = (state: string) => ({ self: { name: 'a' }, view: { members: [{ name: 'b', state }] } });
const webhookStatus = { name: 'chat', lagMs: 600_000, cursor: { failures: 3, lastError: 'private reply' } };

test('a healthy site has no problem', () => {
  expect(problemsOf({ membership: membership('ACTIVE') })).toEqual([]);
});

test.each([
  ['NODE_CREDENTIALS', 'WARNING', { nodes: { EXPIRING: 2, EXPIRED: 0 } }],
  ['NODE_CREDENTIALS', 'CRITICAL', { nodes: { EXPIRING: 0, EXPIRED: 1 } }],
  ['SIGNER_UNAVAILABLE', 'CRITICAL', { credentials: [{ name: 'certificates.vault', problem: 'sealed' }] }],
  [
    'CREDENTIAL_EXPIRY',
    'CRITICAL',
    { credentials: [{ name: 'certificates.ca_cert', expiresAt: 1, problem: 'expired' }] },
  ],
  ['STORE_UNWRITABLE', 'CRITICAL', { records: { writeError: 'full' }, storeProbe: { error: 'full' } }],
  ['PROFILES_INVALID', 'WARNING', { profiles: { status: { problem: 'private reply' } } }],
  [
    'SECRET_MISSING',
    'WARNING',
    { profiles: { status: {}, secretProblems: [{ name: 'db', message: 'db is empty' }] } },
  ],
  ['ENROLMENT_CLOSED', 'CRITICAL', { isEnrolmentClosed: true }],
  ['ROLLOUT_UNRESOLVED', 'WARNING', { rollouts: [{ id: 'r1', needsFollowUp: true }, { id: 'r2' }] }],
  ['MEMBER_DOWN', 'WARNING', { membership: membership('DOWN') }],
  [
    'MEMBERS_DIFFER',
    'WARNING',
    { membership: membership('ACTIVE'), peerSettings: { differences: () => ['tls.ca'] } },
  ],
  [
    'WEBHOOK_FAILING',
    'WARNING',
    { webhooks: { all: [{ isDelivering: true, status: () => webhookStatus }] } },
  ],
])('lists %s once as %s, and stays ready', (kind, severity, changes) => {
  const problems = problemsOf(changes);
  expect(problems).toMatchObject([{ kind, severity }]);
  expect(readinessOf(problems)).toEqual({ ready: true, warning: problems[0]?.message });
  expect(problems[0]?.message).not.toContain('private reply');
});

test('an expired node does not hide overdue renewals', () => {
  expect(problemsOf({ nodes: { EXPIRING: 20, EXPIRED: 1 } })).toMatchObject([
    { subject: 'expired credentials', affected: 1 },
    { subject: 'overdue renewals', affected: 20 },
  ]);
});

test('an expired CA does not hide the error in its new file', () => {
  const ca = {
    name: 'certificates.ca_cert',
    expiresAt: 1,
    problem: 'expired; no key',
    reloadError: 'no key',
  };
  expect(problemsOf({ credentials: [ca] }).map(({ kind }) => kind)).toEqual([
    'CREDENTIAL_EXPIRY',
    'FILE_INVALID',
  ]);
});
