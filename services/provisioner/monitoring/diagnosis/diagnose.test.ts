import { describe, expect, it } from 'vitest';
import type { RunId } from '../../../../shared/model/identity.ts';
import type { Credential } from '../../../../shared/model/installation.ts';
import { quietSite } from '../../../../test/support/diagnosis.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { lastFailedUpdate } from '../../model/failed-update.ts';
import type { NodeRecord, RecordedRun, RecordedUpdate } from '../../model/node-record.ts';
import { updated } from '../../state/records/apply-update-event.ts';
import { diagnose } from './diagnose.ts';
import { problemReasons } from './problems.ts';
import type { SiteState } from './subject.ts';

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

function diagnosed(over: Partial<NodeRecord>, site: Partial<SiteState> = {}) {
  const confirmed = { at: hours(-100), runId: runIdAt(hours(-100)) };
  return diagnose(
    nodeRecord('n1', { state: 'CONFIRMED', stateSince: hours(-100), confirmed, ...over }),
    { ...quietSite, ...site },
    now,
  );
}

/** Records that check in without reporting their files would all have this finding. */
const problems = (over: Partial<NodeRecord>, site: Partial<SiteState> = {}) =>
  diagnosed(over, site).findings.filter(({ code }) => code !== 'BEING_CHECKED');
const reasons = (over: Partial<NodeRecord>, site: Partial<SiteState> = {}) =>
  problems(over, site).map(({ code }) => code);
const checkedIn = (at: number, intervalMs = 60_000) => ({ at, intervalMs, trustedCas: [], caStatement: 0 });

it.each([
  ['aaaaaaaa', []],
  ['aaaaaaaa,boot,run', []],
  ['bbbbbbbb,boot,run', ['NOT_SEEN_SINCE_RESTORE']],
])('compares the report key %s with the event log', (reportKey, expected) => {
  const installation = { reportKey, credentials: [] } as unknown as NodeRecord['installation'];
  expect(reasons({ installation }, { logId: 'log-aaaaaaaa' })).toEqual(expected);
});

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
    expect(problems(over)[0]?.cause).toContain('overdue');
    expect(problems({ ...over, checkIn: undefined })).toMatchObject([
      {
        cause: 'has credentials that expire at 2040-01-01T01:00:00Z',
        advice: expect.stringMatching(/renews when it starts.*reprovision n1/),
      },
    ]);
  });
});

it.each([
  ['HELPER_EXIT', 'still has its old files', 'Fix the helper'],
  ['ACTIVATION_FAILED', 'rolled back and has its old files', 'hooks'],
  ['CONFIRMATION_MISSED', 'still has its old files', "node's log"],
])('explains an update that failed with %s on a node that checks in', (reason, files, advice) => {
  expect(problems({ update: attempt('FAILED', hours(-1), reason), checkIn: checkedIn(now) })).toMatchObject([
    {
      code: 'UPDATE_FAILED',
      cause: expect.stringContaining(files),
      details: 'hook output',
      advice: expect.stringMatching(`${advice}.*"slipway update n1"$`),
    },
  ]);
});

it.each([
  [{ condition: 'UNKNOWN', isBlocked: true, reason: 'AGENT_TOO_OLD', hasOldAgent: true }, 'AGENT_TOO_OLD'],
  [{ condition: 'OUTDATED' }, 'OUTDATED'],
  [{ condition: 'CURRENT' }, 'UPDATE_FAILED'],
] as const)('gives a refused update of an old agent one finding: %j has %s', (assessment, code) => {
  const update = attempt('FAILED', now, 'AGENT_TOO_OLD');
  const installation = {
    runId: runIdAt(hours(-100)),
    credentials: [],
  } as unknown as NodeRecord['installation'];
  const record = {
    update,
    installation,
    checkIn: checkedIn(now),
    assessment: { ...assessment, message: '' },
  };
  expect(reasons(record)).toEqual([code]);
});

