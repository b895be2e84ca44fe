// Checks that every accepted node gets valid credentials after a random history, and that the views match its disk.
// The monitors check the rules of deliveries and rollouts throughout.
// RENEWAL_SEEDS and RENEWAL_FIRST_SEED select the histories. RENEWAL_SKIP omits actions, such as "revert,restore".

import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { conditionOf } from '../../../../services/provisioner/model/node-condition.js';
import { isOpen, type NodeRecord } from '../../../../services/provisioner/model/node-record.js';
import type { NodePlan } from '../../../../services/provisioner/updates/plan/verdict.js';
import { oneOf, seededRandom } from '../../../fleets/personas/seeded-random.js';
import { newAuthority } from '../../simulation/issuer.js';
import { type DiskTruth, readDisk } from './disk.js';
import { playHistory } from './history.js';
import type { NodeMonitor } from './node-monitor.js';
import { complete, openScene, type Scene } from './scene.js';
import { hourMs, identities, lifetimesMs, minuteMs, SiteConfiguration } from './site-configuration.js';

const { RENEWAL_SEEDS = '6', RENEWAL_FIRST_SEED = '1', RENEWAL_SKIP = '' } = process.env;
const seeds = Array.from({ length: Number(RENEWAL_SEEDS) }, (_, index) => Number(RENEWAL_FIRST_SEED) + index);

/** Histories that reach rare cases, such as a revert during a reprovisioning. They change if the actions do. */
const rareSeeds = process.env.RENEWAL_SEEDS === undefined ? [107, 143, 770, 999] : [];

/** Covers the rate limit of early renewals and the longest retry delay. */
const recoveryMs = 3 * hourMs;
/** Covers a rescan of the files and two routine check-ins. */
const reportingMs = 12 * minuteMs;

interface Observation {
  readonly monitor: NodeMonitor;
  readonly isReleased: boolean;
  readonly disk: DiskTruth;
  readonly record: NodeRecord | undefined;
  readonly plan: NodePlan | undefined;
  readonly condition: string | undefined;
  /** True if the condition cannot reflect edits, because only a plan calls the helper. */
  readonly usesHelper: boolean;
}

test.each([...seeds, ...rareSeeds])('nodes recover from the history of seed %i', async (seed) => {
  const random = seededRandom(seed);
  const site = await SiteConfiguration.open(random() < 0.75, random() < 0.3 ? identities[0] : undefined);
  const scene = await openScene(site);
  scene.note(
    `seed ${seed}, ${site.profiles ? 'profiles' : 'helper'}, released agent: ${site.released ?? 'none'}`,
  );
  await playHistory(scene, random, RENEWAL_SKIP.split(','), seed % 4 === 0);
  await expectRecovery(scene);
});

test.each(seeds)('rollouts keep their rules in the history of seed %i', async (seed) => {
  const random = seededRandom(seed);
  const site = await SiteConfiguration.open(random() < 0.75, random() < 0.3 ? identities[0] : undefined, 5);
  // Slow calls make updates overlap with each other, and with the next action.
  const delayMs = () => oneOf(random, [0, 10_000, 45_000]);
  const scene = await openScene(site, { delayMs, settings: { update_catch_up: 3 * hourMs } });
  const emphasis = { rollOut: 24, stopRollout: 8, resumeRollout: 6, absence: 6, pause: 2 };
  await playHistory(scene, random, RENEWAL_SKIP.split(','), seed % 4 === 0, emphasis);
  await expectRecovery(scene);
  const compared = scene.rollouts.compared;
  await site.edit({ motd: 'last' });
  await complete(scene, scene.operator()?.updateAll({ batchSize: 2 }));
  await scene.simulation.advance(reportingMs);
  expectNoViolations(scene);
  expect(scene.rollouts.compared).toBeGreaterThan(compared);
});

async function expectRecovery(scene: Scene): Promise<void> {
  // A run that the last fault affected may still install its result.
  await scene.simulation.advance(reportingMs);
  await eventually(scene, 'recovery', recoveryMs, healthProblems);
  await expectValidFor(scene, lifetimesMs.ssh);
  await eventually(scene, 'a lifetime later', reportingMs, healthProblems);

  scene.note('final updateAll');
  await complete(scene, scene.operator()?.updateAll());
  for (const monitor of scene.monitors) monitor.mayBeUnknown = false;
  await eventually(scene, 'final update', reportingMs, (seen) => [
    ...(seen.disk.isOutdated ? [`still outdated: ${seen.disk.outdated}`] : []),
    ...healthProblems(seen),
  ]);
}

