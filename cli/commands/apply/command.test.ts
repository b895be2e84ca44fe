import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Transport } from '../../../client/transport.ts';
import {
  ApplyChangeResponse,
  Change,
  GetChangeResponse,
  ListChangesResponse,
  PlanChangeResponse,
  ProposeUndoResponse,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ListNodeRecordsResponse, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { ListProfileInputsResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { PlanNodesResponse, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  ChangeResult,
  ListRevisionsResponse,
  ProposeRevisionResponse,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  GetRolloutResponse,
  RolloutOperation,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { type SlipwayOptions, slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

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

const failedMachine = {
  rollout: '',
  result: ChangeResult.FAILED,
  stopReason: 'FIRST_CONFIGURATION_FAILED',
  undoRevision: proposal.currentId,
  machines: {
    failed: 1,
    failures: [{ identity: 'new-1', reason: 'ACTIVATION_FAILED', message: 'exit 1\nbad\u001b' }],
  },
};

const fail = (code: status, reason = ''): never => {
  throw new RpcError(code, 'the cause', { reason });
};
const page = ({ plan, ...rest }: NonNullable<Parameters<typeof PlanChangeResponse.create>[0]>) =>
  PlanChangeResponse.create({ matching: 1, plan: { updatesEnabled: true, ...plan }, ...rest });
const changeWith = (fields: object) => () => GetChangeResponse.create({ change: { ...change, ...fields } });
const rolloutWith = (fields: object) => GetRolloutResponse.create({ rollout: { id: 'r1', ...fields } });

const defaults: Handlers = {
  GetStatus: () => GetStatusResponse.create({ site: 'lab', version: '0.7.0', ready: true }),
  ProposeRevision: () => ProposeRevisionResponse.create(proposal),
  ListRevisions: () => ListRevisionsResponse.create(),
  GetRevisionFiles: () => ({
    files: {
      profilesFile: 'profiles.yaml',
      files: [{ path: 'profiles.yaml', content: Buffer.from(`${profiles}#`) }],
    },
  }),
  ListProfileInputs: () => ListProfileInputsResponse.create({ appliedFilters: ['identities'] }),
  ListNodeRecords: () =>
    ListNodeRecordsResponse.create({ records: [{ identity: 'web-2' }], appliedFilters: ['identities'] }),
  PlanChange: () => page({ plan: { nodes: [web] } }),
  ApplyChange: () => ApplyChangeResponse.create({ change }),
  ListChanges: () => ListChangesResponse.create(),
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

  it('warns once about the dialled nodes on which it would run hooks', async () => {
    const effects = { rulesKnown: true, services: ['firewall'] };
    const dialled = { ...web, effects: { ...effects, mayBlockPort: true } };
    const nodes = [dialled, { ...dialled, identity: 'web-2' }, { ...web, effects, identity: 'web-3' }];
    const { apply } = setUp({ PlanChange: () => page({ plan: { nodes }, outOfScope: ['web-2'] }) });
    const { code, out, err } = await apply(['--dry-run', '--exclude', 'web-2']);
    expect(code).toBe(0);
    expect(`${out}${err}`.match(/^.*dialled.*$/gm)).toEqual([
      expect.stringMatching(/^warning: 1 dialled node \(web-1\).*call_home/),
    ]);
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
Change: Edit the profiles
  changed  profiles.yaml

1 node would change (profile web): web-1
  changed  /etc/motd
  Runs the hooks of: nginx.

1 node frozen (profile held): db-1
  Reason: until the audit

Left out now, but changed by a later update:
1 node would change (profile web): web-2
  changed  /etc/motd
  Runs the hooks of: nginx.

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

Planned 10 nodes: 2 would change, 1 frozen, 7 unchanged.
The update runs the hooks of: nginx (1 node).
New, waiting and reprovisioned machines receive the change at once, whatever the
filters are.
The filters leave out 1 node (web-2). To complete the change, apply again
without that limit.
If the new content fails, the site undoes the change, provided that is safe.
Dry run: the command would apply the change at site lab (127.0.0.1:1) and update
2 nodes.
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
      /profiles is already current\..*publishes nothing new.*No node needs an update\.\n$/s,
    );
  });

  it('names what an undo withdraws and does not cover, and needs no --allow-breaking', async () => {
    const withdrawn = [
      { id: 'badc0de0-1', revision: proposal.currentId, commit: 'abc123', startedBy: 'eve', title: 'Tune' },
    ];
    const { run, calls } = setUp({
      ProposeUndo: () =>
        ProposeUndoResponse.create({ proposal, change: withdrawn[0], withdrawn, commit: 'def456' }),
      PlanChange: () =>
        page({ plan: { nodes: [web] }, broken: [{ identity: 'new-1', reason: 'PROFILE_LOST' }] }),
    });
    const { code, out } = await run(['apply', '--undo', 'badc', '--yes']);
    expect(code).toBe(0);
    expect(out).toContain('withdraws 1 change:\n  badc0de0 Tune, commit abc123, by eve\n');
    expect(out).toContain('do not cover 1 configured node (PROFILE_LOST):\n    new-1\n');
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
    expect(out).toContain('The change freezes 1 configured node:\n    db-1\n');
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

  it('that fails prints its undo', async () => {
    const { apply } = setUp({ GetRollout: () => rolloutWith({ ...failed, undoChange: change.id }) });
    const { code, out } = await apply(['--yes']);
    expect(code).toBe(1);
    expect(out).toContain('  slipway apply --undo c0ffee00 --provisioner 127.0.0.1:1 --insecure\n');
  });

  it('that fails says if its undo goes back to failed content', async () => {
    const { apply } = setUp({ GetRollout: () => rolloutWith({ ...failed, undoFailedOn: 'web-9' }) });
    const { out, err } = await apply(['--yes', '--json']);
    expect(err).toContain('The undo goes back to content that has failed on web-9.');
    expect(JSON.parse(out).undoFailedOn).toBe('web-9');
  });
});

describe('the diff', () => {
  const revisionWith = (text: string) => profiles.replace('content: a', text);
  const stored: Readonly<Record<string, string>> = {
    [proposal.currentId]: 'profiles: [{ name: held, match: { identity: "*" }, defer: frozen }]',
    old: revisionWith('content: old'),
    older: revisionWith('content: older'),
  };
  const motd = { ...web, changed: ['motd'], effects: { rulesKnown: true, services: ['app'] } };

  /** @param revisions the revision that each node has */
  function withNodes(
    revisions: Readonly<Record<string, string>>,
    plan: object = motd,
    outOfScope: string[] = [],
  ) {
    const named = ({ filter }: Request) => (filter as { identities: string[] }).identities;
    const appliedFilters = ['identities'];
    return setUp({
      PlanChange: () =>
        page({
          plan: { nodes: Object.keys(revisions).map((identity) => ({ ...plan, identity })) },
          outOfScope,
        }),
      GetRevisionFiles: ({ id }) => {
        const content = Buffer.from(stored[String(id)] ?? fail(status.NOT_FOUND));
        return { files: { profilesFile: 'profiles.yaml', files: [{ path: 'profiles.yaml', content }] } };
      },
      ListNodeRecords: (request) =>
        ListNodeRecordsResponse.create({
          appliedFilters,
          records: named(request).map((identity) => ({
            identity,
            revision: `${revisions[identity]}-5ec2e7`,
          })),
        }),
      ListProfileInputs: (request) =>
        ListProfileInputsResponse.create({
          appliedFilters,
          nodes: named(request).map((identity) => ({ identity, factsJson: '{}', extensionsJson: '{}' })),
        }),
    });
  }

  it("starts from the node's own revision, and is followed by what runs, without a revision or a rollout", async () => {
    const { out, err } = await withNodes({ 'web-1': 'old' }).apply(['--yes', '-m', 'Greet']);
    expect(err + out).toBe(`Site lab at 127.0.0.1:1
Change: Greet

1 node would change (profile web): web-1
--- motd
+++ motd
@@ -1,1 +1,1 @@
-old
\\ No newline at end of file
+a
\\ No newline at end of file
  Runs the hooks of: app.

New, waiting and reprovisioned machines receive the change at once.
Change c0ffee00 started. It continues without this terminal; Ctrl-C stops it.
1 node: 1 updated
`);
  });

  it('has the revision and the rollout with --verbose', async () => {
    const { out } = await withNodes({ 'web-1': 'old' }).apply(['--yes', '--verbose']);
    expect(out).toMatch(
      /Revision bbbbbbbb replaces aaaaaaaa\..*Published revision bbbbbbbb\..*Started rollout r1\./s,
    );
  });

  it('differs for nodes on different revisions, but not in the JSON document', async () => {
    const { out, err } = await withNodes({ 'web-1': 'old', 'web-2': 'older' }).apply(['--dry-run', '--json']);
    expect(err).toMatch(/web-1, web-2\nOn web-1:\n.*-old\n.*On web-2:\n.*-older\n/s);
    expect(JSON.parse(out).diff.groups).toMatchObject([
      { nodes: ['web-1', 'web-2'], old: { result: 'DEFERRED' } },
    ]);
  });

  it("calls no file new if the node's revision is no longer stored", async () => {
    const { out } = await withNodes({ 'web-1': 'evicted' }).apply(['--dry-run']);
    expect(out).toMatch(/--- \(not known\)\n\+\+\+ motd\n.*\n {2}changed {2}motd\n/s);
  });

  it('is followed by every path that it does not show', async () => {
    const effects = { rulesKnown: true, restored: ['/etc/issue'] };
    const plan = { ...motd, added: ['(TLS certificate)'], changed: ['motd', 'password'], effects };
    const { out } = await withNodes({ 'web-1': 'old' }, plan).apply(['--dry-run']);
    expect(out).toContain(
      'file\n  added     (TLS certificate)\n  changed   password\n  restored  /etc/issue\n',
    );
  });

  it('is that for new machines if no node would change', async () => {
    const { out } = await withNodes(
      { 'web-1': 'old' },
      { result: PlanResult.UNCHANGED, fingerprint: 'f' },
    ).apply(['--dry-run']);
    expect(out).toMatch(/For new machines, compared with the previous profiles:\n---.*\n\+a\n/s);
  });

  it('is shown once, even if only the nodes outside the filters have it', async () => {
    const revisions = { 'web-1': 'old', 'web-2': 'old' };
    for (const outOfScope of [['web-2'], ['web-1', 'web-2']]) {
      const { out } = await withNodes(revisions, motd, outOfScope).apply(['--dry-run', '--from', 'web-3']);
      expect(out.match(/^-old$/gm)).toHaveLength(1);
    }
  });
});

describe('the request', () => {
  const plannedAt = new Date(5_000);

  it("has the selected and the booting nodes of all pages, and the first page's time", async () => {
    const pages = [
      page({ plan: { nextPageToken: '1', nodes: [web] }, plannedAt }),
      page({
        plan: { nodes: [{ ...web, identity: 'web-2' }] },
        outOfScope: ['web-2'],
        booting: ['web-3'],
        plannedAt: new Date(),
      }),
    ];
    const { apply, calls } = setUp({ PlanChange: ({ pageToken }) => pages[Number(pageToken)] });
    await apply(['--yes']);
    expect(calls.ApplyChange?.[0]?.reviewed).toEqual({ identities: ['web-1', 'web-3'], plannedAt });
  });

  it.each([
    ['too many nodes', { plannedAt, booting: Array<string>(100_001).fill('n') }],
    ['too many bytes', { plannedAt, booting: Array<string>(70_000).fill('n'.repeat(250)) }],
  ])('has no reviewed nodes for %s', async (_, fields) => {
    const { apply, calls } = setUp({ PlanChange: () => page(fields) });
    expect((await apply(['--yes'])).code).toBe(0);
    expect(calls.ApplyChange?.map(({ reviewed }) => reviewed)).toEqual([undefined]);
  });

  it("reports a helper's node that the provisioner leaves out", async () => {
    const fields = { plannedAt, plan: { nodes: [web] }, leftOut: { helper: 1 } };
    const { apply, calls } = setUp({ PlanChange: () => page(fields) });
    const { out } = await apply(['--yes']);
    expect(out).toContain('leaves out 1 node that the helper configures. Use "slipway update"');
    expect(calls.ApplyChange).toMatchObject([{ options: { skipped: [] } }]);
  });

  it.each([[' '], ['two\nlines'], ['x'.repeat(201)]])('is not sent with the message %j', async (message) => {
    const { apply, calls } = setUp();
    expect([(await apply(['--yes', '--message', message])).code, calls]).toEqual([2, {}]);
  });
});

describe('the result', () => {
  const { FAILED, INCOMPLETE, SUCCEEDED } = ChangeResult;

  it.each([
    [{ result: SUCCEEDED, machines: { configured: 1, skipped: 1 } }, [], 0],
    [{ result: INCOMPLETE, machines: { unfinished: 1 } }, [], 1],
    [{ result: INCOMPLETE, machines: { unfinished: 1 }, rollout: '' }, [], 1],
    [{ result: INCOMPLETE, machines: { unfinished: 1 } }, ['--allow-absent'], 0],
    [{ result: FAILED, machines: { failed: 1 } }, ['--allow-absent'], 1],
    [{ result: FAILED }, ['--allow-absent'], 1],
    [{ result: FAILED, rollout: '' }, ['--detach'], 1],
    [{ result: INCOMPLETE, leftOut: { unreviewed: 1 } }, ['--allow-absent'], 1],
    [{ result: INCOMPLETE, leftOut: { unreviewed: 1 }, rollout: '' }, [], 1],
    [{ active: true, leftOut: { unreviewed: 1 } }, ['--detach'], 1],
    [{ active: true, machines: { awaited: 1 }, rollout: '' }, ['--detach'], 0],
  ])('%j with the flags %j gives the exit code %d', async (fields, flags, code) => {
    expect((await setUp({ GetChange: changeWith(fields) }).apply(['--yes', ...flags])).code).toBe(code);
  });

  it.each([
    ['', 1],
    ['another', 0],
  ])(
    'names a machine on which the change of the commit %j still fails, and exits with %d',
    async (commit, code) => {
      const change = { id: 'c0ffee00', revision: 'same', commit, machines: { stillFailing: ['new-1'] } };
      const { apply } = setUp({
        ProposeRevision: () => ProposeRevisionResponse.create({ id: 'same', currentId: 'same' }),
        ListChanges: () => ({ changes: [Change.create(change)] }),
      });
      expect(await apply(['--yes'])).toMatchObject({
        code,
        err: expect.stringContaining('still fails on new-1'),
      });
    },
  );

  it('advises to apply again if the review did not show a node', async () => {
    const { apply } = setUp({ GetChange: changeWith({ leftOut: { unreviewed: 2 } }) });
    expect((await apply(['--yes'])).err).toMatch(/2 nodes became outdated after its review; apply again\n$/);
  });

  it.each(['', 'r1'])(
    'waits for the machines of a change with the rollout %j, and shows their failures',
    async (rollout) => {
      const waiting = { rollout, active: true, machines: { awaited: 1 }, leftOut: { unconfirmed: 1 } };
      const ended = { ...failedMachine, ...(rollout && { rollout, stopReason: '' }) };
      const { apply } = setUp({
        PlanChange: () => page({ admitted: [{ identity: 'new-1' }] }),
        GetChange: (_, nth) => changeWith(nth < 3 ? waiting : ended)(),
      });
      const { code, out, err } = await apply(['--yes', '--json']);
      expect(err).toContain(`Waiting for the first configuration of 1 machine.
new-1 failed: ACTIVATION_FAILED: exit 1
  bad\\u{1b}
1 waiting machine: 0 configured, 1 failed
`);
      expect(err).toContain('  slipway apply --undo c0ffee00 ');
      expect(err).not.toContain('Left out');
      expect([code, JSON.parse(out)]).toMatchObject([
        1,
        { machines: failedMachine.machines, undoChange: change.id },
      ]);
    },
  );

  it('names a failing node that it leaves out in the document', async () => {
    const failing = { identity: 'db-1', leftOutReason: 'UNCHANGED', findings: [{ code: 'ROLLBACK_FAILED' }] };
    const { apply } = setUp({
      PlanChange: () => page({ plan: { nodes: [failing, web] }, withFindings: ['db-1'] }),
    });
    const { code, out } = await apply(['--yes', '--json']);
    expect([code, JSON.parse(out).leftOutFailing]).toEqual([1, ['db-1']]);
  });
});

describe('--undo-on-failure', () => {
  const flags = ['--yes', '--undo-on-failure'];
  const freezes = { unfrozen: { first: ['db-1'], count: 1 }, frozen: { first: ['db-2', 'db-3'], count: 22 } };
  const undo = { id: 'dddddddd-1', revision: proposal.currentId, rollout: 'r2', ...freezes };
  const changes = [
    { ...change, title: 'Freeze db-1', startedBy: 'ci', undoneBy: undo.id },
    {
      id: 'badc0de0-1',
      title: 'Tune\u001b[2J',
      author: 'Ann',
      startedBy: 'ci',
      published: true,
      undoneBy: undo.id,
    },
    { id: 'good0000-1', title: 'Stays', published: true },
  ];
  const undone: Handlers = {
    ListChanges: () => ListChangesResponse.create({ changes }),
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

  it('names all that the undo takes back and brings back', async () => {
    const { out, err } = await setUp(undone).apply([...flags, '--json']);
    expect(err).toContain(`The undo withdraws 2 changes:
  c0ffee00 Freeze db-1, by ci
  badc0de0 Tune\\u{1b}[2J, by Ann (applied by ci)
The undo ends the freeze of 1 node: db-1.
The undo freezes 22 nodes: db-2, db-3 and 20 more.
`);
    expect(JSON.parse(out).undo).toMatchObject({ withdrawn: [change.id, 'badc0de0-1'], ...freezes });
  });

  it('follows the undo of a change that has failed without a rollout', async () => {
    const ended = { ...failedMachine, undoOnFailure: true, undoneBy: undo.id, undoRevision: '' };
    const { apply } = setUp({
      ...undone,
      GetChange: ({ id }) => changeWith(id === undo.id ? undo : ended)(),
    });
    const { code, out } = await apply([...flags, '--json']);
    expect([code, JSON.parse(out)]).toMatchObject([1, { undoneBy: undo.id, undo: { id: 'r2' } }]);
  });

  it('is dropped from the command that continues, which publishes nothing', async () => {
    const { apply } = setUp({ GetRollout: () => rolloutWith(failed) });
    const { out } = await apply(flags);
    expect(out).toMatch(
      /slipway apply \S+ --yes --insecure .* --from web-2\n.*\n {2}slipway rollout resume c0ffee00\n/,
    );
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

describe('after a filtered change', () => {
  const plan = { nodes: [web], updatesEnabled: true, revision: proposal.id };
  const fleet: Handlers = {
    ListNodeRecords: () =>
      ListNodeRecordsResponse.create({ records: [{ identity: 'web-1', state: NodeState.CONFIRMED }] }),
    PlanNodes: () => PlanNodesResponse.create(plan),
  };

  it('update warns of the filtered changes since the last complete one', async () => {
    const changes = [
      { id: 'undone', published: true, outOfScope: 1, undoneBy: 'x' },
      { id: 'staged', published: true, outOfScope: 1 },
      { id: 'complete' },
      { id: 'earlier', published: true, outOfScope: 1 },
    ];
    const { run } = setUp({ ...fleet, ListChanges: () => ListChangesResponse.create({ changes }) });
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
