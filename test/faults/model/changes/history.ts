// Plays a random history of edits, commands, machines and faults.

import type { Random } from '../../../../shared/async/random.js';
import { oneOf, seededRandom } from '../../../fleets/personas/seeded-random.js';
import type { ApplyOptions } from './admin.js';
import { firstRevision, type ProfileName, profileNames, profileOf, type Revision } from './content.js';
import { Scene } from './scene.js';

const firstNodes = ['cache1', 'db1', 'db2', 'web1', 'web2', 'web3'] as const;
const laterNodes = ['web4', 'cache2', 'db3'] as const;
const allNodes = [...firstNodes, ...laterNodes];
const steps = 14;
const pausesMs = [0, 1_000, 4_000, 9_000, 25_000] as const;

interface Step {
  readonly scene: Scene;
  readonly random: Random;
  /** Makes each edit's text unique. */
  readonly number: number;
}

type Action = (step: Step) => unknown;

const actions: readonly (readonly [weight: number, action: Action])[] = [
  [4, (step) => apply(step, goodEdit(step))],
  [5, (step) => apply(step, badEdit(step))],
  [4, (step) => apply(step, { ...goodEdit(step), ...badEdit(step) })],
  [2, (step) => apply(step, { ...goodEdit(step), ...goodEdit(step) })],
  [3, (step) => apply(step, goodEdit(step), randomFilter(step))],
  [1, (step) => apply(step, badEdit(step), randomFilter(step))],
  [2, retryPipeline],
  [2, repair],
  [4, undoAsAdvised],
  [2, toggleFreeze],
  [1, breakSecret],
  [3, bootDuringChange],
  [2, switchOff],
  [1, pause],
  [1, stopLatest],
  [2, (step) => step.scene.killDriver(downtimeMs(step))],
];

/** Returns once the site has settled. Odd seeds have two members. */
export async function playHistory(seed: number): Promise<Scene> {
  const random = seededRandom(seed);
  const delays = seededRandom(random() * 2 ** 32);
  const scene = await Scene.open({
    nodes: firstNodes,
    isCluster: seed % 2 === 1,
    restartDelayMs: () => oneOf(delays, [0, 3_000, 8_000]),
  });
  const weighted = actions.flatMap(([weight, action]) => Array<Action>(weight).fill(action));
  for (let number = 1; number <= steps; number++) {
    const step = { scene, number, random: seededRandom(random() * 2 ** 32) };
    // Most commands would be refused until a killed member's lease expires.
    if (random() < 0.9) await scene.untilServing();
    if (random() < 0.3) armKill(step);
    await weighted[Math.floor(random() * weighted.length)]?.(step);
    if (random() < 0.5) await scene.settle();
    else await scene.simulation.advance(oneOf(random, pausesMs));
    scene.simulation.faults.choose = () => [];
  }
  await scene.settle();
  return scene;
}

function goodEdit(
  { random, number }: Step,
  profile: ProfileName = oneOf(random, profileNames),
): Partial<Revision> {
  return { [profile]: `${profile} ${number}` };
}

/** Half of them fail on only one node, so that other nodes keep the content. */
function badEdit({ random, number }: Step, identity: string = oneOf(random, firstNodes)): Partial<Revision> {
  const profile = profileOf(identity);
  return { [profile]: `${profile} ${number} ${oneOf(random, ['is bad', `fails on ${identity}`])}` };
}

function randomFilter({ random }: Step): ApplyOptions['filter'] {
  const profile = oneOf(random, profileNames);
  const excluded = oneOf(random, firstNodes);
  return oneOf<ApplyOptions['filter']>(random, [
    { selection: { match: `${profile}*` }, names: allNodes.filter((name) => profileOf(name) === profile) },
    { selection: { exclude: [excluded] }, names: allNodes.filter((name) => name !== excluded) },
    { selection: { identities: ['db1', 'web1', 'web3'] }, names: ['db1', 'web1', 'web3'] },
  ]);
}

