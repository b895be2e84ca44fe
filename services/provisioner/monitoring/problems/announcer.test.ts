import { expect, it } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { sampleProblem } from '../../../../test/support/provisioning-events.ts';
import type { SiteProblem } from '../../model/problem.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { ProblemAnnouncer } from './announcer.ts';

const warning: SiteProblem = { ...sampleProblem, severity: 'WARNING' };
const [started, ended] = ['PROBLEM_STARTED', 'PROBLEM_ENDED'];

function site() {
  let now = 0;
  const store = new MemoryKeyedStore();
  const members = new Map<string, ProblemAnnouncer>();
  const types: string[] = [];
  const clock = { ...systemClock, monotonic: () => now };
  /** Runs the named members, each seeing the given problems, and stops the others. */
  const run = async (seconds: number, seen: Record<string, SiteProblem[]>) => {
    for (const name of members.keys()) if (!(name in seen)) members.delete(name);
    for (const end = now + seconds * 1000; now < end; now += 5_000) {
      await Promise.all(
        Object.entries(seen).map(([member, problems]) => {
          const announcer =
            members.get(member) ??
            new ProblemAnnouncer({
              store,
              member,
              clock,
              isLive: (name) => members.has(name),
              events: { publish: ({ type }) => void types.push(type) },
            });
          members.set(member, announcer);
          announcer.observe(problems);
          return announcer.announce();
        }),
      );
    }
    return types.splice(0);
  };
  return run;
}

it('announces the start, an escalation and the end once for all members', async () => {
  const run = site();
  expect(await run(600, { a: [warning], b: [warning] })).toEqual([started]);
  expect(await run(600, { a: [], b: [{ ...warning, message: 'another count' }] })).toEqual([]);
  expect(await run(600, { b: [warning], c: [sampleProblem] })).toEqual([started]);
  expect(await run(60, { b: [], c: [] })).toEqual([ended]);
});

it('repeats no start after a restart, and announces an end that it missed', async () => {
  const run = site();
  await run(60, { a: [warning] });
  await run(60, {});
  expect([await run(15, { a: [] }), await run(60, { a: [warning] })]).toEqual([[], []]);
  await run(60, {});
  expect(await run(60, { a: [] })).toEqual([ended]);
});

it("ends a member's problem only if the member stays away", async () => {
  const run = site();
  await run(600, { a: [warning], b: [] });
  expect([await run(120, { b: [] }), await run(300, { b: [] })]).toEqual([[], [ended]]);
});

it('ignores a brief problem, and damps one that flaps', async () => {
  const run = site();
  const types = [await run(5, { a: [warning] }), await run(60, { a: [] })];
  for (let round = 0; round < 50; round++)
    types.push(await run(60, { a: [warning] }), await run(60, { a: [] }));
  expect(types.flat()).toEqual([started, ended, started]);
});

it('announces a tenfold growth, and again only after an hour at a lower level', async () => {
  const run = site();
  const at = (seconds: number, affected: number) =>
    run(seconds, { a: [{ ...warning, affected }], b: [warning] });
  expect([await at(60, 1), await at(60, 9), await at(7_200, 10)]).toEqual([[started], [], [started]]);
  expect([await at(600, 9), await at(60, 10)]).toEqual([[], []]);
  expect([await at(3_700, 1), await at(60, 10)]).toEqual([[], [started]]);
});
