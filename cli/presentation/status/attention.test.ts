import { describe, expect, test } from 'vitest';
import { type ProblemKind, problemKinds } from '../../../shared/attention/kinds.ts';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { MemberState } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  Rollout,
  RolloutOperation,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { fromNoon, hostileTitle, plainView } from '../../../test/support/views.ts';
import { CommandError } from '../../command-error.ts';
import { attentionOf, gapsOf, type Lists } from './attention.ts';

type Status = Parameters<typeof GetStatusResponse.fromPartial>[0];

function group(code: string, identity: string, origin?: string, severity = 'WARNING') {
  const first = { cause: `has ${code}`, details: 'exit 1\n\u001b[2J', origin };
  return { code, severity, title: code, count: 1, identities: [identity], first, advice: `Fix ${code}` };
}

function entriesOf(causes: ReturnType<typeof group>[], status: Status = {}, lists: Lists = {}) {
  const health = GetFleetHealthResponse.fromPartial({ causes });
  return attentionOf(
    GetStatusResponse.fromPartial({ ready: true, ...status }),
    { health, ...lists },
    plainView,
  ).entries;
}

function problem(kind: string, subject = ''): Status {
  const problems = [{ kind, subject, severity: 'CRITICAL', message: 'why', advice: 'Fix it.' }];
  return { siteProblems: { problems } };
}

const failedUpdate = Rollout.create({
  id: 'r1',
  operation: RolloutOperation.UPDATE,
  state: RolloutState.STOPPED,
  revision: 'abc',
  nodes: 3,
  failed: 1,
  untouched: 2,
  needsFollowUp: true,
  servesFailedProfile: true,
  advice: 'Revert it',
});

