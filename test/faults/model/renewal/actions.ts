// The operator's commands and the faults that a history is made of.

import { ControlError } from '../../../../services/provisioner/model/control-error.ts';
import type { Random } from '../../../../shared/async/random.ts';
import { oneOf } from '../../../support/seeded-random.ts';
import { memberNames } from '../../simulation/cluster.ts';
import type { DiskImage } from '../../simulation/directory-disk.ts';
import { type Backup, type RestoreKind, restoreBackup, restoreKinds, takeBackup } from './backups.ts';
import { localEdit } from './disk.ts';
import type { NodeMonitor } from './node-monitor.ts';
import { paths, proxyCertificates, tlsDirectories } from './paths.ts';
import type { Scene } from './scene.ts';
import { minuteMs, secretPrefix, type Version } from './site-configuration.ts';

/** The states that a history can go back to. */
export interface Saved {
  readonly backups: Backup[];
  readonly snapshots: { monitor: NodeMonitor; at: number; image: DiskImage; mayProvision: boolean }[];
}

export interface Step {
  readonly scene: Scene;
  /** The node that the action concerns, if it concerns one. */
  readonly monitor: NodeMonitor;
  readonly saved: Saved;
  readonly random: Random;
}

/** An action may return a detail for the history. None waits for simulated time, so each can interrupt a run. */
type Actions = Record<string, (step: Step) => unknown>;

const edits = {
  editFile: ({ scene }) => edit(scene, { motd: `motd ${scene.site.versions.length}` }),
  editNames: ({ scene, random }) =>
    edit(scene, { names: ['a', 'b', 'c'].filter(() => random() < 0.5).map((name) => `${name}.example.net`) }),
  editClaims: ({ scene }) => edit(scene, { collective: `c${scene.site.versions.length}` }),
  editSecret: ({ scene }) => edit(scene, { password: `${secretPrefix}${scene.site.versions.length}` }),
  editDirectory: ({ scene, random }) => {
    const others = tlsDirectories.filter((each) => each !== scene.site.latest.directory);
    return edit(scene, { directory: pick(random, others) });
  },
  refuse: ({ scene, monitor }) => edit(scene, { refused: monitor.node.identity }),
  accept: ({ scene }) => edit(scene, { refused: undefined }),
  block: ({ scene, monitor }) => edit(scene, { blocked: monitor.node.identity }),
  unblock: ({ scene }) => edit(scene, { blocked: '' }),
  changeTlsCa: ({ scene }) => scene.site.replaceCa('TLS_CERTIFICATE', scene.simulation.clock.now()),
  changeSshCa: ({ scene }) => scene.site.replaceCa('SSH_HOST_CERTIFICATE', scene.simulation.clock.now()),
} satisfies Actions;

const commands = {
  update: ({ scene, monitor }) => send(scene, scene.operator()?.update(monitor.node.identity, false)),
  forceUpdate: ({ scene, monitor }) => send(scene, scene.operator()?.update(monitor.node.identity, true)),
  updateAll: ({ scene }) => send(scene, scene.operator()?.updateAll()),
  rollOut: async ({ scene, random }) => {
    const number = scene.site.versions.length;
    const change = oneOf(random, [{ motd: `motd ${number}` }, { names: [`v${number}.example.net`] }]);
    const pace = { batchSize: oneOf(random, [1, 2]), maxFailures: oneOf(random, [1, 3]) };
    await scene.site.edit(change);
    send(scene, scene.operator()?.updateAll(pace));
    return JSON.stringify({ ...change, ...pace });
  },
  stopRollout: ({ scene }) => send(scene, scene.operator()?.steer('stop')),
  resumeRollout: ({ scene }) => send(scene, scene.operator()?.steer('resume')),
  reprovision: ({ scene, monitor }) => {
    monitor.allowProvisioning();
    send(scene, scene.operator()?.reprovision(monitor.node.identity));
  },
  retire: ({ scene, monitor }) => send(scene, scene.operator()?.retire(monitor.node.identity)),
  pause: ({ scene: { simulation }, random }) =>
    timed(random, [0.1, 10, 120], (ms) => {
      simulation.pause();
      simulation.clock.setTimer(ms, () => simulation.resume());
    }),
  rotateCa: async ({ scene, random }) => {
    const { site, simulation } = scene;
    const operator = scene.operator();
    if (operator === undefined) return 'skipped';
    const kind = random() < 0.75 ? 'TLS_CERTIFICATE' : 'SSH_HOST_CERTIFICATE';
    await site.replaceCa(kind, simulation.clock.now());
    await operator.approveCa(kind, site.caFiles);
    site.rotatedAt.set(kind, simulation.clock.monotonic());
    return kind;
  },
  backup: async ({ scene, saved }) => void saved.backups.push(await takeBackup(scene)),
  restore: (step) => restore(step, oneOf(step.random, restoreKinds)),
  forceRestore: (step) => restore(step, 'forced'),
  reopen: ({ scene }) => reopen(scene),
} satisfies Actions;