it.each(['ACTIVATION_FAILED', 'ROLLBACK_FAILED'])(
  'keeps an earlier %s after refused updates of an old agent',
  (reason) => {
    const update = attempt('FAILED', now, 'AGENT_TOO_OLD');
    const first = nodeRecord('n1', { update, earlierFailure: attempt('FAILED', hours(-5), reason) });
    const earlierFailure = lastFailedUpdate(first);
    expect(earlierFailure?.reason).toBe(reason);
    const missedUpdate = { rollout: runIdAt(hours(-3)), at: hours(-3), force: false };
    expect(problems({ update, earlierFailure, missedUpdate })).toMatchObject([
      { code: 'UPDATE_FAILED', reason },
    ]);
  },
);

it('advises a forced update after a failed rollback, because a revert alone sends nothing', () => {
  expect(problems({ update: attempt('FAILED', now, 'ROLLBACK_FAILED') })).toMatchObject([
    { code: 'ROLLBACK_FAILED', advice: expect.stringMatching(/workload.*"slipway update n1 --force"$/) },
    { code: 'UPDATE_FAILED', cause: expect.stringContaining('may not have its old files') },
  ]);
});

it('knows nothing about a node that never answered an update, until it checks in', () => {
  const update = attempt('FAILED', hours(-1), 'CONFIRMATION_MISSED');
  expect(diagnosed({ update, checkIn: checkedIn(hours(-1.1)) })).toMatchObject({
    health: 'FAILING',
    condition: { condition: 'UNKNOWN' },
    findings: [{ code: 'UPDATE_UNANSWERED', cause: expect.stringContaining('the old or the new files') }],
  });
  expect(reasons({ update, checkIn: checkedIn(now) })).toEqual(['UPDATE_FAILED']);
});

it.each(['IDENTITY_MISMATCH', 'RPC_FAILED', 'TIMEOUT'])(
  'keeps an unanswered update through a later attempt that fails with %s',
  (reason) => {
    const earlierFailure = attempt('FAILED', hours(-1), 'CONFIRMATION_MISSED');
    const over = { earlierFailure, update: attempt('FAILED', now, reason), checkIn: checkedIn(hours(-1.1)) };
    expect(reasons({ ...over, profile: 'web', assessment: { condition: 'CURRENT', message: '' } })).toEqual([
      'UPDATE_UNANSWERED',
    ]);
  },
);

describe('a missed update', () => {
  const missedUpdate = { rollout: runIdAt(hours(-5)), at: hours(-5), force: false };
  const outdated = { profile: 'web', assessment: { condition: 'OUTDATED', message: '' } } as const;

  it.each([{ missedUpdate }, { update: attempt('FAILED', hours(-5), 'UNREACHABLE') }])(
    'ends for good with a revert, even if a later edit outdates the node again: %#',
    (missed) => {
      expect(reasons({ ...outdated, ...missed, becameCurrentAt: hours(-9) })).toEqual(['UPDATE_MISSED']);
      expect(reasons({ ...outdated, ...missed, becameCurrentAt: hours(-4) })).toEqual([]);
    },
  );

  it('must wait while the site refuses the node', () => {
    const assessment = {
      condition: 'UNKNOWN',
      message: '',
      reason: 'NODE_REFUSED',
      isBlocked: true,
    } as const;
    expect(problems({ profile: 'web', missedUpdate, assessment })).toMatchObject([
      { code: 'NODE_REFUSED' },
      { code: 'UPDATE_MISSED', advice: expect.stringMatching(/^First correct what blocks its updates/) },
    ]);
  });
});

it('keeps a failed update through an attempt that never reached the node', () => {
  const earlierFailure = attempt('FAILED', hours(-2), 'ACTIVATION_FAILED');
  expect(reasons({ earlierFailure, update: attempt('FAILED', now, 'CANCELLED') })).toEqual(['UPDATE_FAILED']);
  expect(reasons({ earlierFailure, update: attempt('CONFIRMED', now) })).toEqual([]);
});

