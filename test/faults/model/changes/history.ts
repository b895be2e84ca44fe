// Plays a random history of edits, commands, machines and faults.

import type { Random } from '../../../../shared/async/random.ts';
import { oneOf, seededRandom } from '../../../support/seeded-random.ts';
import type { ApplyOptions } from './admin.ts';
import { firstRevision, type ProfileName, profileNames, profileOf, type Revision } from './content.ts';
import { Scene } from './scene.ts';

const firstNodes = ['cache1', 'db1', 'db2', 'web1', 'web2', 'web3'] as const;
const laterNodes = ['web4', 'cache2', 'db3'] as const;
const waitingNodes = ['mail1', 'mail2', 'mail3'] as const;
const helperNode = 'legacy1';
const allNodes = [...firstNodes, ...laterNodes, ...waitingNodes, helperNode];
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
  [3, (step) => apply(step, goodEdit(step), { filter: randomFilter(step) })],
  [1, (step) => apply(step, badEdit(step), { filter: randomFilter(step) })],
  [2, retryPipeline],
  [2, repair],
  [4, undoAsAdvised],
  [3, toggleFreeze],
  [2, failToUnfreeze],
  [2, changeHelper],
  [4, addRole],
  [3, reviewSlowly],
  [2, undoWhileAbsent],
  [1, breakSecret],
  [3, bootDuringChange],
  [2, switchOff],
  [1, pause],
  [1, stopLatest],
  [2, (step) => step.scene.killDriver(downtimeMs(step))],
];