describe('one cause makes one entry', () => {
  const rollouts = { rollouts: [failedUpdate] };

  test("for a bad edit, with its nodes, new machines and the hook's output", () => {
    const causes = [
      group('PROVISIONING_FAILED', 'new', 'abc'),
      group('UPDATE_FAILED', 'a', 'r1'),
      group('OUTDATED', 'b'),
    ];
    expect(entriesOf(causes, problem('ROLLOUT_UNRESOLVED'), { rollouts })).toMatchObject([
      {
        topic: 'ROLLOUT',
        code: 'r1',
        isSevere: true,
        details: [
          'New machines still receive the failed profile.',
          '1 node PROVISIONING_FAILED: new.',
          '1 node UPDATE_FAILED: a.',
          '1 node OUTDATED: b.',
          'a has UPDATE_FAILED.',
        ],
        output: ['exit 1', '\\u{1b}[2J'],
        advice: 'Revert it',
      },
    ]);
  });

  test.each(['r1', 'abc'])("for a failed rollback from %s, whose advice precedes the rollout's", (origin) => {
    expect(entriesOf([group('ROLLBACK_FAILED', 'a', origin, 'CRITICAL')], {}, { rollouts })).toMatchObject([
      { advice: 'Fix ROLLBACK_FAILED. Revert it' },
    ]);
  });

  test.each<[string, string, Status]>([
    ['SECRET_MISSING', 'SECRET_MISSING', {}],
    ['NO_REVISION', 'PROVISIONING_DEFERRED', { profiles: { publication: { whyNone: 'none is published' } } }],
    ['HELPER_FAILING', 'PROVISIONING_FAILED', { breaker: { open: true } }],
    ['ENROLMENT_CLOSED', 'ENROLMENT_PENDING', { nodeKeys: { enrolmentClosed: true } }],
  ])('for the problem %s, its component and its nodes', (kind, code, status) => {
    const pending = ListPendingMachinesResponse.fromPartial({
      machines: kind === 'ENROLMENT_CLOSED' ? [{ refusal: { identity: 'a', reason: kind } }] : [],
    });
    expect(entriesOf([group(code, 'a', kind)], { ...status, ...problem(kind) }, { pending })).toMatchObject([
      { code: kind, details: expect.arrayContaining([`1 node ${code}: a.`]), advice: 'Fix it.' },
    ]);
  });

  test('for two rollouts of one revision, and for the nodes that the same mistake blocks', () => {
    const causes = [
      group('UPDATE_FAILED', 'a', 'r1'),
      group('UPDATE_FAILED', 'b', 'r2'),
      group('UPDATE_BLOCKED', 'c'),
    ];
    const both = { rollouts: [{ ...failedUpdate, id: 'r2' }, failedUpdate] };
    expect(entriesOf(causes, {}, { rollouts: both })).toMatchObject([
      {
        code: 'r2',
        details: expect.arrayContaining(['2 nodes UPDATE_FAILED: a, b.', '1 node UPDATE_BLOCKED: c.']),
      },
    ]);
  });

  test('for a stopped rollout and the retry of its failed node', () => {
    const stopped = { ...failedUpdate, servesFailedProfile: false };
    const retry = { ...failedUpdate, id: 'r2', needsFollowUp: false };
    const causes = [group('UPDATE_FAILED', 'a', 'r2'), group('OUTDATED', 'b')];
    expect(entriesOf(causes, {}, { rollouts: { rollouts: [retry, stopped] } })).toMatchObject([
      { code: 'r2', details: expect.arrayContaining(['1 node OUTDATED: b.']) },
    ]);
  });

  test('for a full disk, with the events that it has lost', () => {
    const [entry, ...others] = entriesOf([], { ...problem('STORE_UNWRITABLE'), log: { lost: 2n } });
    expect([entry?.details, others]).toEqual([['why.', '2 events could not be written and are lost.'], []]);
  });

  test('for a lost discovery, which also makes the provisioner not ready', () => {
    const status = {
      ...problem('DISCOVERY_UNREACHABLE', 'discovery'),
      ready: false,
      discoveries: [{ connected: false }],
    };
    expect(entriesOf([], status)).toMatchObject([{ code: 'DISCOVERY_UNREACHABLE' }]);
  });

  test('for a problem that also makes the members of a cluster not ready', () => {
    const cluster = { members: [{ name: 'a', status: { ready: false, breakerOpen: true } }] };
    expect(entriesOf([], { ...problem('HELPER_FAILING'), cluster })).toMatchObject([
      { code: 'HELPER_FAILING' },
    ]);
  });

  test.each<[string, Status, string[]]>([
    [
      'MEMBER_DOWN',
      {
        cluster: {
          members: [
            { name: 'a', state: MemberState.DOWN },
            { name: 'b', error: 'no reply' },
          ],
        },
      },
      ['a: down.', 'b: left out of the totals: no reply.'],
    ],
    [
      'CREDENTIAL_EXPIRY',
      { credentials: ['a', 'b'].map((name) => ({ name, usable: true, expiresAt: fromNoon(60) })) },
      ['why.', `b expires at ${fromNoon(60).toISOString()}.`],
    ],
  ])('for a listed %s and the early stage of another', (kind, status, details) => {
    const { advice } = problemKinds[kind as ProblemKind];
    const problems = [{ kind, subject: 'a', severity: 'WARNING', message: 'why', advice }];
    expect(entriesOf([], { ...status, siteProblems: { problems } })).toMatchObject([{ code: kind, details }]);
  });

  test('for several missing secrets, which is severe if their nodes are', () => {
    const problems = ['a', 'b'].map((message) => ({ kind: 'SECRET_MISSING', severity: 'WARNING', message }));
    const expired = group('CREDENTIALS_EXPIRED', 'n', 'SECRET_MISSING', 'CRITICAL');
    expect(entriesOf([expired], { siteProblems: { problems } })).toMatchObject([
      { isSevere: true, details: ['a.', 'b.', '1 node CREDENTIALS_EXPIRED: n.'] },
    ]);
  });

  test.each<[string, Status]>([
    ['ENROLMENT_CLOSED', { nodeKeys: { enrolmentClosed: true } }],
    ['NODES_UNKNOWN', {}],
  ])('for the problem %s and the nodes that the store has lost', (kind, status) => {
    const pending = ListPendingMachinesResponse.fromPartial({
      machines: [{ refusal: { identity: 'a', reason: 'KEY_UNKNOWN' } }],
    });
    expect(entriesOf([], { ...status, ...problem(kind) }, { pending })).toMatchObject([{ code: kind }]);
  });

  test('for a machine that waits for approval', () => {
    const pending = ListPendingMachinesResponse.fromPartial({ machines: [{ refusal: { identity: 'a' } }] });
    expect(entriesOf([group('ENROLMENT_PENDING', 'a', 'APPROVAL_REQUIRED')], {}, { pending })).toMatchObject([
      { topic: 'MACHINES' },
    ]);
  });

  test('but a node with another cause keeps its own', () => {
    const causes = [
      group('UPDATE_FAILED', 'a', 'r1'),
      group('UPDATE_FAILED', 'z', 'r0'),
      group('PROVISIONING_FAILED', 'n'),
    ];
    expect(entriesOf(causes, {}, { rollouts }).map(({ title }) => title)).toEqual([
      'Update of 3 nodes failed: 0 updated, 1 failed, 2 untouched.',
      '1 node UPDATE_FAILED: z.',
      '1 node PROVISIONING_FAILED: n.',
    ]);
  });
});