it.each([
  [{ isPaused: true }, /^The site is paused.*"slipway resume"\. .*"slipway update n1"$/],
  [{ areProfilesInvalid: true }, /^Correct the invalid profiles first/],
])('puts the obstacle %j before a command that it would refuse', (site, advice) => {
  expect(problems({ update: attempt('FAILED', now, 'HELPER_EXIT') }, site)[0]?.advice).toMatch(advice);
});

it.each([
  ['ACTIVATION_FAILED', true],
  ['PROFILE_FAILED', true],
  ['PROFILE_LOST', true],
  ['HELPER_EXIT', false],
])('advises publishing after %s only if an edit could help and the site publishes', (reason, needsEdit) => {
  const advisesApply = (isPublishing: boolean) => {
    const [finding] = problems({ update: attempt('FAILED', now, reason) }, { traits: { isPublishing } });
    return finding?.advice.includes('"slipway apply"');
  };
  expect(advisesApply(true)).toBe(needsEdit);
  expect(advisesApply(false)).toBe(false);
});

describe('a claim on the name', () => {
  const claimed = (firstAt: number, lastAt = now) => ({
    claims: new Map([
      [nodeRecord('n1').identity, { source: '10.0.0.9', nodeKey: 'SHA256:abc', firstAt, lastAt }],
    ]),
  });

  it('is only a note while the bound node checks in', () => {
    expect(problems({ checkIn: checkedIn(now) }, claimed(hours(-1)))).toMatchObject([
      { code: 'NAME_CLAIMED', severity: 'INFO' },
    ]);
  });

  it('makes the condition unknown once the bound node has missed a check-in', () => {
    const late = hours(-0.5);
    expect(diagnosed({ checkIn: checkedIn(late) }, claimed(late + 1))).toMatchObject({
      condition: { condition: 'UNKNOWN' },
      findings: [{ code: 'REPLACEMENT_PENDING', severity: 'WARNING' }],
    });
    expect(reasons({ checkIn: checkedIn(late, hour) }, claimed(late + 1))).toEqual(['NAME_CLAIMED']);
  });

  it('ends when the other machine stops trying', () => {
    expect(reasons({ checkIn: checkedIn(hours(-1)) }, claimed(hours(-1), hours(-0.1)))).toEqual([]);
  });
});

it('advises a longer wait for a call-home node that an update did not reach', () => {
  const over = { address: '10.0.0.1:0', update: attempt('FAILED', now, 'UNREACHABLE') };
  expect(problems(over)[0]?.advice).toContain('--wait');
});

it('drops a failed renewal after a later update, but not a failed update after a later renewal', () => {
  const failed = attempt('FAILED', hours(-2), 'UNREACHABLE');
  expect(reasons({ renewal: failed, update: attempt('CONFIRMED', hours(-1)) })).toEqual([]);
  expect(reasons({ renewal: failed, update: attempt('CONFIRMED', hours(-3)) })).toEqual(['RENEWAL_FAILED']);
  expect(reasons({ update: failed, renewal: attempt('CONFIRMED', hours(-1)) })).toEqual(['UPDATE_MISSED']);
});

it('lists the findings by urgency, and no problem for a node that is shut down', () => {
  const checkIn = { at: hours(-3), trustedCas: [], caStatement: 0 };
  const over = { credentialExpiresAt: hours(-1), renewal: attempt('SENT', now), checkIn };
  expect(reasons(over)).toEqual(['CREDENTIALS_EXPIRED', 'NOT_CHECKING_IN', 'UPDATE_UNCONFIRMED']);
  expect(reasons({ ...over, state: 'SHUT_DOWN' })).toEqual(['SHUT_DOWN']);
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
  expect(problemReasons(problems(over))).toEqual(expected);
});