/** Edits the current revision. Like the command, it sends the same ID again if the call has no answer. */
async function apply(
  { scene, random }: Step,
  edit: Partial<Revision>,
  filter?: ApplyOptions['filter'],
): Promise<void> {
  const { admin, ledger } = scene;
  const revision = { ...(ledger.current?.revision ?? firstRevision), ...edit };
  const options = {
    id: admin.newId(),
    filter,
    batchSize: oneOf(random, [1, 2, 3]),
    maxFailures: oneOf(random, [1, 1, 3]),
    undoOnFailure: random() < 0.55,
  };
  if ((await admin.apply(revision, options)) === 'KILLED' && random() < 0.5)
    await admin.apply(revision, options);
}

async function retryPipeline(step: Step): Promise<void> {
  await apply(step, oneOf(step.random, [goodEdit(step, 'web'), badEdit(step, 'web1')]));
  await step.scene.simulation.advance(oneOf(step.random, [0, 2_000, 6_000]));
  await apply(step, {});
}

async function repair(step: Step): Promise<void> {
  await apply(step, Object.assign({}, ...profileNames.map((profile) => goodEdit(step, profile))));
}

async function undoAsAdvised(step: Step): Promise<void> {
  const { admin } = step.scene;
  if ((await admin.undoAsAdvised()) !== undefined) return;
  await apply(step, badEdit(step));
  await step.scene.simulation.advance(40_000);
  await admin.undoAsAdvised();
}

async function toggleFreeze(step: Step): Promise<void> {
  const isFreezing = step.scene.ledger.current?.revision.frozen.length === 0;
  const identity = oneOf(step.random, firstNodes);
  await apply(step, { ...goodEdit(step, profileOf(identity)), frozen: isFreezing ? [identity] : [] });
}

async function breakSecret(step: Step): Promise<void> {
  const { scene, random, number } = step;
  scene.setSecret(`secret ${number} is bad`);
  await scene.simulation.advance(oneOf(random, [0, 5_000]));
  await apply(step, goodEdit(step));
  await scene.simulation.advance(40_000);
  scene.setSecret(oneOf(random, ['secret 0', `secret ${number}`]));
}

/** The edit arrives during the machine's first configuration, or while it backs off after bad content. */
async function bootDuringChange(step: Step): Promise<void> {
  const { scene, random, number } = step;
  const identity = laterNodes.find((name) => !scene.ledger.disks.has(name));
  if (identity === undefined) return;
  const profile = profileOf(identity);
  const backsOff = random() < 0.4;
  if (backsOff) await apply(step, { [profile]: `${profile} ${number} fails on ${identity}` });
  await scene.addMachine(identity);
  await scene.simulation.advance(backsOff ? 20_000 : oneOf(random, [0, 1_000, 2_000]));
  await apply(step, goodEdit(step, profile));
}

async function switchOff(step: Step): Promise<void> {
  const { scene, random } = step;
  const identity = oneOf(random, firstNodes);
  scene.switchOff(identity, oneOf(random, [10_000, 150_000, 150_000]));
  if (random() < 0.7) await apply(step, goodEdit(step, profileOf(identity)));
}

async function pause(step: Step): Promise<void> {
  const { scene, random } = step;
  await apply(step, badEdit(step));
  await scene.simulation.advance(oneOf(random, [0, 2_000, 6_000]));
  scene.pause();
  await scene.simulation.advance(30_000);
  scene.resume();
}

async function stopLatest(step: Step): Promise<void> {
  const { scene, random } = step;
  await apply(step, badEdit(step));
  await scene.simulation.advance(oneOf(random, [0, 2_000, 6_000]));
  const change = scene.ledger.accepted.at(-1);
  if (change !== undefined) await scene.admin.stop(change);
}

/** Kills the driver just before or after one of the step's writes. */
function armKill(step: Step): void {
  const { scene, random } = step;
  const [space, writes] = oneOf<readonly [string, number]>(random, [
    ['changes', 3],
    ['changes', 8],
    ['site', 1],
    ['site', 2],
    ['rollouts', 10],
  ]);
  const when = oneOf(random, ['ARRIVES', 'DONE'] as const);
  const downMs = downtimeMs(step);
  let left = Math.ceil(random() * writes);
  scene.simulation.faults.choose = ({ point }) => {
    if (point !== `Store ${space}`) return [];
    left -= 1;
    return left === 0 ? [{ kind: 'DO', when, act: () => scene.killDriver(downMs) }] : [];
  };
}

/** The longer one outlasts a member's lease. */
function downtimeMs({ random }: Step): number {
  return oneOf(random, [2_000, 2_000, 200_000]);
}
