// Plays a random history of operator commands and faults.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { ControlError } from '../../../../services/provisioner/operator/control-error.js';
import type { Random } from '../../../../shared/async/random.js';
import { oneOf, seededRandom } from '../../../fleets/personas/seeded-random.js';
import { newAuthority } from '../../simulation/issuer.js';
import { localEdit, paths } from './disk.js';
import type { NodeMonitor } from './node-monitor.js';
import type { Scene } from './scene.js';
import { minuteMs, tlsDirectories } from './site-configuration.js';

const steps = 16;
const weights = {
  editFile: 3,
  editNames: 4,
  editClaims: 2,
  editDirectory: 1,
  changeTlsCa: 1,
  changeSshCa: 1,
  update: 4,
  forceUpdate: 2,
  updateAll: 4,
  reprovision: 2,
  retire: 1,
  pause: 1,
  crashProvisioner: 2,
  crashDiscovery: 1,
  crashNode: 2,
  absence: 1,
  snapshot: 2,
  revert: 3,
  backup: 2,
  restore: 3,
  nodeClock: 2,
  provisionerClock: 2,
  deleteCredential: 3,
  editLocally: 2,
  rollOut: 0,
  stopRollout: 0,
  resumeRollout: 0,
};
type Kind = keyof typeof weights;

/** The functions that bring back each saved state, by identity or under "store". */
type Saved = Map<string, (() => unknown)[]>;

/** Returns once the faults have stopped. Skipping a kind of action leaves the other steps as they are. */
export async function playHistory(
  scene: Scene,
  random: Random,
  skipped: readonly string[],
  hooksFail: boolean,
  emphasis: Partial<typeof weights> = {},
): Promise<void> {
  const { simulation, monitors, note } = scene;
  const saved: Saved = new Map();
  const kinds = Object.entries({ ...weights, ...emphasis }).flatMap(([kind, weight]) =>
    Array<Kind>(weight).fill(kind as Kind),
  );
  for (const monitor of monitors) actionsOf(scene, monitor, saved, random).snapshot();
  await actionsOf(scene, pick(random, monitors), saved, random).backup();
  for (let step = 0; step < steps; step++) {
    const [kind, monitor] = [pick(random, kinds), pick(random, monitors)];
    const { identity } = monitor.node;
    if (hooksFail) {
      monitor.node.hookFails = random() < 0.6;
      note(`the hook of ${identity} ${monitor.node.hookFails ? 'fails' : 'works'}`);
    }
    const actions = actionsOf(scene, monitor, saved, seededRandom(random() * 2 ** 32));
    const perform = async (name: Kind, context = '') => {
      if (skipped.includes(name)) return;
      const detail = await simulation.track(Promise.resolve(actions[name]()));
      note(`${name} ${identity} ${detail ?? ''} ${context}`.trim());
    };
    if (random() < 0.3) {
      const point = oneOf(random, ['GetInventory', 'PrepareCertificates', 'Configure', 'Restart'] as const);
      const when = oneOf(random, ['ARRIVES', 'DONE'] as const);
      const trigger = oneOf(random, ['forceUpdate', 'forceUpdate', 'reprovision', 'renewal'] as const);
      let isArmed = true;
      simulation.faults.choose = (call) => {
        if (!isArmed || call.identity !== identity || call.point !== point) return [];
        isArmed = false;
        return [{ kind: 'DO', when, act: () => perform(kind, `(at ${point} ${when})`) }];
      };
      if (trigger !== 'renewal') await perform(trigger);
      for (let left = trigger === 'renewal' ? 120 : 1; isArmed && left > 0; left--)
        await simulation.advance(minuteMs);
      isArmed = false;
    } else await perform(kind);
    await simulation.advance(
      oneOf(random, [0, 300, 3_000, 20_000, minuteMs, 2 * minuteMs, 6 * minuteMs, 40 * minuteMs]),
    );
  }
  simulation.clockOffsetMs = 0;
  for (const node of simulation.nodes) node.hookFails = false;
  const isUp = () =>
    scene.operator() && simulation.discovery && simulation.nodes.every(({ phase }) => phase !== 'DOWN');
  for (let left = 300; !isUp() && left > 0; left--) await simulation.advance(minuteMs);
  simulation.resume();
  note('the faults have stopped');
}