/** Returns once the site has settled. Odd seeds have two members, and every third seed has a helper. */
export async function playHistory(seed: number): Promise<Scene> {
  const random = seededRandom(seed);
  const delays = seededRandom(random() * 2 ** 32);
  const hasHelper = seed % 3 === 0;
  const scene = await Scene.open({
    nodes: hasHelper ? [...firstNodes, helperNode] : firstNodes,
    hasHelper,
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

/** Replaces the content of every first profile, and so any that fails. */
function goodEdits(step: Step): Partial<Revision> {
  return Object.assign({}, ...profileNames.map((profile) => goodEdit(step, profile)));
}

/** Some fail on only one node, so that other nodes keep the content. */
function badEdit({ random, number }: Step, identity: string = oneOf(random, firstNodes)): Partial<Revision> {
  const profile = profileOf(identity);
  const fault = oneOf(random, ['is bad', 'is rejected', `fails on ${identity}`, `fails on ${identity}`]);
  return { [profile]: `${profile} ${number} ${fault}` };
}

function randomFilter({ random }: Step): ApplyOptions['filter'] {
  const profile = oneOf(random, profileNames);
  const excluded = oneOf(random, firstNodes);
  return oneOf<ApplyOptions['filter']>(random, [
    { selection: { match: `${profile}*` }, names: allNodes.filter((name) => profileOf(name) === profile) },
    { selection: { profiles: [profile] }, names: allNodes.filter((name) => profileOf(name) === profile) },
    { selection: { exclude: [excluded] }, names: allNodes.filter((name) => name !== excluded) },
    { selection: { identities: ['db1', 'web1', 'web3'] }, names: ['db1', 'web1', 'web3'] },
  ]);
}

/** Edits the current revision. */
async function apply(
  { scene, random }: Step,
  edit: Partial<Revision>,
  given: ApplyOptions = {},
): Promise<void> {
  const { admin, ledger } = scene;
  await admin.apply(
    { ...(ledger.current?.revision ?? firstRevision), ...edit },
    {
      batchSize: oneOf(random, [1, 2, 3]),
      maxFailures: oneOf(random, [1, 1, 3]),
      undoOnFailure: random() < 0.55,
      allowDeferred: random() < 0.5,
      allowBreaking: random() < 0.3,
      force: random() < 0.1,
      omitsReview: random() < 0.1,
      repeats: random() < 0.5,
      ...given,
    },
  );
}

async function retryPipeline(step: Step): Promise<void> {
  await apply(step, oneOf(step.random, [goodEdit(step, 'web'), badEdit(step, 'web1')]));
  await step.scene.simulation.advance(oneOf(step.random, [0, 2_000, 6_000]));
  await apply(step, {});
}

async function repair(step: Step): Promise<void> {
  await apply(step, goodEdits(step));
}

async function undoAsAdvised(step: Step): Promise<void> {
  const { admin } = step.scene;
  if ((await admin.undoAsAdvised()) !== undefined) return;
  await apply(step, badEdit(step));
  await step.scene.simulation.advance(40_000);
  await admin.undoAsAdvised();
}

/** Half of these changes fail, so that their undo takes back or brings back the freeze. */
async function toggleFreeze(step: Step): Promise<void> {
  const { scene, random } = step;
  const isFreezing = scene.ledger.current?.revision.frozen.length === 0;
  const identity = oneOf(random, firstNodes);
  const edit = { ...goodEdit(step, profileOf(identity)), ...(random() < 0.5 && badEdit(step)) };
  await apply(step, { ...edit, frozen: isFreezing ? [identity] : [] });
}

async function failToUnfreeze(step: Step): Promise<void> {
  await apply(
    step,
    { ...goodEdits(step), frozen: [oneOf(step.random, firstNodes)] },
    { allowDeferred: true },
  );
  await step.scene.settle();
  await apply(step, { ...badEdit(step), frozen: [] }, { undoOnFailure: true });
}

async function changeHelper(step: Step): Promise<void> {
  step.scene.setHelperText(step.random() < 0.5 ? `helper ${step.number}` : undefined);
  await apply(step, goodEdit(step));
}

/** Machines boot, and wait unless their role already has good content. One may have gone when the role's edit comes. */
async function addRole(step: Step): Promise<void> {
  const { scene, random } = step;
  const { ledger, simulation } = scene;
  // Otherwise, the failures of earlier changes would usually decide the result.
  if (random() < 0.5) await repair(step).then(() => scene.settle());
  const unused = waitingNodes.filter((name) => !ledger.disks.has(name));
  for (const name of unused.slice(0, oneOf(random, [1, 1, 2]))) await scene.addMachine(name);
  await simulation.advance(oneOf(random, [1_000, 15_000, 15_000]));
  const waiting = waitingNodes.filter((name) => ledger.disks.has(name) && !ledger.confirmedAt.has(name));
  const identity = oneOf(random, [waiting[0] ?? 'mail1', waiting.at(-1) ?? 'mail1']);
  const hasNoFiles = ledger.deliveriesTo(identity).every(({ hook }) => hook?.hasPassed === false);
  if (hasNoFiles && ledger.disks.has(identity) && random() < 0.25) scene.remove(identity);
  const role = random() < 0.4 ? goodEdit(step, 'mail') : badEdit(step, identity);
  await apply(step, { ...role, ...(random() < 0.3 && goodEdit(step)) });
}

/** While the admin reads the review, a machine boots, a secret changes, or an earlier change reaches more nodes. */
async function reviewSlowly(step: Step): Promise<void> {
  const { scene, random, number } = step;
  const { ledger, simulation } = scene;
  const readFor = (ms: number) => simulation.advance(oneOf(random, [1_000, ms, ms]));
  const newcomer = laterNodes.find((name) => !ledger.disks.has(name));
  const event = oneOf(random, ['BOOT', 'SECRET', 'ROLLOUT'] as const);
  if (event === 'BOOT' && newcomer !== undefined) {
    const afterReview = () => scene.addMachine(newcomer).then(() => readFor(20_000));
    await apply(step, goodEdit(step, profileOf(newcomer)), { afterReview });
  } else if (event === 'SECRET') {
    const afterReview = () => {
      scene.setSecret(`secret ${number}`);
      return readFor(10_000);
    };
    await apply(step, goodEdit(step), { afterReview });
  } else {
    const before = ledger.current?.revision ?? firstRevision;
    await apply(step, goodEdit(step, 'web'), { batchSize: 1 });
    await apply(step, { ...before, ...goodEdit(step, 'cache') }, { afterReview: () => readFor(30_000) });
  }
}

/** A node misses a good change, and returns at some point of a later one that fails. */
async function undoWhileAbsent(step: Step): Promise<void> {
  const { scene, random, number } = step;
  const identity = oneOf(random, ['db2', 'web3']);
  const profile = profileOf(identity);
  scene.switchOff(identity, oneOf(random, [45_000, 60_000, 150_000]));
  await apply(step, goodEdit(step, profile));
  await scene.simulation.advance(50_000);
  const other = random() < 0.5 && { [profile]: `${profile} ${number} again` };
  const undoOnFailure = random() < 0.6;
  await apply(step, { ...other, ...badEdit(step, 'cache1') }, { undoOnFailure });
  if (undoOnFailure) return;
  await scene.simulation.advance(60_000);
  await scene.admin.undoAsAdvised();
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