// In a random history, another fault could always explain a renewal.
test.each(['tls', 'ssh'] as const)('a new %s CA makes nodes outdated, and renews nothing', async (kind) => {
  const scene = await openScene(await SiteConfiguration.open(true, identities[0]));
  const { simulation, site } = scene;
  if (kind === 'tls') site.authorities.tls.current = await newAuthority(simulation.clock.now());
  else site.authorities.ssh.current = generateKeyPairSync('ed25519').privateKey;
  await simulation.advance(lifetimesMs.tls / 3);
  expect(identities.map((identity) => simulation.faults.count(identity, 'Configure'))).toEqual([1, 1, 1]);
  await eventually(scene, 'new CA', 0, healthProblems);
});

test.each([
  ['Signing', ['token has expired']],
  ['Signer', ['tls has expired']],
])('an outage of the %s holds back no other credential', async (point, problems) => {
  const { simulation, site } = await openScene(await SiteConfiguration.open(true, identities[0]));
  simulation.faults.choose = (call) => (call.point === point ? [{ kind: 'LOSE_REQUEST' }] : []);
  await simulation.advance(2 * lifetimesMs.ssh);
  for (const node of simulation.nodes)
    expect(readDisk(node, site, simulation.clock.now()).problems).toEqual(problems);
});

test('a released agent renews after a restore although its claims and directory were edited', async () => {
  const scene = await openScene(await SiteConfiguration.open(true, identities[0]));
  const { simulation, site } = scene;
  const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
  await simulation.advance(lifetimesMs.tls);
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  site.grant = () => site.latest;
  await site.edit({ collective: 'unreleased', directory: '/srv/tls' });
  await expectValidFor(scene, 3 * lifetimesMs.ssh);
});

test('a node with a secret does not renew while its agent is too old to protect it', async () => {
  const scene = await openScene(await SiteConfiguration.open(true, undefined, 1));
  const { simulation, site } = scene;
  const [node = expect.fail()] = simulation.nodes;
  site.overrides[node.identity] = {
    secrets: 'password',
    configuration: { password: '{{ secrets.password }}' },
  };
  await site.edit({});
  await complete(scene, scene.operator()?.update(node.identity, true));
  await simulation.advance(lifetimesMs.tls);
  site.released = node.identity;
  await simulation.advance(lifetimesMs.tls);
  expect(readDisk(node, site, simulation.clock.now()).problems).toContain('tls has expired');
  expect(scene.describe(node.identity)).toContain('FEATURE_MISSING');
  site.released = undefined;
  await simulation.advance(recoveryMs);
  await expectValidFor(scene, lifetimesMs.tls);
});

test('a failing hook releases no edit after a restore has lost the last delivery', async () => {
  const scene = await openScene(await SiteConfiguration.open(false, undefined));
  const { simulation, site } = scene;
  const [node = expect.fail()] = simulation.nodes;
  const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
  await complete(scene, scene.operator()?.update(node.identity, true));
  await simulation.advance(reportingMs);
  simulation.crashProvisioner();
  Object.assign(simulation, backup);
  await simulation.advance(lifetimesMs.tls);
  await site.edit({ collective: 'unreleased', names: ['unreleased.example.net'] });
  node.hookFails = true;
  await simulation.advance(lifetimesMs.ssh);
  expect(readDisk(node, site, simulation.clock.now()).problems).toEqual(['tls has expired']);
  node.hookFails = false;
  await simulation.advance(recoveryMs);
  await expectValidFor(scene, lifetimesMs.tls);
  expectNoViolations(scene);
});

