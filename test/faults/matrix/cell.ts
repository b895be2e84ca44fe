// Runs one cell of the fault matrix: a node whose first run meets a fault at a step, and what became of it.

import type { RecordedRun } from '../simulation/event-history.js';
import type { Fault, FaultPoint } from '../simulation/faults.js';
import type { SimulatedNode } from '../simulation/node.js';
import { Simulation, type SimulationOptions } from '../simulation/simulation.js';
import { type Cell, cellName, type FaultName, type FaultStep, type FirstOutcome } from '../table.js';

/** Forms in which a fault comes: the cell is the same for all of them. */
export type Variant = 'AS IT IS' | 'POWER CUT' | 'SILENCE';

/** The most that a story may take: milliseconds. */
const timeoutMs = 3_600_000;
/** How long an operator pauses: milliseconds. */
const pauseMs = 90_000;
/** In this time nothing more may happen: milliseconds. */
const quietPeriodMs = 300_000;

const faultPoints: Readonly<Record<FaultStep, FaultPoint>> = {
  IDENTIFY: 'Identify',
  GET_JWT: 'GetJwt',
  GENERATE_KEY: 'GenerateEd25519Key',
  GET_INVENTORY: 'GetInventory',
  GENERATE_CSR: 'GenerateCsr',
  HELPER: 'Helper',
  CREDENTIALS: 'Signing',
  UPDATE_RELEASE: 'UpdateRelease',
  CONFIGURE: 'Configure',
  RESTART: 'Restart',
  SHUTDOWN: 'Shutdown',
};

/** What a site must be like for its runs to come to the step. */
function optionsFor(step: FaultStep): SimulationOptions {
  switch (step) {
    case 'GENERATE_CSR':
      return { features: { ed25519: false, pki: true } };
    case 'UPDATE_RELEASE':
      return {
        features: { upgrades: true },
        decide: ({ identity }) => ({
          upgrade: '2.0.0',
          configuration: { identity, 'plugin.choria.server.provision': 'false' },
        }),
      };
    case 'SHUTDOWN':
      return { decide: () => ({ shutdown: true, msg: 'it is retired' }) };
    default:
      return {};
  }
}

/** @returns the forms in which the fault comes at the step */
export function variantsOf(step: FaultStep, fault: FaultName): readonly Variant[] {
  if (fault === 'crash of the node') return ['AS IT IS', 'POWER CUT'];
  const isCall = step !== 'HELPER' && step !== 'CREDENTIALS';
  return fault === 'lost reply' && isCall ? ['AS IT IS', 'SILENCE'] : ['AS IT IS'];
}

/** Runs the cell, and some time more. @returns the world as it is then, and what the node met with */
export async function runCell(
  step: FaultStep,
  fault: FaultName,
  variant: Variant,
): Promise<{ readonly simulation: Simulation; readonly actual: Cell }> {
  const simulation = await Simulation.open(optionsFor(step));
  const node = simulation.addNode('n1.example.net');
  plan(simulation, node, step, fault, variant);
  node.start();
  const isShutDown = () => node.phase === 'STOPPED';
  const isDone = () => isShutDown() || simulation.confirmed(node);
  await simulation.until(isDone, timeoutMs, `${cellName(step, fault)}: the end of the story`);
  await simulation.advance(quietPeriodMs);
  const { runs } = simulation.history.of(node.identity);
  const actual = {
    first: firstOutcomeOf(runs[0]),
    end: isShutDown() ? 'SHUT_DOWN' : 'CONFIRMED',
    runs: runs.length,
    commits: node.commits.length,
  } as const;
  return { simulation, actual };
}

function firstOutcomeOf(run: RecordedRun | undefined): FirstOutcome {
  if (run?.outcome === undefined) return 'LOST';
  const { outcome, reason } = run;
  return outcome === 'FAILED' || outcome === 'UPGRADE_FAILED' ? `FAILED ${reason}` : outcome;
}

function plan(
  simulation: Simulation,
  node: SimulatedNode,
  step: FaultStep,
  fault: FaultName,
  variant: Variant,
): void {
  if (step === 'CREDENTIALS' && fault === 'duplicate') {
    planStaleCredentials(simulation, node);
    return;
  }
  const point = faultPoints[step];
  const identity = point === 'Signing' ? '*' : node.identity;
  simulation.faults.at(identity, point, 1, toFault(simulation, node, fault, variant));
}

function toFault(simulation: Simulation, node: SimulatedNode, fault: FaultName, variant: Variant): Fault {
  switch (fault) {
    case 'crash of the provisioner':
      return { kind: 'DO', when: 'DONE', act: () => simulation.crashProvisioner() };
    case 'crash of the node': {
      const options = variant === 'POWER CUT' ? { kept: () => 0 } : {};
      return { kind: 'DO', when: 'DONE', act: () => node.crash(options) };
    }
    case 'crash of discovery':
      return { kind: 'DO', when: 'DONE', act: () => simulation.crashDiscovery() };
    case 'lost request':
      return { kind: 'LOSE_REQUEST' };
    case 'lost reply':
      return { kind: variant === 'SILENCE' ? 'HANG_AFTER' : 'LOSE_REPLY' };
    case 'duplicate':
      return { kind: 'DUPLICATE' };
    case 'hang':
      return { kind: 'HANG' };
    case 'pause':
      return { kind: 'DO', when: 'ARRIVES', act: () => pauseTemporarily(simulation) };
    case 'reboot of the node':
      return { kind: 'DO', when: 'ANSWERED', act: () => node.reboot() };
  }
}

function pauseTemporarily(simulation: Simulation): void {
  simulation.pause();
  simulation.clock.setTimer(pauseMs, () => simulation.resume());
}

/** What was signed is for a key that the node no longer has: a late copy of an earlier request had it make another. */
function planStaleCredentials(simulation: Simulation, node: SimulatedNode): void {
  let replay = async () => {};
  const onReplay = (repeat: () => Promise<void>) => {
    replay = repeat;
  };
  simulation.faults.at(node.identity, 'GenerateEd25519Key', 1, { kind: 'REPEAT_LATER', onReplay });
  simulation.faults.at('*', 'Signing', 1, { kind: 'DO', when: 'ANSWERED', act: () => replay() });
}
