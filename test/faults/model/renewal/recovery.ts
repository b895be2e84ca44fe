// Checks that a site recovers once its faults have stopped, by comparing the nodes' disks with the site and its views.

import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import { conditionOf } from '../../../../services/provisioner/model/node-condition.ts';
import { isOpen, type NodeRecord } from '../../../../services/provisioner/model/node-record.ts';
import { summaryOf } from '../../../../services/provisioner/state/records/summary.ts';
import type { NodePlan } from '../../../../services/provisioner/updates/plan/verdict.ts';
import { reopen } from './actions.ts';
import { type DiskTruth, digestOfFiles, missedRotations, readDisk } from './disk.ts';
import type { NodeMonitor } from './node-monitor.ts';
import { complete, type Scene } from './scene.ts';
import { hourMs, identities, lifetimesMs, minuteMs, secretPrefix } from './site-configuration.ts';

/** Covers the rate limit of early renewals and the longest retry delay. */
export const recoveryMs = 3 * hourMs;
/** Covers a rescan of the files and two routine check-ins. */
export const reportingMs = 12 * minuteMs;

interface Observation {
  readonly monitor: NodeMonitor;
  readonly disk: DiskTruth;
  readonly record: NodeRecord | undefined;
  readonly plan: NodePlan | undefined;
  readonly condition: string | undefined;
  /** True if the condition cannot reflect edits, because only a plan calls the helper. */
  readonly usesHelper: boolean;
}

export async function expectRecovery(scene: Scene): Promise<void> {
  await expectUnattendedRecovery(scene);
  await expectRecoveryOnceOpen(scene);
  await expectFinalUpdate(scene);
  await expectInventory(scene);
  expectSecretKept(scene);
}

/** Accepted nodes get and keep valid credentials, even if the site is still closed. The others get nothing. */
async function expectUnattendedRecovery(scene: Scene): Promise<void> {
  // A run that the last fault affected may still install its result.
  await scene.simulation.advance(reportingMs);
  const excluded = scene.monitors.filter((monitor) => !accepted(scene).includes(monitor));
  const digests = new Map(excluded.map((monitor) => [monitor, digestOfFiles(monitor.disk)]));
  await eventually(scene, 'recovery', recoveryMs, healthProblems);
  await expectValidFor(scene, lifetimesMs.ssh);
  await eventually(scene, 'a lifetime later', reportingMs, healthProblems);
  for (const [{ node, disk }, digest] of digests)
    if (digestOfFiles(disk) !== digest) fail(scene, node.identity, 'the files of an excluded node changed');
}

/** Refused and forgotten nodes return, and every rotation reaches every node. */
async function expectRecoveryOnceOpen(scene: Scene): Promise<void> {
  const { site, simulation } = scene;
  scene.note('the site is open, and refuses no node');
  await reopen(scene);
  if (site.latest.refused !== undefined) await site.edit({ refused: undefined });
  await eventually(scene, 'open site', recoveryMs, (seen) => [
    ...healthProblems(seen),
    ...missedRotations(seen.monitor.node, site, simulation.clock.now()).map((kind) => `not rotated: ${kind}`),
  ]);
}

async function expectFinalUpdate(scene: Scene): Promise<void> {
  scene.note('final updateAll');
  if (scene.site.latest.blocked !== '') await scene.site.edit({ blocked: '' });
  // After a restore, only an update that names a node replaces its newer content.
  await complete(scene, scene.operator()?.updateAll({ isNamed: true }));
  for (const monitor of scene.monitors) monitor.mayBeUnknown = false;
  await eventually(scene, 'final update', reportingMs, (seen) => [
    ...(seen.disk.isOutdated ? [`still outdated: ${seen.disk.outdated}`] : []),
    ...healthProblems(seen),
  ]);
}

/** The last event about each node has its record's summary, and the serials of the certificates on its disk. */
async function expectInventory(scene: Scene): Promise<void> {
  await eventually(scene, 'inventory', hourMs, ({ monitor, disk, record }) => {
    const summary = scene.simulation.history.lastSummaryOf(monitor.node.identity);
    if (record === undefined || !isDeepStrictEqual(summary, summaryOf(record)))
      return [`outdated summary: ${JSON.stringify(summary)}`];
    const serials = summaryOf(record).certificates.map(({ serial }) => serial);
    // The site can have lost the delivery of a certificate, and with it the serial.
    const isWrong = serials.some((serial) => serial !== '' && !disk.serials.includes(serial));
    return isWrong || serials.length !== disk.serials.length
      ? [`serials [${serials}], not [${disk.serials}]`]
      : [];
  });
}

