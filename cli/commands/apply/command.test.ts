import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Transport } from '../../../client/transport.js';
import {
  ApplyChangeResponse,
  GetChangeResponse,
  ListChangesResponse,
  PlanChangeResponse,
  ProposeUndoResponse,
} from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { MemberState } from '../../../shared/gen/slipway/provisioner/v1/cluster.js';
import { ListNodeRecordsResponse, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { ListProfileInputsResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
import { PlanNodesResponse, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import {
  ListRevisionsResponse,
  PlanCandidateResponse,
  ProposeRevisionResponse,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import {
  GetRolloutResponse,
  RolloutOperation,
  RolloutState,
  StartRolloutResponse,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { type SlipwayOptions, slipway, testFolder } from '../../../test/support/fakes/fake-terminal.js';

type Request = Readonly<Record<string, unknown>>;
/** By the name of the RPC. `nth` counts its calls from 1. */
type Handlers = Readonly<Record<string, (request: Request, nth: number) => unknown>>;

const { CHANGED, DEFERRED, FAILED, UNKNOWN } = PlanResult;
const profiles = 'profiles: [{ name: web, match: { identity: "*" }, files: [{ path: motd, content: a }] }]\n';
const proposal = { id: 'bbbbbbbb22', currentId: 'aaaaaaaa11', base: 'first' };
const change = { id: 'c0ffee00-1', revision: proposal.id, published: true, rollout: 'r1' };
const web = { identity: 'web-1', result: CHANGED, selected: true, profile: 'web', changed: ['/etc/motd'] };
const finished = {
  operation: RolloutOperation.UPDATE,
  state: RolloutState.FINISHED,
  endedAt: new Date(),
  nodes: 1,
};
const failed = {
  ...finished,
  state: RolloutState.STOPPED,
  nodes: 2,
  failed: 1,
  untouched: 1,
  servesFailedProfile: true,
  undoRevision: proposal.currentId,
  undoChange: change.id,
};

const fail = (code: status, reason = ''): never => {
  throw new RpcError(code, 'the cause', { reason });
};
const page = ({ plan, ...rest }: NonNullable<Parameters<typeof PlanChangeResponse.create>[0]>) =>
  PlanChangeResponse.create({ matching: 1, plan: { updatesEnabled: true, ...plan }, ...rest });
const changeWith = (fields: object) => () => GetChangeResponse.create({ change: { ...change, ...fields } });
const rolloutWith = (fields: object) => GetRolloutResponse.create({ rollout: { id: 'r1', ...fields } });

const defaults: Handlers = {
  GetStatus: () => GetStatusResponse.create({ site: 'lab', version: '0.6.0', ready: true }),
  ProposeRevision: () => ProposeRevisionResponse.create(proposal),
  ListRevisions: () => ListRevisionsResponse.create(),
  GetRevisionFiles: () => ({
    files: {
      profilesFile: 'profiles.yaml',
      files: [{ path: 'profiles.yaml', content: Buffer.from(`${profiles}#`) }],
    },
  }),
  ListProfileInputs: () => ListProfileInputsResponse.create({ appliedFilters: ['identities'] }),
  PlanChange: () => page({ plan: { nodes: [web] } }),
  ApplyChange: () => ApplyChangeResponse.create({ change }),
  GetChange: changeWith({}),
  StopChange: changeWith({}),
  GetRollout: () => rolloutWith({ ...finished, succeeded: 1 }),
  ListUntouchedNodes: () => ({ identities: ['web-2'] }),
};

/** Answers the command's calls in place of a provisioner. Other RPCs are unimplemented. */
function setUp(over: Handlers = {}) {
  const handlers = { ...defaults, ...over };
  const calls: Record<string, Request[]> = {};
  const spy = vi.spyOn(Transport.prototype, 'call').mockImplementation(async ({ path }, request) => {
    const name = path.slice(path.lastIndexOf('/') + 1);
    calls[name] = [...(calls[name] ?? []), request as Request];
    return (handlers[name] ?? (() => fail(status.UNIMPLEMENTED)))(request as Request, calls[name].length);
  });
  onTestFinished(() => spy.mockRestore());
  const checkout = testFolder();
  writeFileSync(join(checkout, 'profiles.yaml'), profiles);
  const run = (argv: readonly string[], options?: SlipwayOptions) =>
    slipway([...argv, '--insecure', '--provisioner', '127.0.0.1:1'], options);
  const apply = (flags: readonly string[], options?: SlipwayOptions) =>
    run(['apply', checkout, ...flags], options);
  return { run, apply, calls };
}

describe('the review', () => {
  it('publishes nothing, and exits with 4, if one of its pages stays out of date', async () => {
    const pages = [
      page({ plan: { nextPageToken: '1', whyStale: 'member b does not answer' } }),
      page({ plan: { nodes: [web] } }),
    ];
    const { apply, calls } = setUp({ PlanChange: ({ pageToken }) => pages[Number(pageToken)] });
    const result = await apply(['--yes', '--wait', '1s']);
    expect(result).toMatchObject({ code: 4, err: expect.stringContaining('member b does not answer') });
    expect(calls.ApplyChange).toBeUndefined();
  });

  it('joins the pages, and says all that will happen', async () => {
    const effects = { rulesKnown: true, services: ['nginx'] };
    const frozen = { identity: 'db-1', result: DEFERRED, leftOutReason: 'FROZEN', reason: 'DEFERRED' };
    const pages = [
      page({
        plan: { nextPageToken: '1', nodes: [{ ...frozen, profile: 'held', message: 'until the audit' }] },
        omitted: 5,
        leftOut: { unchanged: 5, frozen: 1 },
        admitted: [
          { identity: 'mail-1', result: CHANGED, profile: 'mail', added: ['/etc/mail\u001b'] },
          { identity: 'mail-2', result: UNKNOWN },
        ],
      }),
      page({ plan: { nextPageToken: '2' }, matching: 0 }),
      page({
        plan: {
          nodes: [
            { ...web, effects, earlierPaths: ['/etc/motd'] },
            { ...web, effects, identity: 'web-2', repeatsFailure: true },
          ],
        },
        omitted: 2,
        leftOut: { unchanged: 2 },
        outOfScope: ['web-2'],
        booting: ['web-3'],
      }),
    ];
    const { apply, calls } = setUp({ PlanChange: ({ pageToken }) => pages[Number(pageToken)] });
    const flags = ['--dry-run', '--undo-on-failure', '--exclude', 'web-2'];
    const { code, out, err } = await apply(flags, { columns: 80, env: { NO_COLOR: '1' } });
    expect([code, err, calls.ApplyChange]).toEqual([
      0,
      'warning: the same content has already failed on web-2\n',
      undefined,
    ]);
    expect(out).toBe(`Site lab at 127.0.0.1:1
Revision bbbbbbbb replaces aaaaaaaa:
  changed  profiles.yaml

Compared with what the nodes have:
2 nodes would change (profile web):
  changed  /etc/motd
  Runs the hooks of: nginx.
    web-1, web-2

1 node frozen (profile held):
  Reason: until the audit
    db-1

Planned 10 nodes: 2 would change, 1 frozen, 7 unchanged.

1 node would also receive what remains of an earlier change, in:
  /etc/motd
    web-1

1 waiting machine would be configured (profile mail):
  /etc/mail\\u{1b}
    mail-1

1 waiting machine may be configured:
    mail-2

1 machine would be updated after the first configuration:
    web-3

The update runs the hooks of: nginx (1 node).
New, waiting and reprovisioned machines receive the revision at once, whatever
the filters are.
The filters leave out 1 node (web-2). To complete the change, apply again
without that limit.
If the new content fails and stops the rollout, the site goes back to revision
aaaaaaaa, provided that this is safe.
Dry run: the command would publish revision bbbbbbbb at site lab (127.0.0.1:1) and update 2 nodes.
`);
    expect(JSON.parse((await apply([...flags, '--json'])).out)).toMatchObject({
      dryRun: true,
      published: false,
      untouched: ['web-1'],
      leftOut: { unchanged: 7, frozen: 1 },
      diff: { unchanged: 7 },
    });
  });

  it('starts no change if the revision is current and no node needs it', async () => {
    const { apply, calls } = setUp({
      ProposeRevision: () => ProposeRevisionResponse.create({ ...proposal, currentId: proposal.id }),
      PlanChange: () => page({ omitted: 1 }),
    });
    const { code, out } = await apply(['--undo-on-failure']);
    expect([code, calls.ApplyChange]).toEqual([0, undefined]);
    expect(out).toMatch(
      /bbbbbbbb is already current\..*publishes nothing new.*No node needs an update\.\n$/s,
    );
  });

  it('names what an undo withdraws and does not cover, and needs no --allow-breaking', async () => {
    const withdrawn = [
      { id: 'badc0de0-1', revision: proposal.currentId, commit: 'abc123', startedBy: 'eve' },
    ];
    const { run, calls } = setUp({
      ProposeUndo: () =>
        ProposeUndoResponse.create({ proposal, change: withdrawn[0], withdrawn, commit: 'def456' }),
      PlanChange: () =>
        page({ plan: { nodes: [web] }, broken: [{ identity: 'new-1', reason: 'PROFILE_LOST' }] }),
    });
    const { code, out } = await run(['apply', '--undo', 'badc', '--yes']);
    expect(code).toBe(0);
    expect(out).toContain('withdraws 1 change:\n  badc0de0  revision aaaaaaaa, commit abc123, by eve\n');
    expect(out).toContain('does not cover 1 configured node (PROFILE_LOST):\n    new-1\n');
    expect(calls.ApplyChange).toMatchObject([{ commit: 'def456', options: { undo: 'badc0de0-1' } }]);
  });

  it.each([
    [[], { batchSize: 1, batchPercent: 0, wait: { seconds: 1_800n } }],
    [['--batch', '5%', '--wait', '1m'], { batchSize: 0, batchPercent: 5, wait: { seconds: 60n } }],
  ])('gives an undo the pace of its change, unless the flags %j set another', async (flags, options) => {
    const defaults = { batchSize: 1, wait: { seconds: 1_800n } };
    const { run, calls } = setUp({
      ProposeUndo: () => ProposeUndoResponse.create({ proposal, change, defaults }),
    });
    await run(['apply', '--undo', 'c0ff', '--yes', ...flags]);
    expect(calls.ApplyChange).toMatchObject([{ options }]);
  });

  it('names the nodes that it freezes, and those whose freeze it ends', async () => {
    const frozen = { identity: 'db-1', result: DEFERRED, leftOutReason: 'FROZEN', reason: 'DEFERRED' };
    const { apply } = setUp({
      PlanChange: () =>
        page({
          plan: { nodes: [frozen, { ...web, unfrozen: true }] },
          broken: [{ identity: 'db-1', reason: 'DEFERRED' }],
        }),
    });
    const { code, out } = await apply(['--dry-run']);
    expect(code).toBe(1);
    expect(out).toContain('1 node would no longer be frozen:\n    web-1\n');
    expect(out).toContain('The revision freezes 1 configured node:\n    db-1\n');
  });

  it('asks again if a missing secret has appeared, and prints one document', async () => {
    const waiting = {
      identity: 'db-1',
      result: FAILED,
      reason: 'SECRET_MISSING',
      leftOutReason: 'SECRET_MISSING',
    };
    const { apply, calls } = setUp({
      ProposeRevision: (_, nth) =>
        ProposeRevisionResponse.create({ ...proposal, ...(nth > 1 && { currentId: proposal.id }) }),
      PlanChange: (_, nth) =>
        page({ plan: { nodes: nth === 1 ? [waiting, web] : [{ ...web, identity: 'db-1' }] } }),
    });
    const { code, out } = await apply(['--json'], { answer: 'y' });
    expect([code, JSON.parse(out).published]).toEqual([0, true]);
    expect(calls.ApplyChange).toMatchObject([
      { options: { skipped: ['db-1'] } },
      { options: { skipped: ['web-1'] } },
    ]);
  });
});

describe('a change', () => {
  it.each([
    [['--undo', 'abcd', '.']],
    [['--undo', 'abcd', '--revision', 'abcd']],
    [['--undo', 'abcd', '--undo-on-failure']],
    [['--undo', '']],
  ])('is refused for %j', async (flags) => {
    const { run, calls } = setUp();
    expect([(await run(['apply', ...flags])).code, calls]).toEqual([2, {}]);
  });

  it('keeps the first base if it has to propose again', async () => {
    const { apply, calls } = setUp({
      ProposeRevision: (_, nth) => ProposeRevisionResponse.create({ ...proposal, base: `base ${nth}` }),
      ApplyChange: (_, nth) =>
        nth === 1 ? fail(status.FAILED_PRECONDITION, 'CANDIDATE_UNKNOWN') : changeWith({})(),
    });
    expect(await apply(['--yes', '--detach', '--batch', '5%'])).toMatchObject({ code: 0, out: 'r1\n' });
    expect(calls.ApplyChange?.[1]).toMatchObject({ base: 'base 1', options: { batchPercent: 5 } });
  });

  it('is followed although the reply is lost', async () => {
    const { apply, calls } = setUp({
      ApplyChange: () => fail(status.UNAVAILABLE),
      GetChange: (_, nth) => (nth === 1 ? fail(status.UNAVAILABLE) : changeWith({})()),
    });
    const { code, out } = await apply(['--yes', '--json']);
    expect([code, calls.ApplyChange?.length]).toEqual([0, 1]);
    expect(JSON.parse(out)).toMatchObject({ change: change.id, id: 'r1', published: true });
  });

  it('is sent once more, with the same ID, if the request is lost', async () => {
    const { apply, calls } = setUp({
      ApplyChange: () => fail(status.UNAVAILABLE),
      GetChange: () => fail(status.NOT_FOUND, 'CHANGE_NOT_FOUND'),
    });
    expect(await apply(['--yes'])).toMatchObject({
      code: 4,
      err: expect.stringContaining('If the provisioner has received'),
    });
    expect(calls.ApplyChange).toEqual([calls.ApplyChange?.[0], calls.ApplyChange?.[0]]);
  });

  it('continues if the provisioner stays unreachable', async () => {
    const { apply } = setUp({ GetChange: () => fail(status.UNAVAILABLE) });
    expect(await apply(['--yes', '--wait', '1ms'])).toMatchObject({
      code: 4,
      err: expect.stringMatching(/Change \w{8} continues.*slipway profiles history/),
    });
  });

  it('is stopped by Ctrl-C, and then fails with its message', async () => {
    const stop = new AbortController();
    const { apply, calls } = setUp({
      GetChange: () => {
        stop.abort();
        const stopped = { stopReason: 'OPERATOR', stopMessage: 'eve stopped it' };
        return changeWith({ rollout: '', ...(calls.StopChange ? stopped : { active: true }) })();
      },
    });
    expect(await apply(['--yes'], { stop: stop.signal })).toMatchObject({
      code: 1,
      err: expect.stringContaining('eve stopped it'),
    });
  });

  it('is withdrawn by Ctrl-C while the provisioner checks it', async () => {
    const stop = new AbortController();
    const { apply, calls } = setUp({
      ApplyChange: () => {
        stop.abort();
        return new Promise(() => {});
      },
      StopChange: () => fail(status.NOT_FOUND, 'CHANGE_NOT_FOUND'),
    });
    expect(await apply(['--yes'], { stop: stop.signal })).toMatchObject({
      code: 1,
      err: expect.stringContaining('interrupted'),
    });
    expect(calls.GetChange).toBeUndefined();
  });

  it.each([
    [failed, '--undo c0ffee00'],
    [{ ...failed, undoChange: undefined }, '--revision aaaaaaaa'],
  ])('that fails prints its undo', async (rollout, flag) => {
    const { apply } = setUp({ GetRollout: () => rolloutWith(rollout) });
    const { code, out } = await apply(['--yes']);
    expect(code).toBe(1);
    expect(out).toContain(`  slipway apply ${flag} --provisioner 127.0.0.1:1 --insecure\n`);
  });

  it('that fails says if its undo goes back to failed content', async () => {
    const { apply } = setUp({ GetRollout: () => rolloutWith({ ...failed, undoFailedOn: 'web-9' }) });
    const { out, err } = await apply(['--yes', '--json']);
    expect(err).toContain('The undo goes back to content that has failed on web-9.');
    expect(JSON.parse(out).undoFailedOn).toBe('web-9');
  });
});

describe('--undo-on-failure', () => {
  const flags = ['--yes', '--undo-on-failure'];
  const undo = { id: 'dddddddd-1', revision: proposal.currentId, rollout: 'r2' };
  const undone: Handlers = {
    GetChange: ({ id }, nth) =>
      changeWith(
        id === undo.id ? undo : { undoOnFailure: true, active: nth < 3, undoneBy: nth < 3 ? '' : undo.id },
      )(),
    GetRollout: ({ id }) => rolloutWith(id === 'r1' ? failed : { ...finished, id, succeeded: 1 }),
  };

  it('follows the undo, and gives no advice on the failed rollout', async () => {
    const { code, out, err } = await setUp(undone).apply([...flags, '--json']);
    expect(code).toBe(1);
    expect(err).toMatch(/Change dddddddd undoes change c0ffee00\..*1 node: 1 updated/s);
    expect(err).not.toMatch(/slipway apply|still receive|resume/);
    expect(JSON.parse(out)).toMatchObject({
      id: 'r1',
      undoneBy: undo.id,
      continueCommand: '',
      undo: { id: 'r2' },
    });
  });

  it('leaves the undo running after Ctrl-C', async () => {
    const stop = new AbortController();
    const { apply, calls } = setUp({
      ...undone,
      GetRollout: ({ id }) => {
        if (id === 'r1') return rolloutWith(failed);
        stop.abort();
        return rolloutWith({ id, nodes: 1, state: RolloutState.RUNNING });
      },
    });
    const { code, out } = await apply(flags, { stop: stop.signal });
    expect([code, calls.StopChange, calls.StopRollout]).toEqual([1, undefined, undefined]);
    expect(out).toContain('The undo continues.');
  });

  it('says why the provisioner has declined, with the manual command', async () => {
    const { apply } = setUp({
      GetChange: changeWith({ undoDeclined: 'it timed out' }),
      GetRollout: () => rolloutWith(failed),
    });
    expect(await apply(flags)).toMatchObject({
      code: 1,
      out: expect.stringMatching(
        /not undone: it timed out\nTo undo the change, run:\n {2}slipway apply --undo c0ffee00/,
      ),
    });
  });
});

describe('with the released RPCs', () => {
  const plan = { nodes: [web], updatesEnabled: true, revision: proposal.id };
  const released: Handlers = {
    ListNodeRecords: () =>
      ListNodeRecordsResponse.create({ records: [{ identity: 'web-1', state: NodeState.CONFIRMED }] }),
    PlanCandidate: () => PlanCandidateResponse.create({ plan }),
    PublishRevision: () => ({ lateMembers: [] }),
    PlanNodes: () => PlanNodesResponse.create(plan),
    StartRollout: () => StartRolloutResponse.create({ rollout: { id: 'r1' } }),
  };
  const members = [
    { name: 'gone', version: '0.4.0', state: MemberState.DOWN },
    { name: 'b', version: '0.5.0', state: MemberState.ACTIVE },
  ];

  it.each<[string, Handlers]>([
    [
      'member b runs version 0.5.0',
      { GetStatus: () => GetStatusResponse.create({ version: '0.6.0', cluster: { members } }) },
    ],
    ['the provisioner runs version 0.6.0', { PlanChange: () => fail(status.UNIMPLEMENTED) }],
  ])('only a plain apply works if %s', async (problem, older) => {
    const { run, apply, calls } = setUp({ ...released, ...older });
    const refusal = { code: 1, out: '', err: expect.stringContaining(problem) };
    expect(await run(['apply', '--undo', 'abcd', '--yes'])).toMatchObject(refusal);
    expect(await apply(['--undo-on-failure', '--yes'])).toMatchObject(refusal);
    expect(calls.PublishRevision).toBeUndefined();
    expect(await apply(['--yes'])).toMatchObject({ code: 0 });
    expect([calls.ApplyChange, calls.StartRollout]).toMatchObject([undefined, [{ identities: ['web-1'] }]]);
  });

  it('update warns of the filtered changes since the last complete one', async () => {
    const changes = [
      { id: 'undone', published: true, outOfScope: 1, undoneBy: 'x' },
      { id: 'staged', published: true, outOfScope: 1 },
      { id: 'complete' },
      { id: 'earlier', published: true, outOfScope: 1 },
    ];
    const { run } = setUp({ ...released, ListChanges: () => ListChangesResponse.create({ changes }) });
    expect((await run(['update', '--all', '--dry-run'])).err).toBe(
      'warning: filters limited change staged; this update also delivers it to any selected node that lacks it\n',
    );
  });
});

it.each([
  [{ unfinished: 1, absent: 1 }, [], 1],
  [{ unfinished: 1, absent: 1 }, ['--allow-absent'], 0],
  [{ unfinished: 2, absent: 1 }, ['--allow-absent'], 1],
  [{ unfinished: 1, absent: 1, failed: 1 }, ['--allow-absent'], 1],
  [{ unfinished: 1, absent: 1, state: RolloutState.STOPPED }, ['--allow-absent'], 1],
])('after a rollout with %j, the flags %j give the exit code %d', async (counts, flags, code) => {
  const { apply, run } = setUp({ GetRollout: () => rolloutWith({ ...finished, nodes: 2, ...counts }) });
  expect((await apply(['--yes', ...flags])).code).toBe(code);
  expect((await run(['rollout', 'show', 'r1', '--follow', ...flags])).code).toBe(code);
});

it.each([
  [0, true],
  [1, false],
])('--allow-absent with %d updated nodes warns that the change is untried: %s', async (succeeded, warns) => {
  const counts = { nodes: succeeded + 1, succeeded, unfinished: 1, absent: 1 };
  const { apply } = setUp({ GetRollout: () => rolloutWith({ ...finished, ...counts }) });
  const { code, err } = await apply(['--yes', '--allow-absent']);
  expect([code, err.includes('no node has tried this change')]).toEqual([0, warns]);
});
