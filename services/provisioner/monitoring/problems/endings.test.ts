// Decides for every kind of problem and every finding whether time alone may end it. The tables compile only with a row
// for each. A row without `endsOn` must outlast ten years in which nothing else happens.

import { describe, expect, test } from 'vitest';
import { type ProblemKind, problemKinds } from '../../../../shared/attention/kinds.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import { quietSite } from '../../../../test/support/diagnosis.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import { run } from '../../../../test/support/harnesses/waits-harness.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { Assessment, NodeRecord, RecordedUpdate } from '../../model/node-record.ts';
import { KnownCertificates } from '../../operator/certificates/known-certificates.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { RolloutAttention } from '../../updates/rollouts/attention.ts';
import { diagnose } from '../diagnosis/diagnose.ts';
import { type FindingCode, findingCodes } from '../diagnosis/rules.ts';
import type { SiteState } from '../diagnosis/subject.ts';
import { BackupProbe } from './backup-probe.ts';
import { findProblems, type ProblemSources } from './problems.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const start = Date.UTC(2030, 0, 1);
const laterMs = [hourMs, 8 * dayMs, 3_650 * dayMs];

function clockAt(now: number): FakeClock {
  return Object.assign(new FakeClock(), { now: () => now });
}

describe('a problem', () => {
  /** A function builds the sources from their real components, as a process that starts at `now` would. */
  type Sources = object | ((now: number) => Promise<object>);

  const healthy = {
    credentials: [],
    nodes: { EXPIRING: 0, EXPIRED: 0 },
    sightings: { statuses: [] },
    eventLog: { status: {} },
    records: {},
    breaker: { status: {} },
  };
  const cluster = (state: string) => ({ self: { name: 'a' }, view: { members: [{ name: 'b', state }] } });
  const differing = (setting: string) => ({
    membership: cluster('ACTIVE'),
    peerSettings: { differences: () => [setting] },
  });
  const webhook = { name: 'chat', lagMs: hourMs, cursor: { failures: 3 } };

  async function expiredOperator(now: number): Promise<object> {
    const options = { store: new MemoryKeyedStore(), revoked: new Set<string>() };
    const first = new KnownCertificates({ ...options, events: { publish: () => {} }, clock: clockAt(start) });
    const dates = { validFrom: start - 365 * dayMs, expiresAt: start - 1, lastUsedAt: start - 100 * dayMs };
    first.add({ name: 'ci', role: 'admin', keyHash: 'ab'.repeat(32), ...dates });
    await first.sync();
    const restarted = new KnownCertificates({
      ...options,
      events: { publish: () => {} },
      clock: clockAt(now),
    });
    await restarted.sync();
    return { operators: restarted.all.map((each) => ({ ...each, state: 'EXPIRED' })) };
  }

  async function overdueBackup(now: number): Promise<object> {
    const backups = new BackupProbe({
      withinMs: hourMs,
      store: new MemoryKeyedStore(),
      bindings: () => [{ boundAt: start - dayMs }],
      revisions: { history: async () => ({ publications: [] }) },
      clock: clockAt(now),
    });
    await backups.poll();
    return { backups };
  }

  async function stoppedRollout(now: number): Promise<object> {
    const site = new RolloutSite();
    site.ends.b = { state: 'FAILED', reason: 'ACTIVATION_FAILED' };
    await site.end(await site.member().start('UPDATE', { batchSize: 1 }));
    const attention = new RolloutAttention({
      ...site.member().context,
      clock: clockAt(site.clock.now() + now - start),
      results: { failedUpdates: async () => [] },
      undoOf: async () => undefined,
    });
    return { rollouts: await attention.list() };
  }

  const cases: Record<ProblemKind, Sources> = {
    CREDENTIAL_EXPIRY: { expiries: { validities: [{ subject: 'a.pem', expiresAt: start + dayMs }] } },
    OPERATOR_EXPIRY: expiredOperator,
    NODE_CREDENTIALS: { nodes: { EXPIRING: 0, EXPIRED: 1 } },
    STORE_UNWRITABLE: { storeProbe: { error: 'full' } },
    STORE_DAMAGED: { damage: { list: () => [{ file: 'nodes.journal', message: 'damaged' }] } },
    SIGNER_UNAVAILABLE: { credentials: [{ name: 'certificates.vault', problem: 'sealed' }] },
    FILE_INVALID: {
      credentials: [
        {
          name: 'certificates.ca_cert',
          expiresAt: start + 90 * dayMs,
          problem: 'damaged',
          reloadError: 'damaged',
        },
      ],
    },
    PROFILES_INVALID: { profiles: { status: { problem: 'invalid' } } },
    SECRET_MISSING: { profiles: { status: {}, secretProblems: [{ name: 'db', message: 'empty' }] } },
    NO_REVISION: { profiles: { status: { publication: { whyNone: 'none' } } } },
    HELPER_FAILING: { breaker: { status: { open: { since: start } } } },
    DISCOVERY_UNREACHABLE: { sightings: { statuses: [], disconnectedReason: 'refused' } },
    ENROLMENT_CLOSED: { enrolmentClosure: 'RESTORED' },
    NODES_UNKNOWN: { differences: { unbound: 1 } },
    CONTENT_UNKNOWN: { differences: { newer: 1 } },
    NOT_SEEN_SINCE_RESTORE: { differences: { notSeen: 1 } },
    SECRETS_KEY: { secretsKey: { message: 'missing', advice: 'Put it back' } },
    ORIGINAL_RUNNING: { copyGuard: { whyHalted: 'the original runs' } },
    BACKUP_OVERDUE: overdueBackup,
    LEASE_LAPSED: { membership: { ...cluster('ACTIVE'), suspendedReason: 'no lease' } },
    MEMBER_DOWN: { membership: cluster('DOWN') },
    MEMBERS_DIFFER: differing('tls.ca'),
    JOIN_RULES_DIFFER: differing('join.web'),
    ROLLOUT_UNRESOLVED: stoppedRollout,
    SIZE_LIMIT: { sizes: [{ subject: 'records', name: 'records', used: 99, limit: 100 }] },
    WEBHOOK_FAILING: { webhooks: { all: [{ isDelivering: true, status: () => webhook }] } },
  };

  test.each(Object.keys(problemKinds) as ProblemKind[])('%s does not end with time', async (kind) => {
    const sources = cases[kind];
    for (const now of [0, ...laterMs].map((ms) => start + ms)) {
      const changes: object = typeof sources === 'function' ? await sources(now) : sources;
      const problems = findProblems({ ...healthy, ...changes } as unknown as ProblemSources, now);
      expect(problems.map((each) => each.kind)).toContain(kind);
    }
  });
});

