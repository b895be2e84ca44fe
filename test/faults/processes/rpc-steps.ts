// Injects faults into the steps that call the node. A disruption is applied while those calls are blocked.

import { existsSync, readFileSync } from 'node:fs';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { decodeManifest } from '../../../shared/agent/state/manifest.ts';
import type { NodeOnDisk } from '../../support/node-state/read-node-state.ts';
import type { FaultStep } from '../table.ts';
import { disrupt } from './disruptions.ts';
import type { Gate } from './gate.ts';
import { Scenario } from './scenario.ts';
import { delay, delayMs, intervalFor, stepsOf, type Variant } from './variants.ts';

/** The steps with tokens and Ed25519 keys. GENERATE_CSR needs other features, so it has its own scenario. */
const steps = [
  'IDENTIFY',
  'GET_JWT',
  'GENERATE_KEY',
  'GET_INVENTORY',
  'UPDATE_RELEASE',
  'PREPARE_CERTIFICATES',
  'CONFIGURE',
  'RESTART',
  'SHUTDOWN',
] as const satisfies readonly FaultStep[];

/** The node goes down immediately after these calls. */
const lastCalls = ['UPDATE_RELEASE', 'RESTART', 'SHUTDOWN'] as const satisfies readonly FaultStep[];

/** The stages on disk that show that the node has handled the call. Other steps write nothing. */
const done: Readonly<Partial<Record<FaultStep, readonly NodeOnDisk['stage'][]>>> = {
  GENERATE_KEY: ['KEYED'],
  GENERATE_CSR: ['KEYED'],
  UPDATE_RELEASE: ['UPGRADED'],
  CONFIGURE: ['CONFIGURED'],
  RESTART: ['RESTARTING', 'CONFIRMED'],
  SHUTDOWN: ['STOPPING'],
};

/** Runs the scenarios to completion and returns them. */
export function runRpcSteps(variant: Variant): Promise<Scenario[]> {
  const groups = stepsOf(variant).includes('GENERATE_CSR') ? [steps, ['GENERATE_CSR'] as const] : [steps];
  return Promise.all(groups.map((group) => run(variant, group)));
}

async function run(variant: Variant, scenarioSteps: readonly FaultStep[]): Promise<Scenario> {
  const { call } = variant;
  const isHeldAfter = call === 'hang-after' && variant.disruption !== undefined;
  const scenario = await Scenario.open({
    steps: scenarioSteps,
    call,
    route: variant.route,
    interval: intervalFor(variant),
    provisioner: timeoutsFor(variant),
    // Keep nodes down long enough that they cannot report their result before the disruption.
    swarm: isHeldAfter ? ['--down-time', '3s'] : [],
  });
  const gates = isHeldAfter ? waitBefore(scenario, lastCalls) : new Map<FaultStep, Gate>();
  await scenario.startNodes();
  if (variant.disruption === undefined) {
    await scenario.untilFinished();
    return scenario;
  }
  await scenario.untilFaultInjected(scenarioSteps.filter((step) => !gates.has(step)));
  await releaseLastCalls(scenario, gates);
  // A stopping node closes its stream after a second, and a running provisioner would then finish the run.
  if (variant.disruption === 'KILL_PROVISIONER') scenario.suspendProvisioner();
  if (isHeldAfter) await untilDone(scenario);
  else expectHeld(scenario, variant);
  const finish = await disrupt(scenario, variant.disruption);
  await finish();
  await scenario.untilFinished();
  return scenario;
}

/** Uses short timeouts only if the call must time out. They must still allow a healthy call on a busy machine. */
function timeoutsFor({ call, disruption: held }: Variant): Record<string, string> {
  const mustTimeOut = held === undefined && (call === 'hang' || call === 'hang-after');
  if (!mustTimeOut) return { identify_timeout: '60s', rpc_timeout: '60s' };
  return { identify_timeout: '8s', rpc_timeout: '8s', upgrade_timeout: '8s' };
}

/** Throws if the delayed calls may already have completed, because the disruption would then test nothing. */
function expectHeld(scenario: Scenario, { call }: Variant): void {
  if (call !== delay) return;
  const firstFaultAt = Math.min(...scenario.steps.map((step) => scenario.history(step).firstFaultAt));
  const heldMs = Date.now() - firstFaultAt;
  if (heldMs > delayMs - 1_000) {
    throw new Error(`this machine is too slow: the delayed calls may have completed after ${heldMs} ms`);
  }
}

function waitBefore(scenario: Scenario, held: readonly FaultStep[]): ReadonlyMap<FaultStep, Gate> {
  const scenarioSteps = held.filter((step) => scenario.steps.includes(step));
  return new Map(scenarioSteps.map((step) => [step, scenario.helperWaits(step)]));
}

/** Opens the gates so that the last calls arrive close together. RESTART goes first, because it has more steps left. */
async function releaseLastCalls(scenario: Scenario, gates: ReadonlyMap<FaultStep, Gate>): Promise<void> {
  if (gates.size === 0) return;
  for (const gate of gates.values()) await gate.untilHeld();
  gates.get('RESTART')?.open();
  await scenario.untilFaultInjected(['RESTART']);
  for (const gate of gates.values()) gate.open();
  await scenario.untilFaultInjected([...gates.keys()]);
}

/** Resolves when every node has handled its call. Reads only the manifests, because the disruption must follow soon. */
async function untilDone(scenario: Scenario): Promise<void> {
  const isDone = (step: FaultStep) => {
    const stages = done[step];
    if (stages === undefined) return true;
    const path = manifestPath(scenario.directory(step));
    const runs = existsSync(path) ? decodeManifest(readFileSync(path, 'utf8')).runs : [];
    return stages.includes(runs.at(-1)?.stage ?? 'NONE');
  };
  for (const step of scenario.steps) await scenario.until(() => isDone(step), `${step} is done`, 5);
}
