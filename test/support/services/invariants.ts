// The invariants of the property test for services. Each applies after one update.

import { join } from 'node:path';
import { expect } from 'vitest';
import { contentOf } from './model-daemon.ts';
import type { HookCall, ModelMachine } from './model-machine.ts';
import type { Profile, Round } from './scenarios.ts';

/** One update, and the state of the machine before it. */
export interface Step {
  readonly machine: ModelMachine;
  readonly round: Round;
  readonly before: Profile;
  readonly attempted: Profile;
  readonly wasCurrent: readonly boolean[];
  readonly earlierProblems: ModelMachine['problems'];
}

export function expectServicesToMatchFiles({ machine, before, attempted, wasCurrent }: Step): void {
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
export function expectNoFalseAlarm({ machine, round, before, attempted, earlierProblems }: Step): void {
  if (round.fault !== undefined || losesHook(round) || earlierProblems.length > 0) return;
  if ([...before, ...attempted].some((entry) => entry?.deactivate === false)) return;
  if (machine.daemons.some(({ traits }, index) => traits.isSticky && attempted[index]?.content === 'block'))
    return;
  expect(machine.problems).toEqual([]);
}

export function expectProblemsToPersist({ machine, earlierProblems }: Step): void {
  const untouched = earlierProblems.filter(
    ({ daemon }) => !machine.calls.some((call) => call.daemon === daemon),
  );
  const kinds = (problems: Step['earlierProblems']) => problems.map(({ name, problem }) => [name, problem]);
  expect(kinds(machine.problems)).toEqual(expect.arrayContaining(kinds(untouched)));
}

/** The node regains its connection if the site is up, and the hooks that can end the block work. */
export function expectConnection({ machine, round, before, attempted }: Step): void {
  if (round.fault !== undefined || round.outage !== undefined || losesHook(round)) return;
  const canUnblock = machine.daemons.every(({ traits }, index) => {
    const entry = attempted[index];
    return entry?.content !== 'block' || (entry.deactivate && !(traits.isSticky && before[index]));
  });
  if (canUnblock) expect(machine.isBlocked).toBe(false);
}

export function expectChecksLast({ machine, attempted }: Step): void {
  const { calls, hasNewFiles } = machine;
  const last = calls.findLastIndex(({ hook }) => hook !== 'check');
  const checked = calls.slice(last + 1).map(({ daemon }) => daemon);
  const needingCheck = hasNewFiles
    ? calls.filter(({ daemon, hook }) => hook === 'activate' && attempted[daemon]?.check)
    : calls.filter(({ hook, hasNewFiles }) => hook === 'check' && !hasNewFiles);
  expect(checked).toEqual(expect.arrayContaining(needingCheck.map(({ daemon }) => daemon)));
}

/** A killed agent runs the same hooks as one that keeps running, and repeats only checks. */
export function expectEachHookOnce({ machine, round }: Step, uninterrupted: readonly HookCall[]): void {
  const others = (calls: readonly HookCall[]) => calls.filter(({ hook }) => hook !== 'check');
  if (round.crash?.kind === 'KILL') expect(others(machine.calls)).toEqual(others(uninterrupted));
}

export async function expectFailureToBeReported({ machine, earlierProblems }: Step): Promise<void> {
  const added = machine.problems.filter(
    ({ run_id }) => !earlierProblems.some((each) => each.run_id === run_id),
  );
  expect((await machine.failure()) === undefined).toBe(machine.hasNewFiles);
  expect(await machine.rollbackFailed()).toBe(added.some(({ problem }) => problem === 'NOT_RESTORED'));
}

/** Applies to the services that keep their name, because the hook that stops a dropped one can be `activate` too. */
export function expectNoRepeatedActivation({ machine, before, attempted }: Step): void {
  const activated = machine.calls
    .filter(({ hook, hasNewFiles }) => hook === 'activate' && hasNewFiles)
    .map(({ daemon }) => daemon)
    .filter((index) => (before[index] ?? attempted[index])?.alias === attempted[index]?.alias);
  expect(activated).toEqual([...new Set(activated)]);
}

function losesHook({ crash }: Round): boolean {
  return crash !== undefined && crash.kind !== 'KILL';
}