describe('a failed change', () => {
  const change = Change.create({
    id: 'c0ffee00-1',
    title: hostileTitle.typed,
    revision: 'abc',
    result: ChangeResult.FAILED,
    undoRevision: 'old',
  });
  const failures = [{ identity: 'new', reason: 'ACTIVATION_FAILED', message: '' }];
  const onMachine = Change.create({ ...change, machines: { failed: 1, failures } });
  const listsOf = (changes: Change[], ...rollouts: Rollout[]) => ({
    changes: { changes },
    rollouts: { rollouts },
  });

  test('is named by its title and its ID instead of its rollout', () => {
    const rollout = { ...failedUpdate, change: change.id, advice: 'Run "slipway rollout show r1"' };
    expect(entriesOf([], {}, listsOf([{ ...change, rollout: 'r1' }], rollout))).toMatchObject([
      {
        title: `Change c0ffee00 "${hostileTitle.shown}" failed: 0 updated, 1 failed, 2 untouched.`,
        advice: 'Run "slipway rollout show c0ffee00"',
      },
    ]);
  });

  test.each(['abc', 'abc-secrets', 'later'])(
    'has one entry with a machine that has failed with %s',
    (origin) => {
      expect(
        entriesOf([group('PROVISIONING_FAILED', 'new', origin)], {}, listsOf([onMachine])),
      ).toMatchObject([
        {
          topic: 'CHANGE',
          title: `Change c0ffee00 "${hostileTitle.shown}" failed.`,
          output: ['exit 1', '\\u{1b}[2J'],
          advice: expect.stringContaining('"slipway apply --undo c0ffee00"'),
        },
      ]);
    },
  );

  test('does not advise resuming the rollout that a machine has stopped', () => {
    const stopped = {
      ...failedUpdate,
      change: change.id,
      failed: 0,
      servesFailedProfile: false,
      advice: 'Resume',
    };
    const entries = entriesOf(
      [group('OUTDATED', 'b')],
      {},
      listsOf([{ ...onMachine, rollout: 'r1' }], stopped),
    );
    expect(entries).toMatchObject([{ advice: expect.stringMatching(/^Undo the change/) }]);
  });

  test('has an entry without an undo only while a machine fails with the current revision', () => {
    const first = { ...onMachine, undoRevision: '' };
    const failing = [group('PROVISIONING_FAILED', 'new', 'abc')];
    const topicsOf = (...given: Parameters<typeof entriesOf>) =>
      entriesOf(...given).map(({ topic }) => topic);
    expect(topicsOf(failing, {}, listsOf([first]))).toEqual(['CHANGE']);
    expect(topicsOf([], {}, listsOf([first]))).toEqual([]);
    expect(topicsOf(failing, {}, listsOf([Change.create({ revision: 'fix' }), first]))).toEqual(['NODES']);
    const retried = [group('PROVISIONING_FAILED', 'new', 'later')];
    expect(topicsOf(retried, {}, listsOf([Change.create({ revision: 'later' }), first]))).toEqual(['CHANGE']);
    expect(topicsOf(retried, {}, listsOf([{ ...first, revision: 'later' }, first]))).toEqual(['CHANGE']);
  });
});

test('lists the severe entries first, merges the groups of one code, and leaves out notes', () => {
  const causes = [
    group('UPDATE_FAILED', 'a', 'r1'),
    group('UPDATE_FAILED', 'b', 'r2'),
    group('ROLLBACK_FAILED', 'c', undefined, 'CRITICAL'),
    group('RETIRED', 'd', undefined, 'INFO'),
  ];
  expect(entriesOf(causes).map(({ title }) => title)).toEqual([
    '1 node ROLLBACK_FAILED: c.',
    '2 nodes UPDATE_FAILED: a, b.',
  ]);
});

test('hides no node behind a machine that waits, or behind a failure with another reason', () => {
  const pending = ListPendingMachinesResponse.fromPartial({ machines: [{ refusal: { identity: 'other' } }] });
  const causes = ['TOKEN_EXHAUSTED', 'UNREACHABLE'].map((reason) => {
    const each = group('PROVISIONING_FAILED', reason, 'APPROVAL_REQUIRED');
    return { ...each, first: { ...each.first, reason } };
  });
  expect(entriesOf(causes, {}, { pending }).map(({ reason, topic }) => reason ?? topic)).toEqual([
    'TOKEN_EXHAUSTED',
    'UNREACHABLE',
    'MACHINES',
  ]);
});

test('lists the rollouts that the provisioner marks', () => {
  const state = RolloutState.STOPPED;
  const rollouts = [
    { id: 'open', state, needsFollowUp: true },
    { id: 'settled', state, needsFollowUp: false },
    { id: 'failed', state: RolloutState.FINISHED, servesFailedProfile: true },
  ].map((each) => Rollout.create(each));
  expect(entriesOf([], {}, { rollouts: { rollouts } }).map(({ code }) => code)).toEqual(['open', 'failed']);
});

test.each([
  { rollouts: new CommandError('no database') },
  { changes: new CommandError('no database') },
  { webhooks: new CommandError('no database') },
  { health: GetFleetHealthResponse.create({ unavailable: ['no database'] }) },
])('reports a check that failed', (lists) => {
  expect(gapsOf(lists)).toEqual(['no database']);
});
