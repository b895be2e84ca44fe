// Checks that every accepted node gets valid credentials after a random history, and that the views match its disk.
// The monitors check the rules of deliveries and rollouts throughout.
// RENEWAL_SEEDS and RENEWAL_FIRST_SEED select the histories. RENEWAL_SKIP omits actions, such as "revert,restore".

import { afterAll, expect, test } from 'vitest';
import type { Random } from '../../../../shared/async/random.ts';
import { oneOf, seededRandom } from '../../../support/seeded-random.ts';
import { playHistory } from './history.ts';
import { expectPlannedRollout, expectRecovery } from './recovery.ts';
import { openScene, type Scene } from './scene.ts';
import { hourMs, identities, minuteMs, SiteConfiguration } from './site-configuration.ts';
import { SituationCounts } from './situations.ts';
import { type Theme, themes } from './themes.ts';

const { RENEWAL_SEEDS, RENEWAL_FIRST_SEED = '1' } = process.env;
const isGate = RENEWAL_SEEDS === undefined;

/** If a change makes these miss a situation, a longer run prints seeds that reach it. */
const gateSeeds = [2, 14, 15, 16, 17, 21, 25, 28];
const extendedSeeds = isGate ? range(1, 28).filter((seed) => !gateSeeds.includes(seed)) : [];
const seeds = isGate ? gateSeeds : range(Number(RENEWAL_FIRST_SEED), Number(RENEWAL_SEEDS));
const counts = new SituationCounts();

test.each(seeds)('nodes recover from the history of seed %i', async (seed) => {
  counts.add(seed, (await play(seed)).reached);
});

test.runIf(isGate)('the histories reach every counted situation', () => {
  expect(counts.missing).toEqual([]);
});

test.runIf(isGate)('a seed has the same history each time', async () => {
  const first = await play(2);
  const second = await play(2);
  expect(second.simulation.faults.calls).toEqual(first.simulation.faults.calls);
});

test.for(extendedSeeds)('nodes recover from the history of seed %i', { tags: 'extended' }, async (seed) => {
  await play(seed);
});

afterAll(() => {
  if (!isGate) process.stdout.write(counts.format());
});

async function play(seed: number): Promise<Scene> {
  const random = seededRandom(seed);
  const theme = themes[seed % themes.length] ?? expect.fail();
  // Each theme alternates between files and published revisions.
  const isPublished = Math.floor(seed / themes.length) % 2 === 1;
  const scene = await openRandomScene(theme, isPublished, seededRandom(random() * 2 ** 32));
  await playHistory(scene, theme, random);
  await expectRecovery(scene);
  if (theme.hasSlowCalls) await expectPlannedRollout(scene);
  return scene;
}

async function openRandomScene(theme: Theme, isPublished: boolean, random: Random): Promise<Scene> {
  const [, second, third] = identities;
  const hasProfiles = random() < 0.75;
  const ephemeral = random() < 0.4 ? [second, third] : [];
  const site = await SiteConfiguration.open(hasProfiles, theme.nodes, [second, third], isPublished);
  const scene = await openScene(site, {
    ephemeral,
    isCluster: theme.isCluster,
    settings: { update_catch_up: 3 * hourMs, reconnect_timeout: 2 * minuteMs },
    delayMs: theme.hasSlowCalls ? () => oneOf(random, [0, 10_000, 45_000]) : undefined,
  });
  scene.note(JSON.stringify({ theme: theme.name, hasProfiles, isPublished, ephemeral }));
  return scene;
}

function range(first: number, length: number): number[] {
  return Array.from({ length }, (_, index) => first + index);
}
