import { status } from '@grpc/grpc-js';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Transport } from '../../../client/transport.ts';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  Rollout,
  RolloutOperation,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { fromNoon, hostileTitle, plainView } from '../../../test/support/views.ts';
import { listItems, listLines } from './lines.ts';

const ended = { state: RolloutState.FINISHED, startedBy: 'ci', endedAt: fromNoon(0), nodes: 2, succeeded: 2 };
const update = Rollout.create({
  ...ended,
  id: '01900000-0001-7000-8000-000000000001',
  operation: RolloutOperation.UPDATE,
  change: 'c0ffee00-1',
  startedAt: fromNoon(-120),
});
const restart = Rollout.create({
  ...ended,
  id: '01900000-0002-7000-8000-000000000002',
  operation: RolloutOperation.RESTART,
  succeeded: 1,
  failed: 1,
  startedAt: fromNoon(-180),
});
const good = Change.create({
  id: 'c0ffee00-1',
  title: hostileTitle.typed,
  startedBy: 'ci',
  revision: 'abcdef0123',
  rollout: update.id,
  result: ChangeResult.SUCCEEDED,
  frozen: { first: ['db-1'], count: 1 },
  unfrozen: { first: ['a', 'b', 'c', 'd'], count: 30 },
});
const bad = Change.create({
  id: 'badc0de0-2',
  title: 'Add the role of the web servers, which greet visitors',
  startedBy: 'alice',
  startedAt: fromNoon(-60),
  revision: 'fedcba9876',
  result: ChangeResult.FAILED,
  undoRevision: good.revision,
  machines: { failed: 1, failures: [{ identity: 'web-1', reason: 'ACTIVATION_FAILED', message: 'exit 1' }] },
});

/** Answers in place of a provisioner. Without `changes`, it does not publish its profiles. */
function setUp(changes?: readonly Change[]) {
  const rollouts = [update, restart];
  const written: string[] = [];
  const fail = (code: status, reason = ''): never => {
    throw new RpcError(code, 'the cause', { reason });
  };
  const getChange = (id: string) => {
    const named = (each: Change) => [each.id, each.revision].some((name) => name.startsWith(id));
    return {
      change:
        (changes ?? fail(status.FAILED_PRECONDITION, 'PUBLISHING_OFF')).find(named) ?? fail(status.NOT_FOUND),
    };
  };
  const getRollout = (id: string) => {
    const code = id.length === update.id.length ? status.NOT_FOUND : status.INVALID_ARGUMENT;
    return { rollout: rollouts.find((each) => each.id === id) ?? fail(code), entries: [] };
  };
  const spy = vi.spyOn(Transport.prototype, 'call').mockImplementation(async ({ path }, request) => {
    const name = path.slice(path.lastIndexOf('/') + 1);
    const { id } = request as { id: string };
    if (name === 'ListRollouts') return { rollouts };
    if (!name.startsWith('Get')) written.push(`${name} ${id}`);
    if (name === 'StopChange') changes = changes?.map((each) => ({ ...each, active: false }));
    return name.endsWith('Change') ? getChange(id) : getRollout(id);
  });
  onTestFinished(() => spy.mockRestore());
  const run = (...argv: string[]) =>
    slipway(['rollout', ...argv, '--insecure', '--provisioner', '127.0.0.1:1']);
  return { run, written };
}

test('lists changes by title with their other effects, within 80 columns', () => {
  const lines = listLines(listItems([update, restart], [bad, good]), { ...plainView, columns: 80 });
  expect(`\n${lines.join('\n')}`).toMatchInlineSnapshot(`
    "
    ID             TITLE                              BY     AGE    NODES  RESULT
    badc0de0       Add the role of the web servers,   alice  1 min      0  failed
                   which greet visitors
                   Failed on 1 waiting machine: web-1.
    c0ffee00       a\\u{a}\\u{1b}[2J\\u{202e}<b>$&       ci     2 min      2  succeeded
                   Froze 1 node: db-1.
                   Ended the freeze of 30 nodes: a, b, c and 27 more.
    01900000-0002  Restart of 2 nodes                 ci     3 min      2  failed
                   1 restarted, 1 failed."
  `);
});

describe('an ID', () => {
  test.each(['c0ffee00', 'ABCDEF01', '01900000-0001', update.id])(
    '%s names the change and its rollout',
    async (id) => {
      const { run, written } = setUp([bad, good]);
      const { out } = await run('show', id);
      expect(out).toContain(`Change c0ffee00: ${hostileTitle.shown}\n`);
      expect(out).toMatch(/Froze 1 node: db-1\.\nEnded the freeze of 30 nodes: .*\nResult: succeeded\n$/);
      expect([(await run('stop', id)).code, (await run('resume', id)).code]).toEqual([0, 0]);
      expect(written).toEqual([`StopRollout ${update.id}`, `ResumeRollout ${update.id}`]);
    },
  );

  test.each([
    ['abc', 2],
    ['01900000', 2],
    ['ffff', 3],
    ['ffffffff-0000-7000-8000-000000000000', 3],
  ])('%s stops nothing, and gives the exit code %d', async (id, code) => {
    const { run, written } = setUp([bad, good]);
    expect([(await run('stop', id)).code, written]).toEqual([code, []]);
  });

  test('that starts both a rollout and another change is ambiguous', async () => {
    const { run, written } = setUp([{ ...bad, id: '01900000-0002-4' }]);
    expect([(await run('stop', '01900000-0002')).code, written]).toEqual([2, []]);
  });

  test('names a rollout of a provisioner that has no changes', async () => {
    const { run } = setUp();
    expect((await run('show', '01900000-0002')).out).toMatch(/: Restart of 2 nodes\n.*Result: failed\n$/s);
    expect((await run('show', 'c0ffee00')).code).toBe(3);
  });
});

describe('a change without a rollout', () => {
  test('shows its failed machines and its undo, and fails with --follow', async () => {
    const { run } = setUp([bad, good]);
    const { out, code } = await run('show', 'badc0de0', '--follow');
    expect(out).toMatch(
      /web-1 failed: ACTIVATION_FAILED\n {2}exit 1\n.*slipway apply --undo badc0de0 .*Result: failed/s,
    );
    expect(code).toBe(1);
    expect(JSON.parse((await run('show', 'badc0de0', '--json')).out)).toMatchObject({
      change: bad.id,
      result: 'FAILED',
      results: [],
      machines: { failed: 1 },
    });
  });

  test('can be stopped, but not resumed', async () => {
    const { run, written } = setUp([{ ...bad, active: true }]);
    expect([(await run('stop', 'badc')).code, (await run('resume', 'badc')).code]).toEqual([0, 1]);
    expect(written).toEqual([`StopChange ${bad.id}`]);
  });
});

test.each([
  [{ failed: 1 }, ['--allow-absent'], 1],
  [{ unfinished: 1 }, [], 1],
  [{ unfinished: 1 }, ['--allow-absent'], 0],
  [{ skipped: 1 }, [], 0],
])(
  'after a good rollout, the machines %j and the flags %j give the exit code %d',
  async (machines, flags, code) => {
    const { run } = setUp([Change.create({ ...good, machines })]);
    expect((await run('show', update.id, '--follow', ...flags)).code).toBe(code);
  },
);