/** Rolls out an edit to a healthy site, where the monitor can compare each update with its plan. */
export async function expectPlannedRollout(scene: Scene): Promise<void> {
  const { compared } = scene.rollouts;
  await scene.site.edit({ motd: 'last' });
  await complete(scene, scene.operator()?.updateAll({ batchSize: 2 }));
  await scene.simulation.advance(reportingMs);
  expectNoViolations(scene);
  expect(scene.rollouts.compared).toBeGreaterThan(compared);
}

/** The secret is only on the nodes that it is meant for, in files that other users cannot read. */
function expectSecretKept(scene: Scene): void {
  const { history, warnings, keyedStore } = scene.simulation;
  const places = { events: history.events, log: warnings, store: keyedStore.contents() };
  for (const [place, content] of Object.entries(places))
    if (JSON.stringify(content, withoutBigInts).includes(secretPrefix))
      fail(scene, identities[0], `the secret is in the ${place}`);
  for (const { node, disk } of scene.monitors) {
    const isGranted = scene.site.grant(node.identity).password !== undefined;
    for (const [path, { mode, content }] of disk.snapshot()) {
      if (!content?.includes(secretPrefix)) continue;
      if (!isGranted || (mode & 0o077) !== 0) fail(scene, node.identity, `the secret is exposed in ${path}`);
    }
  }
}

function withoutBigInts(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? undefined : value;
}

/** Compares every view of a node with its disk. */
function viewProblems({ monitor, disk, record, plan, condition, usesHelper }: Observation): string[] {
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
  if (expiry === undefined) problems.push('wrong expiry: none is recorded');
  else if (Math.abs(expiry - disk.expiresAt) > 1_000)
    problems.push(`wrong expiry: the record is off by ${(expiry - disk.expiresAt) / 1_000} s`);
  return problems;
}

export function healthProblems(seen: Observation): string[] {
  if (seen.disk.problems.length > 0) return [`invalid credentials: ${seen.disk.problems.join(', ')}`];
  return isOpen(seen.record?.update) ? ['unfinished update'] : viewProblems(seen);
}

/** Advances time until no accepted node has a problem, and fails after `timeoutMs`. */
export async function eventually(
  scene: Scene,
  phase: string,
  timeoutMs: number,
  check: (seen: Observation) => string[],
): Promise<void> {
  const { simulation, site } = scene;
  for (let passedMs = 0; ;) {
    expectNoViolations(scene);
    const plans = await complete(scene, scene.operator()?.plan());
    const [first] = accepted(scene).flatMap((monitor) => {
      const { identity } = monitor.node;
      const disk = readDisk(monitor.node, site, simulation.clock.now());
      const record = simulation.ownerOf(identity)?.records.get(identity);
      const plan = plans.nodes.find((each) => each.identity === identity);
      const condition = record && conditionOf(record, simulation.clock.now())?.condition;
      const seen = { monitor, disk, record, plan, condition, usesHelper: !site.profiles };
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
export async function expectValidFor(scene: Scene, durationMs: number): Promise<void> {
  const { clock } = scene.simulation;
  for (const end = clock.now() + durationMs; clock.now() < end;) {
    const expiries = accepted(scene).map(({ node }) => {
      const { problems, expiresAt } = readDisk(node, scene.site, clock.now());
      if (problems.length > 0)
        fail(scene, node.identity, `after recovery: invalid credentials: ${problems.join(', ')}`);
      return expiresAt;
    });
    await clock.advance(Math.min(end, clock.now() + hourMs, ...expiries) - clock.now());
  }
}

export function expectNoViolations(scene: Scene): void {
  for (const { node, violations } of scene.monitors)
    for (const violation of violations) fail(scene, node.identity, `safety: ${violation}`);
  for (const error of scene.simulation.errors) fail(scene, identities[0], `internal error: ${error}`);
}

function accepted({ site, monitors, isRetired }: Scene): NodeMonitor[] {
  return monitors
    .filter(({ node }) => !isRetired(node.identity) && node.identity !== site.latest.refused)
    .filter(({ isForgotten }) => !(isForgotten && site.isClosed));
}

function fail(scene: Scene, identity: string, problem: string): never {
  scene.note('failed');
  throw new Error(`${problem} (${identity})\n${scene.describe(identity)}`);
}
