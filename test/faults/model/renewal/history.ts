// Plays a random history of operator commands and faults.

import type { Random } from '../../../../shared/async/random.ts';
import { oneOf, seededRandom } from '../../../support/seeded-random.ts';
import { type ActionName, actions, pick, type Saved, type Step } from './actions.ts';
import type { Scene } from './scene.ts';
import { minuteMs } from './site-configuration.ts';
import { type Interruption, type Sequence, type Theme, usualWeights } from './themes.ts';

const steps = 16;
const pausesMs = [0, 300, 3_000, 20_000, minuteMs, 2 * minuteMs, 6 * minuteMs, 40 * minuteMs] as const;
/** How long an interruption waits for its call. A rollout may update other nodes first. */
const waitMinutes = { forceUpdate: 1, reprovision: 1, rollOut: 20, renewal: 120 } as const;
const skipped = (process.env.RENEWAL_SKIP ?? '').split(',');

/** Returns once the faults have stopped. Skipping a kind of action leaves the other steps as they are. */
export async function playHistory(scene: Scene, theme: Theme, random: Random): Promise<void> {
  const { simulation, monitors } = scene;
  const saved: Saved = { backups: [], snapshots: [] };
  const newStep = (monitor = pick(random, monitors)): Step => ({
    scene,
    monitor,
    saved,
    random: seededRandom(random() * 2 ** 32),
  });
  const names = Object.entries({ ...usualWeights, ...theme.weights }).flatMap(([name, weight]) =>
    Array<ActionName>(weight).fill(name as ActionName),
  );
  const hooksFail = random() < 0.25;
  const sequences = theme.sequences
    .filter(() => random() < 0.7)
    .map((sequence) => ({ sequence, after: Math.floor(random() * steps) }));
  for (const monitor of monitors) actions.snapshot(newStep(monitor));
  await actions.backup(newStep());

  for (let index = 0; index < steps; index++) {
    const step = newStep();
    const name = pick(random, names);
    if (hooksFail) setHook(step, random() < 0.6);
    if (random() < 0.3) await interrupt(randomInterruption(name, random), step);
    else await perform(name, step);
    await simulation.advance(oneOf(random, pausesMs));
    for (const { sequence, after } of sequences) if (after === index) await performAll(sequence, newStep());
  }
  await endFaults(scene);
}

function setHook({ scene, monitor }: Step, fails: boolean): void {
  monitor.workload.hookFails = fails;
  scene.note(`the hook of ${monitor.node.identity} ${fails ? 'fails' : 'works'}`);
}

async function perform(name: ActionName, step: Step, context = ''): Promise<void> {
  if (skipped.includes(name)) return;
  const { scene, monitor } = step;
  const detail = await scene.simulation.track(Promise.resolve<unknown>(actions[name](step)));
  scene.note(`${name} ${monitor.node.identity} ${detail ?? ''} ${context}`.trim());
}

async function performAll(sequence: Sequence, step: Step): Promise<void> {
  for (const each of sequence) {
    if (typeof each === 'string') await perform(each, step);
    else await interrupt(each, step);
    await step.scene.simulation.advance(oneOf(step.random, [20_000, 6 * minuteMs]));
  }
}

function randomInterruption(action: ActionName, random: Random): Interruption {
  return {
    action,
    during: oneOf(random, ['forceUpdate', 'forceUpdate', 'reprovision', 'renewal'] as const),
    at: oneOf(random, ['GetInventory', 'PrepareCertificates', 'Configure', 'Restart', 'Hook'] as const),
  };
}

/** Starts a run or waits for a renewal, and performs the action at one of its calls or hooks. */
async function interrupt({ action, during, at: point }: Interruption, step: Step): Promise<void> {
  const { scene, monitor, random } = step;
  const { simulation } = scene;
  const { node } = monitor;
  const when = oneOf(random, ['ARRIVES', 'DONE'] as const);
  const act = async () => {
    const { crashes } = node;
    await perform(action, step, `(at ${point} ${when})`);
    if (point === 'Hook' && node.crashes > crashes) scene.reached.add('a node goes down during a hook');
  };
  let isArmed = true;
  simulation.faults.choose = (call) => {
    if (!isArmed || call.identity !== node.identity || call.point !== point) return [];
    isArmed = false;
    return [{ kind: 'DO', when, act }];
  };
  if (during !== 'renewal') await perform(during, step);
  for (let left = waitMinutes[during]; isArmed && left > 0; left--) await simulation.advance(minuteMs);
  isArmed = false;
}

async function endFaults(scene: Scene): Promise<void> {
  const { simulation, monitors } = scene;
  // An action can still be waiting for the end of its hook, and a provisioner can still be stopping.
  await simulation.advance(minuteMs);
  simulation.clockOffsetMs = 0;
  for (const { workload } of monitors) {
    workload.hookFails = false;
    workload.proxyFailures = 0;
  }
  for (let left = 300; !simulation.isAllUp && left > 0; left--) await simulation.advance(minuteMs);
  simulation.resume();
  scene.note('the faults have stopped');
}