it('keeps a failed rollback through attempts that activate nothing, until one is confirmed', () => {
  let record = nodeRecord('n1', { state: 'CONFIRMED', update: attempt('SENT', hours(-2)) });
  const after = (type: string, since: number, details: object) => {
    const event = {
      type,
      runId: runIdAt(since),
      renewal: false,
      by: '',
      message: '',
      revision: '',
      ...details,
    };
    record = { ...record, ...updated(record, event as unknown as Parameters<typeof updated>[1], since) };
    return [problemReasons(problems(record)), reasons(record)];
  };
  const stillFailed = [['ROLLBACK_FAILED'], ['ROLLBACK_FAILED']];
  expect(after('UPDATE_FAILED', hours(-2), { reason: 'ROLLBACK_FAILED' })).toEqual([
    ['ROLLBACK_FAILED'],
    ['ROLLBACK_FAILED', 'UPDATE_FAILED'],
  ]);
  expect(after('UPDATE_STARTED', hours(-1), {})).toEqual([
    ['ROLLBACK_FAILED'],
    ['ROLLBACK_FAILED', 'UPDATE_WAITING'],
  ]);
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
    expect(problems(having(token, { ...tls, issuedAt: hours(-90) }))[0]?.cause).toContain(
      'expire at 2040-01-01T10:00:00Z',
    );
  });

  it("lists a credential's failed renewal once, also after another credential was renewed", () => {
    const failed = attempt('FAILED', hours(-1), 'ACTIVATION_FAILED');
    const renewalFailures = [{ ...failed, kind: tls.kind, attempts: 1 }];
    for (const renewal of [failed, attempt('CONFIRMED', now)])
      expect(problems({ ...having(tls), renewalFailures, renewal })).toMatchObject([
        { code: 'RENEWAL_FAILED', cause: expect.stringContaining('TLS'), details: 'hook output' },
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
    expect([reasons(record), problemReasons(problems(record))]).toEqual([expected, expected]);
  });
});

it.each(['CANCELLED', 'SITE_UNAVAILABLE', 'PROFILES_CHANGED'])(
  'finds no problem in an update that ended as %s',
  (reason) => {
    const update = attempt('FAILED', now, reason);
    expect(reasons({ update })).toEqual([]);
  },
);

it.each([
  [false, []],
  [true, ['UPDATE_FAILED']],
])('counts the failed update of a current node only if it was forced (%s)', (force, expected) => {
  const update = { ...attempt('FAILED', now, 'ACTIVATION_FAILED'), force };
  const assessment = { condition: 'CURRENT', message: '' } as const;
  expect(problemReasons(problems({ profile: 'web', assessment, update }))).toEqual(expected);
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
  expect(problemReasons(problems(record))).toEqual(expected);
});

describe('findings with one cause', () => {
  const causes = (over: Partial<NodeRecord>) =>
    problems(over)
      .filter(({ secondary }) => !secondary)
      .map(({ code, origin }) => [code, origin]);

  it('name the rollout of a failed update once after a failed rollback', () => {
    const update = { ...attempt('FAILED', hours(-1), 'ROLLBACK_FAILED'), rollout: 'r1' };
    expect(reasons({ update })).toEqual(['ROLLBACK_FAILED', 'UPDATE_FAILED']);
    expect(causes({ update })).toEqual([['ROLLBACK_FAILED', 'r1']]);
  });

  it('count once for a node that is switched off, and give the advice for that', () => {
    const over = {
      checkIn: checkedIn(hours(-50)),
      credentialExpiresAt: hours(-1),
      missedUpdate: { rollout: runIdAt(hours(-3)), at: hours(-3), force: false },
    };
    expect(reasons(over)).toEqual(['CREDENTIALS_EXPIRED', 'NOT_CHECKING_IN', 'UPDATE_MISSED']);
    expect(causes(over)).toEqual([['CREDENTIALS_EXPIRED', undefined]]);
    expect(problems(over)[0]?.advice).toContain('slipway identity retire n1');
  });

  it.each([
    ['ACTIVATION_FAILED', 'abc'],
    ['HELPER_EXIT', 'HELPER_FAILING'],
    ['UNREACHABLE', undefined],
  ])('attribute a provisioning that ended with %s to %s', (reason, origin) => {
    expect(causes({ state: 'FAILED', reason, revision: 'abc' })).toEqual([['PROVISIONING_FAILED', origin]]);
  });
});

