// Runs one cell of the fault matrix: injects a fault at one step of a node's first run and records the result.

import type { RecordedRun } from '../simulation/event-history.ts';
import type { Fault, FaultPoint } from '../simulation/faults.ts';
import type { SimulatedNode } from '../simulation/node.ts';
import { Simulation, type SimulationOptions } from '../simulation/simulation.ts';
import {
  type Cell,
  cellName,
  type FaultName,
  type FaultStep,
  type FirstOutcome,
  localStepMeanings,
} from '../table.ts';

/** The variants of a fault, which all have the same expected result. */
export type Variant = 'DEFAULT' | 'POWER_CUT' | 'TIMEOUT';

/** The limit on simulated time for one cell. */
const timeoutMs = 3_600_000;
const pauseMs = 90_000;
/** How long the simulation continues afterwards, to detect unexpected further runs. */
const quietPeriodMs = 300_000;

export const faultPoints: Readonly<Record<FaultStep, FaultPoint>> = {
  IDENTIFY: 'Identify',
  GET_JWT: 'GetJwt',
  GENERATE_KEY: 'GenerateEd25519Key',
  GET_INVENTORY: 'GetInventory',
  GENERATE_CSR: 'GenerateCsr',
  HELPER: 'Helper',
  CREDENTIALS: 'Signing',
  UPDATE_RELEASE: 'UpdateRelease',
  PREPARE_CERTIFICATES: 'PrepareCertificates',
  ISSUE_CERTIFICATES: 'Signer',
  CONFIGURE: 'Configure',
  RESTART: 'Restart',
  SHUTDOWN: 'Shutdown',
};

/** Returns the options with which a run reaches the step. */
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
    case 'PREPARE_CERTIFICATES':
    case 'ISSUE_CERTIFICATES':
      return { decide: () => ({ issue_certificate: { tls: { directory: '/etc/tls' }, ssh: true } }) };
    case 'SHUTDOWN':
      return { decide: () => ({ shutdown: true, msg: 'decommissioned' }) };
    default:
      return {};
  }
}

export function variantsOf(step: FaultStep, fault: FaultName): readonly Variant[] {
  if (fault === 'node crash') return ['DEFAULT', 'POWER_CUT'];
  const isCall = !(step in localStepMeanings);
  return fault === 'lost reply' && isCall ? ['DEFAULT', 'TIMEOUT'] : ['DEFAULT'];
}

/** Runs the cell and a quiet period. Returns the simulation and the node's result. */
export async function runCell(
  step: FaultStep,
  fault: FaultName,
  variant: Variant,
  options: SimulationOptions = {},
): Promise<{ readonly simulation: Simulation; readonly actual: Cell }> {
  const simulation = await Simulation.open({ ...optionsFor(step), ...options });
  const node = simulation.addNode('n1.example.net');
  plan(simulation, node, step, fault, variant);
  return { simulation, actual: await runNode(simulation, node, cellName(step, fault)) };
}

/** Starts the node, and returns its result after a quiet period. */
export async function runNode(simulation: Simulation, node: SimulatedNode, name: string): Promise<Cell> {
  node.start();
  const isShutDown = () => node.phase === 'STOPPED';
  const isDone = () => isShutDown() || simulation.confirmed(node);
  await simulation.until(isDone, timeoutMs, `${name}: node confirmed or shut down`);
  await simulation.advance(quietPeriodMs);
  const { runs } = simulation.history.of(node.identity);
  return {
    first: firstOutcomeOf(runs[0]),
    end: isShutDown() ? 'SHUT_DOWN' : 'CONFIRMED',
    runs: runs.length,
    commits: node.commits.length,
  };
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
  const identity = point === 'Signing' || point === 'Signer' ? '*' : node.identity;
  simulation.faults.at(identity, point, 1, toFault(simulation, node, fault, variant));
}

export function toFault(
  simulation: Simulation,
  node: SimulatedNode,
  fault: FaultName,
  variant: Variant,
): Fault {
  switch (fault) {
    case 'provisioner crash':
      return { kind: 'DO', when: 'DONE', act: () => simulation.crashProvisioner() };
    case 'node crash': {
      const options = variant === 'POWER_CUT' ? { kept: () => 0 } : {};
      return { kind: 'DO', when: 'DONE', act: () => node.crash(options) };
    }
    case 'discovery crash':
      return { kind: 'DO', when: 'DONE', act: () => simulation.crashDiscovery() };
    case 'lost request':
      return { kind: 'LOSE_REQUEST' };
    case 'lost reply':
      return { kind: variant === 'TIMEOUT' ? 'HANG_AFTER' : 'LOSE_REPLY' };
    case 'duplicate':
      return { kind: 'DUPLICATE' };
    case 'hang':
      return { kind: 'HANG' };
    case 'pause':
      return { kind: 'DO', when: 'ARRIVES', act: () => pauseTemporarily(simulation) };
    case 'node reboot':
      return { kind: 'DO', when: 'ANSWERED', act: () => node.reboot() };
  }
}

function pauseTemporarily(simulation: Simulation): void {
  simulation.pause();
  simulation.clock.setTimer(pauseMs, () => simulation.resume());
}

/** Replays the key request after signing, so that the signed token is for a key that the node has replaced. */
function planStaleCredentials(simulation: Simulation, node: SimulatedNode): void {
  let replay = async () => {};
  const onReplay = (repeat: () => Promise<void>) => {
    replay = repeat;
  };
  simulation.faults.at(node.identity, 'GenerateEd25519Key', 1, { kind: 'REPEAT_LATER', onReplay });
  simulation.faults.at('*', 'Signing', 1, { kind: 'DO', when: 'ANSWERED', act: () => replay() });
}