/** Compares every view of a node with its disk. */
function viewProblems({
  monitor,
  isReleased,
  disk,
  record,
  plan,
  condition,
  usesHelper,
}: Observation): string[] {
  const problems: string[] = [];
  const isUnknown = plan?.result === 'UNKNOWN' && monitor.mayBeUnknown;
  if (!isUnknown && plan?.result !== (disk.isOutdated ? 'CHANGED' : 'UNCHANGED'))
    problems.push(
      `wrong plan: ${JSON.stringify(plan)} in state ${record?.state}, outdated on disk: [${disk.outdated}]`,
    );
  const unedited = disk.isModified ? 'MODIFIED' : 'CURRENT';
  const conditions = isUnknown ? ['UNKNOWN'] : [disk.isOutdated ? 'OUTDATED' : unedited];
  if (usesHelper && !isUnknown && !disk.outdated.some((part) => part.endsWith('Ca')))
    conditions.push(unedited);
  if (usesHelper && monitor.mayBeUnknown) conditions.push('UNKNOWN', 'OUTDATED');
  if (!conditions.includes(condition ?? ''))
    problems.push(`wrong condition: ${condition}, not ${conditions}`);
  if (Boolean(plan?.modifiedCount) !== disk.isModified) problems.push(`wrong edits: ${plan?.modifiedPaths}`);
  const expiry = record?.credentialExpiresAt;
  if (expiry === undefined) {
    if (!(isReleased && isUnknown)) problems.push('wrong expiry: none is recorded');
  } else if (Math.abs(expiry - disk.expiresAt) > 1_000)
    problems.push(`wrong expiry: the record is off by ${(expiry - disk.expiresAt) / 1_000} s`);
  return problems;
}

function healthProblems(seen: Observation): string[] {
  if (seen.disk.problems.length > 0) return [`invalid credentials: ${seen.disk.problems.join(', ')}`];
  return isOpen(seen.record?.update) ? ['unfinished update'] : viewProblems(seen);
}

/** Advances time until no accepted node has a problem, and fails after `timeoutMs`. */
async function eventually(
  scene: Scene,
  phase: string,
  timeoutMs: number,
  check: (seen: Observation) => string[],
): Promise<void> {
  const { simulation, site } = scene;
  for (let passedMs = 0; ; ) {
    expectNoViolations(scene);
    const plans = await complete(scene, scene.operator()?.plan());
    const [first] = accepted(scene).flatMap((monitor) => {
      const { identity } = monitor.node;
      const disk = readDisk(monitor.node, site, simulation.clock.now());
      const record = simulation.provisioner?.records.get(identity);
      const plan = plans.nodes.find((each) => each.identity === identity);
      const isReleased = identity === site.released;
      const condition = record && conditionOf(record, simulation.clock.now())?.condition;
      const seen = { monitor, isReleased, disk, record, plan, condition, usesHelper: !site.profiles };
      return check(seen).map((problem) => ({ identity, problem }));
    });
    if (first === undefined) return;
    if (passedMs >= timeoutMs) fail(scene, first.identity, `${phase}: ${first.problem}`);
    const stepMs = Math.min(passedMs + minuteMs, 20 * minuteMs, timeoutMs - passedMs);
    await simulation.advance(stepMs);
    passedMs += stepMs;
  }
}

/** Reads the disks every hour, and at each expiry. */
async function expectValidFor(scene: Scene, durationMs: number): Promise<void> {
  const { clock } = scene.simulation;
  for (const end = clock.now() + durationMs; clock.now() < end; ) {
    const expiries = accepted(scene).map(({ node }) => {
      const { problems, expiresAt } = readDisk(node, scene.site, clock.now());
      if (problems.length > 0)
        fail(scene, node.identity, `after recovery: invalid credentials: ${problems.join(', ')}`);
      return expiresAt;
    });
    await clock.advance(Math.min(end, clock.now() + hourMs, ...expiries) - clock.now());
  }
}

function expectNoViolations(scene: Scene): void {
  for (const { node, violations } of scene.monitors)
    for (const violation of violations) fail(scene, node.identity, `safety: ${violation}`);
  for (const error of scene.simulation.errors) fail(scene, identities[0], `internal error: ${error}`);
}

function accepted({ monitors, isRetired }: Scene): NodeMonitor[] {
  return monitors.filter(({ node }) => !isRetired(node.identity));
}

function fail(scene: Scene, identity: string, problem: string): never {
  scene.note('failed');
  throw new Error(`${problem} (${identity})\n${scene.describe(identity)}`);
}