describe('a finding', () => {
  interface Case {
    /** The differences from a node that is well. */
    readonly record?: object;
    readonly site?: Partial<SiteState>;
    /** Why time may end it. */
    readonly endsOn?: string;
    /** The finding that then reports the same cause. */
    readonly becomes?: FindingCode;
  }

  const runId = '01b8dac5-b400-7000-8000-000000000000' as RunId;
  const installation = {
    runId,
    configurationId: runId,
    source: 'FILES',
    credentials: [],
    modifiedPaths: [],
    modifiedCount: 0,
  };
  const checkIn = { at: start - 1, intervalMs: 60_000, trustedCas: [], caStatement: 0 };
  const well = {
    state: 'CONFIRMED',
    stateSince: start - dayMs,
    confirmed: { at: start - dayMs, runId },
    checkIn,
    installation,
    assessment: { condition: 'CURRENT', message: '' },
  };

  const attempt = (state: RecordedUpdate['state'], reason = '') => ({
    runId: `${runId}1`,
    state,
    reason,
    since: start,
    message: '',
  });
  const assessed = (over: Partial<Assessment>) => ({
    assessment: { condition: 'UNKNOWN', message: '', ...over },
  });
  const deferred = (cause: string, lastStep: 'HELPER' | 'ENROL') => ({
    state: 'DEFERRED',
    run: run({ outcome: 'DEFERRED', reason: '', cause, lastStep }),
  });
  const withService = (problem: string) => ({
    installation: { ...installation, unstoppedServices: [{ name: 'web', runId, problem }] },
  });
  const withCredential = (over: object) => ({
    installation: { ...installation, credentials: [{ kind: 'TLS_CERTIFICATE', state: 'INTACT', ...over }] },
  });
  const claimed = {
    claims: new Map([['n1', { source: 'b:1', nodeKey: 'key', firstAt: start, lastAt: start }]]),
  };
  const claimantIsSilent =
    'the silence of the other machine, which tries again at least once a minute while it runs';

  const cases: Record<FindingCode, Case> = {
    ROLLBACK_FAILED: { record: { rollbackFailedAt: start } },
    UPDATE_UNANSWERED: { record: { update: attempt('FAILED', 'CONFIRMATION_MISSED') } },
    CREDENTIALS_EXPIRED: { record: { credentialExpiresAt: start } },
    CREDENTIALS_UNUSABLE: { record: withCredential({ state: 'MISSING' }) },
    CLONE_RUNNING: {
      record: { conflict: { at: start, address: 'a:1', newcomerAddress: 'b:1' } },
      endsOn: 'the silence of the clone, which causes a conflict at each check-in while it runs',
    },
    PROVISIONING_FAILED: { record: { state: 'FAILED', reason: 'RPC_FAILED' } },
    REPLACEMENT_PENDING: {
      record: { checkIn: { ...checkIn, at: start - hourMs } },
      site: claimed,
      endsOn: claimantIsSilent,
      becomes: 'NOT_CHECKING_IN',
    },
    NODE_REFUSED: { record: assessed({ reason: 'NODE_REFUSED' }) },
    PROFILE_LOST: { record: assessed({ isProfileLost: true }) },
    SECRET_MISSING: { record: assessed({ reason: 'SECRET_MISSING' }) },
    AGENT_TOO_OLD: { record: assessed({ hasOldAgent: true }) },
    UPDATE_BLOCKED: { record: assessed({ isBlocked: true }) },
    UPDATE_FAILED: { record: { update: attempt('FAILED', 'ACTIVATION_FAILED') } },
    AGENT_FELL_BACK: {
      record: { version: '1.0.0', agentFallback: { runId, since: start, message: '', version: '1.0.0' } },
    },
    RENEWAL_FAILED: { record: { renewal: attempt('FAILED', 'ACTIVATION_FAILED') } },
    SERVICE_NOT_STOPPED: { record: withService('NOT_STOPPED') },
    SERVICE_UNVERIFIED: { record: withService('UNVERIFIED') },
    CREDENTIALS_EXPIRING: {
      record: { credentialExpiresAt: start + hourMs },
      endsOn: 'the expiry',
      becomes: 'CREDENTIALS_EXPIRED',
    },
    NOT_CHECKING_IN: { record: { checkIn: { ...checkIn, at: start - dayMs } } },
    RENEWAL_WAITING: {
      record: {
        ...withCredential({ issuedAt: start - dayMs, expiresAt: start + dayMs }),
        waitingRenewals: [{ id: 'TLS_CERTIFICATE', since: start, until: start + hourMs }],
      },
      site: { isEnrolmentClosed: true },
      endsOn: 'the end of the wait, after which the renewal proceeds',
      becomes: 'CREDENTIALS_EXPIRED',
    },
    CONTENT_UNKNOWN: { record: { installation: { ...installation, isUnknown: true } } },
    UPDATE_MISSED: { record: { missedUpdate: { rollout: `${runId}1`, at: start, force: true } } },
    ISSUER_UNAVAILABLE: { record: deferred('ISSUER_UNAVAILABLE', 'ENROL') },
    ENROLMENT_PENDING: { record: deferred('APPROVAL_REQUIRED', 'ENROL') },
    PROVISIONING_DEFERRED: { record: deferred('NO_PROFILE', 'HELPER') },
    PROVISIONING: { record: { state: 'WAITING' } },
    UPDATE_UNCONFIRMED: { record: { update: attempt('SENT') } },
    UPDATE_WAITING: { record: { update: attempt('PENDING') } },
    OUTDATED: { record: assessed({ condition: 'OUTDATED' }) },
    FILES_MODIFIED: { record: assessed({ condition: 'MODIFIED' }) },
    CONDITION_UNKNOWN: { record: assessed({}) },
    BEING_CHECKED: { record: { assessment: undefined } },
    TARGET_UNCHECKED: { record: { source: 'PROBED', confirmed: { ...well.confirmed, isUnchecked: true } } },
    PROVISIONING_REFUSED: { record: { state: 'REFUSED', reason: 'NODE_REFUSED', confirmed: undefined } },
    SHUT_DOWN: { record: { state: 'SHUT_DOWN' } },
    RETIRED: { record: { state: 'SHUT_DOWN', reason: 'NODE_RETIRED' } },
    FROZEN: { record: assessed({ isFrozen: true }) },
    NAME_CLAIMED: { site: claimed, endsOn: claimantIsSilent },
    UPGRADE_IGNORED: { record: { ignoredUpgrade: { version: '9.0.0', runId } } },
    NOT_SEEN_SINCE_RESTORE: {
      record: { installation: { ...installation, reportKey: 'bbbbbbbb' } },
      site: { logId: 'log-aaaaaaaa' },
    },
  };

  function codesAfter(ms: number, { record, site }: Case): FindingCode[] {
    const node = nodeRecord('n1', { ...well, ...record } as Partial<NodeRecord>);
    return diagnose(node, { ...quietSite, ...site }, start + ms).findings.map(({ code }) => code);
  }

  test('is absent from a node that is well', () => {
    expect(codesAfter(0, {})).toEqual([]);
  });

  test.each(findingCodes.filter((code) => !cases[code].endsOn))('%s does not end with time', (code) => {
    for (const ms of [0, ...laterMs]) expect(codesAfter(ms, cases[code])).toContain(code);
  });

  const ending = findingCodes.flatMap((code) => (cases[code].endsOn ? [{ code, ...cases[code] }] : []));

  test.each(ending)('$code ends on $endsOn', ({ code, becomes, ...row }) => {
    expect(codesAfter(0, row)).toContain(code);
    expect(codesAfter(8 * dayMs, row)).not.toContain(code);
    if (becomes !== undefined) expect(codesAfter(8 * dayMs, row)).toContain(becomes);
  });

  test('CLONE_RUNNING lasts between the check-ins of a clone with a long interval', () => {
    const record = { ...cases.CLONE_RUNNING.record, checkIn: { ...checkIn, intervalMs: hourMs } };
    expect(codesAfter(2 * hourMs, { record })).toContain('CLONE_RUNNING');
  });
});
