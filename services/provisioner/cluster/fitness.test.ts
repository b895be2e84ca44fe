import { expect, it } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { MembershipHarness } from '../../../test/support/harnesses/membership-harness.ts';
import { Breaker } from '../cycle/queue/breaker.ts';
import { Fitness, type FitnessSources, helperTrial } from './fitness.ts';
import { standbyAfterMs } from './membership.ts';

/** Starts two members. Each second, a member that owns partitions calls its helper if its breaker allows a run. */
async function pair(ofA: Partial<FitnessSources> = {}) {
  const cluster = new MembershipHarness();
  const { clock } = cluster;
  const join = async (name: string, over: Partial<FitnessSources>) => {
    const breaker = new Breaker({ limit: 2, clock, random: () => 0.5, events: { publish: () => {} } });
    const sources = { sightings: { connected: 1 }, certificate: undefined, signer: undefined };
    const fitness = new Fitness({ ...sources, breaker, clock, ...over });
    const membership = await cluster.join(name, {}, { canWork: () => fitness.canWork() });
    return { breaker, membership, isBroken: false };
  };
  const members = [await join('a', ofA), await join('b', {})] as const;
  /** Returns the number of partitions that each member then owns. */
  const run = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 1_000) {
      for (const { breaker, membership, isBroken } of members) {
        if (membership.partitions.length === 0 || !breaker.mayStart) continue;
        const runId = newRunId();
        breaker.started(runId);
        if (isBroken) breaker.failed(runId, { kind: 'FAILED', reason: 'HELPER_EXIT', message: '' });
        else breaker.answered();
      }
      await clock.advance(1_000);
    }
    return members.map(({ membership }) => membership.partitions.length);
  };
  await run(3_000);
  return { a: members[0], b: members[1], run };
}

const handoverMs = standbyAfterMs + 5_000;

it('hands over its partitions while its helper fails, and regains them after a repair', async () => {
  const { a, run } = await pair();
  a.isBroken = true;
  expect(await run(standbyAfterMs)).toEqual([128, 128]);
  expect(await run(5_000)).toEqual([0, 256]);
  a.isBroken = false;
  expect(await run(helperTrial.initialMs)).toEqual([128, 128]);
  expect([await run(2 * handoverMs), a.breaker.status.open]).toEqual([[128, 128], undefined]);
});

it('tries a helper that stays broken less and less often', async () => {
  const { a, run } = await pair();
  a.isBroken = true;
  let timeline = '';
  for (let seconds = 0; seconds < 360; seconds += 1) timeline += (await run(1_000))[0] === 0 ? 's' : ' ';
  const standbys = timeline.trim().split(/ +/).slice(0, 3);
  expect(standbys.map(({ length }) => Math.ceil((length * 1_000) / helperTrial.initialMs))).toEqual([
    1, 2, 4,
  ]);
});

it('keeps its share if every helper fails, and soon regains it when all are repaired', async () => {
  const { a, b, run } = await pair();
  a.isBroken = b.isBroken = true;
  await run(handoverMs);
  for (const _ of [1, 2, 3]) expect(await run(helperTrial.initialMs)).toEqual([128, 128]);
  a.isBroken = b.isBroken = false;
  expect(await run(helperTrial.initialMs + handoverMs)).toEqual([128, 128]);
  expect([a.breaker.status.open, b.breaker.status.open]).toEqual([undefined, undefined]);
});

it.each<Partial<FitnessSources>>([
  { sightings: { connected: 0 } },
  { certificate: { expiryMessage: 'expired' } },
  { signer: { lastSeen: { kind: 'UNUSABLE', setting: 'jwt_signing_token', why: 'expired' } } },
])('takes no partitions with %j', async (problem) => {
  expect(await (await pair(problem)).run(handoverMs)).toEqual([0, 256]);
});