/** Each action may return a detail for the history. None waits for simulated time, so each can interrupt a run. */
function actionsOf(
  scene: Scene,
  monitor: NodeMonitor,
  saved: Saved,
  random: Random,
): Record<Kind, () => unknown> {
  const { simulation, site, monitors, operator } = scene;
  const { node } = monitor;
  const { identity } = node;
  const edit: (...args: Parameters<typeof site.edit>) => unknown = (change) =>
    site.edit(change).then(() => JSON.stringify(change));
  const command = (result: Promise<unknown> | undefined) =>
    void result?.catch((error: unknown) => {
      if (error instanceof ControlError) scene.note(`refused: ${error.message}`);
      else simulation.errors.push(error);
    });
  const timed = (minutes: readonly number[], act: (ms: number) => void) => {
    const chosen = pick(random, minutes);
    act(chosen * minuteMs);
    return `${chosen} min`;
  };
  const stepClock = (machine: { clockOffsetMs: number }) =>
    timed([-4_320, -600, -120, -10, 0, 10, 120, 600, 4_320], (ms) => {
      machine.clockOffsetMs = ms;
    });
  const save = (key: string, load: () => unknown) => {
    const label = `of ${(simulation.clock.monotonic() / minuteMs).toFixed(2)} min`;
    saved.set(key, [...(saved.get(key) ?? []), async () => `${label} ${(await load()) ?? ''}`]);
  };
  const tamper = (suffix: string) => {
    if (identity === site.released) return 'skipped';
    const tree = node.files.snapshot();
    for (const [path, file] of tree) {
      if (file === undefined || !path.endsWith(`/${suffix}`)) continue;
      if (suffix === paths.motd)
        tree.set(path, { ...file, content: Buffer.from(`${file.content}${localEdit}`) });
      else tree.delete(path);
    }
    node.files.restore(tree);
    return suffix;
  };
  return {
    editFile: () => edit({ motd: `motd ${site.versions.length}` }),
    editNames: () =>
      edit({ names: ['a', 'b', 'c'].filter(() => random() < 0.5).map((name) => `${name}.example.net`) }),
    editClaims: () => edit({ collective: `c${site.versions.length}` }),
    editDirectory: () =>
      edit({
        directory: pick(
          random,
          tlsDirectories.filter((each) => each !== site.latest.directory),
        ),
      }),
    changeTlsCa: async () => {
      site.authorities.tls.current = await newAuthority(simulation.clock.now());
    },
    changeSshCa: () => {
      site.authorities.ssh.current = generateKeyPairSync('ed25519').privateKey;
    },
    update: () => command(operator()?.update(identity, false)),
    forceUpdate: () => command(operator()?.update(identity, true)),
    updateAll: () => command(operator()?.updateAll()),
    rollOut: async () => {
      await edit(
        oneOf(random, [
          { motd: `motd ${site.versions.length}` },
          { names: [`v${site.versions.length}.example.net`] },
        ]),
      );
      const pace = { batchSize: oneOf(random, [1, 2]), maxFailures: oneOf(random, [1, 3]) };
      command(operator()?.updateAll(pace));
      return JSON.stringify(pace);
    },
    stopRollout: () => command(operator()?.steer('stop')),
    resumeRollout: () => command(operator()?.steer('resume')),
    reprovision: () => {
      monitor.mayProvision = true;
      monitor.wasProvisioning = false;
      const request = { identity, by: 'operator', address: '' };
      command(operator()?.provisioner.control.stop('REPROVISION', request, new AbortController().signal));
    },
    retire: () => command(operator()?.provisioner.bindingCommands.retire(identity, 'operator')),
    pause: () =>
      timed([0.1, 10, 120], (ms) => {
        simulation.pause();
        simulation.clock.setTimer(ms, () => simulation.resume());
      }),
    crashProvisioner: () => timed([0.05, 1, 20], (ms) => simulation.crashProvisioner(ms)),
    crashDiscovery: () => timed([0.05, 1, 20], (ms) => simulation.crashDiscovery(ms)),
    crashNode: () => node.crash({ kept: (unsynced) => Math.floor(random() * (unsynced + 1)) }),
    absence: () => timed([20, 120, 250], (downMs) => node.crash({ downMs })),
    snapshot: () => {
      const tree = node.files.snapshot();
      const { mayProvision } = monitor;
      save(identity, () => {
        node.crash();
        node.files.restore(tree);
        monitor.mayProvision ||= mayProvision;
        monitor.wasProvisioning = false;
        monitor.mayBeUnknown = true;
      });
    },
    revert: () => pick(random, saved.get(identity) ?? [])(),
    backup: async () => {
      const deliveries = new Map(monitors.map((each) => [each, { ...each }]));
      const [keyedStore, storage] = [simulation.keyedStore.copy(), await simulation.storage?.copy()];
      save('store', async () => {
        simulation.crashProvisioner();
        simulation.keyedStore = keyedStore.copy();
        simulation.storage = await storage?.copy();
        for (const [each, known] of deliveries) {
          each.deliveries = known.deliveries;
          each.sentBeforeRestore = each.sent;
          // A released agent does not show whether its unknown run was only a renewal.
          each.mayLackDelivery =
            known.mayLackDelivery || known.sent !== each.sent || each.node.identity === site.released;
          each.mayBeUnknown = true;
        }
        // The log keeps its ID only if its high-water mark is restored too.
        if (simulation.storage === undefined || random() < 0.5) return 'with the same log ID';
        simulation.storage.logId = randomUUID();
        return 'with a new log ID';
      });
    },
    restore: () => pick(random, saved.get('store') ?? [])(),
    nodeClock: () => stepClock(node),
    provisionerClock: () => stepClock(simulation),
    deleteCredential: () =>
      tamper(oneOf(random, [paths.token, paths.seed, paths.ssh, 'tls/cert.pem', 'tls/key.pem'])),
    editLocally: () => tamper(oneOf(random, [paths.motd, paths.issue])),
  };
}

function pick<T>(random: Random, [first, ...others]: readonly T[]): T {
  if (first === undefined) throw new Error('cannot pick from an empty list');
  return oneOf(random, [first, ...others]);
}