const siteFaults = {
  crashProvisioner: ({ scene, random }) =>
    timed(random, [0.05, 1, 20], (ms) => scene.simulation.crashProvisioner(ms)),
  crashDiscovery: ({ scene, random }) =>
    timed(random, [0.05, 1, 20], (ms) => scene.simulation.crashDiscovery(ms)),
  crashOwner: (step) =>
    timed(step.random, [1, 20, 120], (ms) => step.scene.simulation.crashMember(ownerOf(step), ms)),
  stopOwner: (step) =>
    timed(
      step.random,
      [0.05, 20],
      (ms) => void step.scene.simulation.restartMember(ownerOf(step), 20_000, ms),
    ),
  provisionerClock: ({ scene, random }) => stepClock(random, scene.simulation),
} satisfies Actions;

const nodeFaults = {
  crashNode: ({ monitor }) => monitor.node.crash(),
  absence: ({ monitor, random }) => timed(random, [20, 120, 250], (downMs) => monitor.node.crash({ downMs })),
  nodeClock: ({ monitor, random }) => stepClock(random, monitor.node),
  snapshot: ({ scene, monitor, saved }) => {
    const at = scene.simulation.clock.monotonic();
    saved.snapshots.push({ monitor, at, image: monitor.disk.snapshot(), mayProvision: monitor.mayProvision });
  },
  revert: ({ scene, monitor, saved, random }) => {
    const snapshots = saved.snapshots.filter((each) => each.monitor === monitor);
    const snapshot = pick(random, snapshots);
    if (monitor.node.phase === 'PROVISIONING')
      scene.reached.add('a disk is reverted during a reprovisioning');
    monitor.node.crash();
    monitor.disk.restore(snapshot.image);
    monitor.onRevert(snapshot.mayProvision);
    return takenAt(snapshot);
  },
  deleteCredential: ({ monitor, random }) => {
    const lost = pick(random, [
      ...[paths.token, paths.seed, paths.ssh, ...proxyCertificates].map((path) => [path]),
      ...['cert.pem', 'key.pem'].map((name) => tlsDirectories.map((directory) => `${directory}/${name}`)),
    ]);
    for (const path of lost) monitor.disk.remove(path);
    return lost;
  },
  loseProxyCertificates: ({ monitor }) => monitor.workload.loseProxyCertificates(),
  disturbProxy: ({ monitor, random }) => {
    monitor.workload.proxyFailures = oneOf(random, [1, 2, 3]);
    return `${monitor.workload.proxyFailures} times`;
  },
  editLocally: ({ monitor: { disk }, random }) => {
    const motd = disk.read(paths.motd);
    if (motd === undefined) return 'skipped';
    const path = oneOf(random, [paths.motd, paths.issue]);
    if (path === paths.motd) disk.write(path, motd + localEdit);
    else disk.remove(path);
    return path;
  },
} satisfies Actions;

export const actions = { ...edits, ...commands, ...siteFaults, ...nodeFaults };
export type ActionName = keyof typeof actions;

/** Runs `slipway identity open`, if a provisioner is up. */
export async function reopen(scene: Scene): Promise<void> {
  const operator = scene.operator();
  if (operator === undefined) return;
  scene.site.isClosed = false;
  await operator.openEnrolment();
}

export function pick<T>(random: Random, [first, ...others]: readonly T[]): T {
  if (first === undefined) throw new Error('cannot pick from an empty list');
  return oneOf(random, [first, ...others]);
}

async function edit({ site }: Scene, change: Partial<Version>): Promise<string> {
  await site.edit(change);
  return JSON.stringify(change);
}

async function restore({ scene, saved, random }: Step, kind: RestoreKind): Promise<string> {
  const backup = pick(random, saved.backups);
  await restoreBackup(scene, backup, kind);
  return `${kind}, ${takenAt(backup)}`;
}

/** Lets a command continue in the background. */
function send(scene: Scene, command: Promise<unknown> | undefined): void {
  command?.catch((error: unknown) => {
    if (error instanceof ControlError) scene.note(`refused: ${error.message}`);
    else scene.simulation.errors.push(error);
  });
}

function timed(random: Random, minutes: readonly number[], act: (ms: number) => void): string {
  const chosen = pick(random, minutes);
  act(chosen * minuteMs);
  return `${chosen} min`;
}

function stepClock(random: Random, machine: { clockOffsetMs: number }): string {
  return timed(random, [-4_320, -600, -120, -10, 0, 10, 120, 600, 4_320], (ms) => {
    machine.clockOffsetMs = ms;
  });
}

function ownerOf({ scene, monitor }: Step): string {
  return scene.simulation.ownerOf(monitor.node.identity)?.name ?? memberNames[0];
}

function takenAt({ at }: { readonly at: number }): string {
  return `of ${(at / minuteMs).toFixed(2)} min`;
}
