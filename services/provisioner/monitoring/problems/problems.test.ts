import { expect, test } from 'vitest';
import { findProblems, type ProblemSources, readinessOf } from './problems.ts';
import { type SizeSources, sizeLimits } from './size-limits.ts';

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
  ['STORE_UNWRITABLE', 'CRITICAL', { records: { storeError: 'full' }, storeProbe: { error: 'full' } }],
  ['STORE_DAMAGED', 'WARNING', { damage: { list: () => [{ file: 'nodes.journal', message: 'rebuilt' }] } }],
  ['PROFILES_INVALID', 'WARNING', { profiles: { status: { problem: 'private reply' } } }],
  [
    'SECRET_MISSING',
    'WARNING',
    { profiles: { status: {}, secretProblems: [{ name: 'db', message: 'db is empty' }] } },
  ],
  ['ENROLMENT_CLOSED', 'CRITICAL', { enrolmentClosure: 'RESTORED' }],
  ['ENROLMENT_CLOSED', 'CRITICAL', { enrolmentClosure: 'LOST' }],
  ['ENROLMENT_CLOSED', 'WARNING', { enrolmentClosure: 'NEW' }],
  ['SECRETS_KEY', 'CRITICAL', { secretsKey: { message: 'no key', advice: 'Put it back' } }],
  ['BACKUP_OVERDUE', 'WARNING', { backups: { whyOverdue: 'no backup' } }],
  ['ROLLOUT_UNRESOLVED', 'WARNING', { rollouts: [{ id: 'r1', needsFollowUp: true }, { id: 'r2' }] }],
  ['MEMBER_DOWN', 'WARNING', { membership: membership('DOWN') }],
  [
    'MEMBERS_DIFFER',
    'WARNING',
    {
      membership: membership('ACTIVE'),
      peerSettings: { differences: () => ['tls.ca'] },
    },
  ],
  [
    'JOIN_RULES_DIFFER',
    'CRITICAL',
    {
      membership: membership('ACTIVE'),
      peerSettings: { differences: () => ['join.web'] },
    },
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

const roomy: SizeSources = {
  member: undefined,
  share: 1,
  maxCount: 1_000,
  records: 799,
  bindings: 0,
  profiles: [],
  discoveries: [],
  issuedTokens: { used: 0, limit: 10 },
  revokedTokens: 0,
};

test.each<[Partial<SizeSources>, string[]]>([
  [{}, []],
  [{ member: 'standby', share: 0 }, []],
  [{ operators: { used: 8, limit: 10 } }, ['WARNING operator certificates']],
  [{ records: 800 }, ['WARNING records.max_count']],
  [{ bindings: 950 }, ['URGENT records.max_count']],
  [{ member: 'a', share: 0.5, records: 400 }, ['WARNING records.max_count']],
  [{ maxCount: 4_000_000, bindings: 1_600_000 }, ['WARNING bindings']],
  [{ profiles: [{ name: 'rows in a.csv', used: 9, limit: 10 }] }, ['WARNING rows in a.csv']],
  [{ discoveries: [{ address: 'd:1', nodes: 10, maxNodes: 10 }] }, ['URGENT max_nodes of d:1']],
  [
    { issuedTokens: { used: 8, limit: 10 }, revokedTokens: 8_000 },
    ['WARNING issued tokens', 'WARNING revoked tokens'],
  ],
])('with the sizes %j, warns of the limits %j', (changes, expected) => {
  const problems = problemsOf({ sizes: sizeLimits({ ...roomy, ...changes }) });
  expect(problems.map(({ severity, subject }) => `${severity} ${subject}`)).toEqual(expected);
});

test('the damage that has closed enrolment is critical until the site is opened, and is not called a failover', () => {
  const damage = { list: () => [], causeOfRestore: { file: 'events/data.mdb', message: 'was damaged' } };
  const problems = problemsOf({ damage, enrolmentClosure: 'RESTORED' });
  expect(problems).toMatchObject([
    { kind: 'STORE_DAMAGED', severity: 'CRITICAL', subject: 'events/data.mdb' },
    { kind: 'ENROLMENT_CLOSED', message: expect.stringContaining('damaged') },
  ]);
  expect(problemsOf({ damage })).toEqual([]);
});
