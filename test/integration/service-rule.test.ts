// Tests the rule for services as an invariant of the real activation: each service runs with the files that are on disk,
// or is stopped if the profile has dropped it, or else the node reports it. FC_RUNS and FC_SEED select other cases.

import { join } from 'node:path';
import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { contentOf } from '../support/services/model-daemon.js';
import { type HookCall, ModelMachine } from '../support/services/model-machine.js';
import { edit, type Profile, type Round, type Scenario, scenarios } from '../support/services/scenarios.js';

const kernel = vi.hoisted(() => ({ onChange: () => {}, bootId: 'boot' }));

vi.mock('node:fs', async (importOriginal) => {
  const fs = await importOriginal<Record<string, (...args: unknown[]) => unknown>>();
  const observed = ['renameSync', 'rmSync', 'unlinkSync'].map((name) => [
    name,
    (...args: unknown[]) => {
      kernel.onChange();
      return fs[name]?.(...args);
    },
  ]);
  return {
    ...fs,
    ...Object.fromEntries(observed),
    readFileSync: (path: unknown, ...rest: unknown[]) =>
      path === '/proc/sys/kernel/random/boot_id' ? kernel.bootId : fs.readFileSync?.(path, ...rest),
  };
});

// Copying a file's ACL and collecting the facts start processes, which would take most of the test's time.
vi.mock('../../shared/files/metadata.js', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  copyMetadata: () => ({ hasSameAcl: true }),
}));
vi.mock('../../services/agent/platform/facts.js', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  readFactsJson: async () => '{}',
}));

// The model's power cut loses no data, so it needs no disk.
vi.stubEnv('TMPDIR', '/dev/shm');

/** One update, and the state of the machine before it. */
interface Step {
  readonly machine: ModelMachine;
  readonly round: Round;
  readonly before: Profile;
  readonly attempted: Profile;
  readonly wasCurrent: readonly boolean[];
  readonly earlierProblems: ModelMachine['problems'];
}

function expectServicesToMatchFiles({ machine, before, attempted, wasCurrent }: Step): void {
  const installed = machine.hasNewFiles ? attempted : before;
  for (const [index, daemon] of machine.daemons.entries()) {
    const entry = installed[index];
    const directory = entry && join(machine.allowed, `${index}${entry.directory}`);
    if (directory !== undefined) expect(contentOf(directory)).toContain(`conf=${entry?.content}`);
    if (machine.problems.some((problem) => problem.daemon === index)) continue;
    const dropped = entry === undefined ? before[index] : undefined;
    const state = daemon.isRunning ? (daemon.isCurrent ? 'current' : 'stale') : 'stopped';
    if (entry !== undefined)
      expect([state, daemon.state.directory], `daemon ${index}`).toEqual(['current', directory]);
    else if (dropped?.deactivate) expect(state, `dropped daemon ${index}`).toBe('stopped');
    else if (dropped === undefined && wasCurrent[index]) expect(state, `own daemon ${index}`).toBe('current');
    else expect(state, `daemon ${index}`).not.toBe('stale');
  }
}

/** With working hooks that can stop each service, neither bad content nor an outage nor a killed agent leaves a problem. */
function expectNoFalseAlarm({ machine, round, before, attempted, earlierProblems }: Step): void {
  if (round.fault !== undefined || round.crash?.kind === 'POWER_CUT' || earlierProblems.length > 0) return;
  if ([...before, ...attempted].some((entry) => entry?.deactivate === false)) return;
  if (machine.daemons.some(({ traits }, index) => traits.isSticky && attempted[index]?.content === 'block'))
    return;
  expect(machine.problems).toEqual([]);
}

function expectProblemsToPersist({ machine, earlierProblems }: Step): void {
  const untouched = earlierProblems.filter(
    ({ daemon }) => !machine.calls.some((call) => call.daemon === daemon),
  );
  const kinds = (problems: Step['earlierProblems']) => problems.map(({ name, problem }) => [name, problem]);
  expect(kinds(machine.problems)).toEqual(expect.arrayContaining(kinds(untouched)));
}

/** The node regains its connection if the site is up, and the hooks that can end the block work. */
function expectConnection({ machine, round, before, attempted }: Step): void {
  if (round.fault !== undefined || round.outage !== undefined || round.crash?.kind === 'POWER_CUT') return;
  const canUnblock = machine.daemons.every(({ traits }, index) => {
    const entry = attempted[index];
    return entry?.content !== 'block' || (entry.deactivate && !(traits.isSticky && before[index]));
  });
  if (canUnblock) expect(machine.isBlocked).toBe(false);
}

function expectChecksLast({ machine, attempted }: Step): void {
  const { calls, hasNewFiles } = machine;
  const last = calls.findLastIndex(({ hook }) => hook !== 'check');
  const checked = calls.slice(last + 1).map(({ daemon }) => daemon);
  const needingCheck = hasNewFiles
    ? calls.filter(({ daemon, hook }) => hook === 'activate' && attempted[daemon]?.check)
    : calls.filter(({ hook, hasNewFiles }) => hook === 'check' && !hasNewFiles);
  expect(checked).toEqual(expect.arrayContaining(needingCheck.map(({ daemon }) => daemon)));
}

/** A killed agent runs the same hooks as one that keeps running, and repeats only checks. */
function expectEachHookOnce({ machine, round }: Step, uninterrupted: readonly HookCall[]): void {
  const others = (calls: readonly HookCall[]) => calls.filter(({ hook }) => hook !== 'check');
  if (round.crash?.kind === 'KILL') expect(others(machine.calls)).toEqual(others(uninterrupted));
}

async function expectFailureToBeReported({ machine, earlierProblems }: Step): Promise<void> {
  const added = machine.problems.filter(
    ({ run_id }) => !earlierProblems.some((each) => each.run_id === run_id),
  );
  expect((await machine.failure()) === undefined).toBe(machine.hasNewFiles);
  expect(await machine.rollbackFailed()).toBe(added.some(({ problem }) => problem === 'NOT_RESTORED'));
}

async function play({ daemons, rounds }: Scenario): Promise<void> {
  const machine = new ModelMachine(daemons, kernel);
  let before: Profile = [];
  try {
    await machine.enrol();
    for (const round of rounds) {
      const attempted = edit(before, round, daemons);
      const wasCurrent = machine.daemons.map(({ isCurrent }) => isCurrent);
      const step = { machine, round, before, attempted, wasCurrent, earlierProblems: machine.problems };
      const uninterrupted = await machine.update(attempted, round);
      expectServicesToMatchFiles(step);
      expectNoFalseAlarm(step);
      expectProblemsToPersist(step);
      expectConnection(step);
      expectChecksLast(step);
      expectEachHookOnce(step, uninterrupted);
      await expectFailureToBeReported(step);
      // A node that stays cut off receives no further update.
      if (machine.isBlocked) return;
      if (machine.hasNewFiles) before = attempted;
    }
  } finally {
    await machine.end();
  }
}

test('each service matches the files on disk, or the node reports it', { timeout: 3_600_000 }, async () => {
  const numRuns = 5 * Number(process.env.FC_RUNS ?? 20);
  await fc.assert(fc.asyncProperty(scenarios, play), { numRuns, seed: Number(process.env.FC_SEED ?? 1) });
});