it("shows the end of a hook's long output after a failed update", () => {
  const update = attempt('SENT', hours(-1));
  const record = nodeRecord('n1', { state: 'CONFIRMED', update });
  const message = `activate exited with code 1\n${'starting\n'.repeat(160)}bad port`;
  const event = {
    type: 'UPDATE_FAILED',
    identity: record.identity,
    runId: update.runId,
    renewal: false,
  } as const;
  const change = updated(record, { ...event, reason: 'ACTIVATION_FAILED', message }, now);
  expect(problems({ ...change })[0]?.details).toMatch(/^activate exited with code 1\n.*\nbad port$/s);
});

it('advises an update only with a caution if the content has failed on another node', () => {
  const adviceOf = (failed: string[], profile = 'web') => {
    const missedUpdate = { rollout: runIdAt(hours(-1)), at: hours(-1), force: false };
    const record = { profile, missedUpdate, assessment: { condition: 'OUTDATED', message: '' } } as const;
    return problems(record, { failedProfiles: new Map([['web', failed]]) })[0]?.advice;
  };
  expect(adviceOf(['n2'])).toMatch(/^The new content .* failed on n2, .*"slipway update n1"/);
  for (const advice of [adviceOf(['n1']), adviceOf(['n2'], 'db')]) expect(advice).not.toContain('failed on');
});

it('warns that new machines receive the failed content, for as long as the profile has it', () => {
  const failure = { reason: 'ACTIVATION_FAILED', profile: 'web', revision: 'abc' };
  const rollbacks = { runId: runIdAt(hours(-1)), count: 1 };
  const adviceWith = (profile: string) =>
    problems({ ...failure, state: 'FAILED', rollbacks }, { failedProfiles: new Map([[profile, ['n1']]]) })[0]
      ?.advice;
  expect(adviceWith('web')).toMatch(/^New machines of its profile still receive the failed content\. Fix/);
  expect(adviceWith('db')).toMatch(/^Fix/);
});

describe('an ignored upgrade', () => {
  const ignoredUpgrade = { version: '2.0.0', runId: runIdAt(hours(-100)) };
  const node = { version: '1.0.0', ignoredUpgrade };

  it('leaves the node well, and names the version and the setting', () => {
    expect(diagnosed(node)).toMatchObject({
      health: 'WELL',
      findings: [
        {
          code: 'UPGRADE_IGNORED',
          severity: 'INFO',
          cause: expect.stringMatching(/version 2\.0\.0 .*features\.upgrades/),
        },
      ],
    });
    expect(problemReasons(problems(node))).toEqual([]);
  });

  it('advises the setting only while it is off', () => {
    const advice = (hasUpgrades: boolean) => problems(node, { traits: { hasUpgrades } })[0]?.advice;
    expect(advice(false)).toMatch(/set features\.upgrades to true.*"slipway reprovision n1"/);
    expect(advice(true)).toMatch(/^With upgrades on, "slipway reprovision n1"/);
  });

  it.each<[string, Partial<NodeRecord>]>([
    ['the run has failed', { state: 'FAILED', reason: 'EMPTY_CONFIGURATION' }],
    ['a later update has not reached the node', { update: attempt('FAILED', now, 'UNREACHABLE') }],
    ['neither version is known', { version: '', ignoredUpgrade: { ...ignoredUpgrade, version: '' } }],
  ])('is shown if %s', (_title, change) => {
    expect(reasons({ ...node, ...change })).toContain('UPGRADE_IGNORED');
  });

  it.each<[string, Partial<NodeRecord>]>([
    ['the node has that version', { version: '0:2.0.0' }],
    ['the node is shut down', { state: 'SHUT_DOWN' }],
    ['an older member has configured the node since', { lastDelivered: runIdAt(now) }],
    ['an older member has found the node unchanged since', { update: attempt('UNCHANGED', now) }],
  ])('is not shown if %s', (_title, change) => {
    expect(reasons({ ...node, ...change })).not.toContain('UPGRADE_IGNORED');
  });
});
