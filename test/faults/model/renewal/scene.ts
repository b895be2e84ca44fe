// Builds the simulated site of one history, and connects its nodes to their monitors.

import { expect } from 'vitest';
import type { ProvisionerConfig } from '../../../../services/provisioner/config.ts';
import { toConfigureRequest } from '../../../../services/provisioner/cycle/node-client/convert.ts';
import type { Caller, CallLimits, NodeAgent } from '../../../../services/provisioner/model/node-agent.ts';
import { rolloutSchema } from '../../../../services/provisioner/updates/rollouts/rollout.ts';
import type { Report } from '../../../../shared/agent/reports/report.ts';
import { sleep } from '../../../../shared/async/clock.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { LinuxMachine } from '../../simulation/linux-machine.ts';
import { simulateRunDates } from '../../simulation/run-dates.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { SimulatedStorage } from '../../simulation/storage.ts';
import { ephemeralMs, NodeMonitor } from './node-monitor.ts';
import { Operator } from './operator.ts';
import { RolloutMonitor } from './rollout-monitor.ts';
import { lifetimesMs, minuteMs, type SiteConfiguration } from './site-configuration.ts';
import type { Situation } from './situations.ts';
import { firewallFailure, Workload } from './workload.ts';

export interface Scene {
  readonly simulation: Simulation;
  readonly site: SiteConfiguration;
  readonly monitors: readonly NodeMonitor[];
  readonly rollouts: RolloutMonitor;
  readonly reached: Set<Situation>;
  /** Returns undefined while no provisioner is up. */
  operator(): Operator | undefined;
  isRetired(identity: string): boolean;
  /** Adds a line to the history. */
  note(line: string): void;
  /** Formats the history and the node's recent events. */
  describe(identity: string): string;
}

export interface SceneOptions {
  readonly settings?: Partial<ProvisionerConfig>;
  readonly isCluster?: boolean | undefined;
  /** The nodes that have ephemeral tokens. */
  readonly ephemeral?: readonly string[];
  /** The shortest interval of the rollout engine's polls. */
  readonly pollMs?: number;
  /** Returns how long an update waits before GetInventory, and again before Restart. */
  readonly delayMs?: ((identity: string) => number) | undefined;
  /** Returns facts that replace those of a node, without its agent announcing them. */
  readonly factsJson?: (identity: string) => string;
}

/** Returns a site whose nodes are enrolled and confirmed. */
export async function openScene(site: SiteConfiguration, options: SceneOptions = {}): Promise<Scene> {
  const { identities } = site;
  const monitors = new Map<string, NodeMonitor>();
  const reached = new Set<Situation>();
  const rollouts = new RolloutMonitor(site, monitors, reached, () => simulation);
  const lines: { readonly identity: string; readonly text: string }[] = [];
  const operators: Operator[] = [];

  const note = (line: string, identity = '') =>
    lines.push({ identity, text: `  ${(simulation.clock.monotonic() / minuteMs).toFixed(2)} min: ${line}` });
  const linesOf = (identity: string) =>
    lines.filter((line) => line.identity === identity).map(({ text }) => text);
  const isRetired = (identity: string) =>
    simulation.keyedStore.peek('bindings', identity)?.retired !== undefined;
  const delay = ({ identity, update }: Caller, { signal }: CallLimits) =>
    update === 'update' && options.delayMs && sleep(simulation.clock, options.delayMs(identity), signal);
  const wrapAgent = (agent: NodeAgent): NodeAgent => ({
    ...agent,
    identify: async (limits) => {
      const node = await agent.identify(limits);
      return node.identity === site.oldAgent
        ? { ...node, features: { ...node.features, ecKeys: false } }
        : node;
    },
    restart: async (caller, splay, limits) => {
      await delay(caller, limits);
      return agent.restart(caller, splay, limits);
    },
    getInventory: async (caller, limits) => {
      await delay(caller, limits);
      const found = await agent.getInventory(caller, limits);
      return { ...found, factsJson: options.factsJson?.(caller.identity) ?? found.factsJson };
    },
    configure: (caller, configuration, limits) => {
      const { identity, runId } = caller;
      monitors.get(identity)?.onConfigure(runId, toConfigureRequest(configuration), isRetired(identity));
      rollouts.onConfigure(identity, runId, toConfigureRequest(configuration));
      return agent.configure(caller, configuration, limits);
    },
  });
  const mapReport = (report: Report): Report => {
    monitors.get(report.identity)?.onReport(report);
    rollouts.onReport(report);
    return report;
  };

  const simulation: Simulation = await Simulation.open({
    nodeKeys: true,
    features: { files: true },
    isLongRunning: true,
    isCluster: options.isCluster,
    storage: new SimulatedStorage(),
    settings: {
      server_jwt_validity: lifetimesMs.token,
      helper_dry_run: true,
      certificates: site.caFiles.settings,
      ...options.settings,
    },
    profiles: site.profiles,
    authorities: site.authorities,
    decide: ({ identity }) => site.helperReply(identity),
    wrapAgent,
    mapReport,
    onServing: (provisioner, opened) =>
      operators.push(new Operator(provisioner, opened, rollouts, options.pollMs)),
    onStored: (space, value) => {
      if (space === 'rollouts') rollouts.onStored(rolloutSchema.parse(value));
    },
  });
  await simulation.track(site.connect(simulation));
  const dateRun = simulateRunDates(simulation);
  simulation.history.onEvent = (event) => {
    dateRun(event);
    if (!('identity' in event) || event.type === 'STEP_COMPLETED') return;
    monitors.get(event.identity)?.onEvent(event);
    rollouts.onEvent(event);
    const { type, runId, renewal, step, outcome, reason, message } = Object(event);
    const words = [type, runId?.slice(-6), renewal && 'renewal', step, outcome, reason, message];
    note(words.filter(Boolean).join(' '), event.identity);
  };
  for (const identity of identities) {
    const isEphemeral = options.ephemeral?.includes(identity) ?? false;
    const limits = isEphemeral ? { maxUses: 1, ephemeralSeconds: ephemeralMs / 1_000 } : { maxUses: 1 };
    const token = await simulation.site.keys.token(simulation.clock.now() / 1_000, limits);
    const disk = site.diskOf(identity);
    const workload = new Workload(disk, simulation.clock, reached);
    const probe = async () => {
      if (workload.isCutOff) return firewallFailure;
      return simulation.discovery === undefined ? 'discovery is down' : undefined;
    };
    const machine = new LinuxMachine({ disk, services: workload.services, probe, faults: simulation.faults });
    const node = simulation.addNode(identity, new Secret(token), machine);
    monitors.set(identity, new NodeMonitor(node, { workload, isEphemeral, site, simulation, reached }));
    node.start();
    await simulation.until(() => simulation.confirmed(node), 10 * minuteMs, 'the first provisioning');
  }
  return {
    simulation,
    site,
    monitors: [...monitors.values()],
    rollouts,
    reached,
    operator: () => operators.find(({ provisioner }) => !provisioner.proc.hasExited),
    isRetired,
    note,
    describe: (identity) =>
      [
        'History:',
        ...linesOf(''),
        `Recent events of ${identity}:`,
        ...linesOf(identity).slice(-30),
        ...(monitors.get(identity)?.node.errors.slice(-3) ?? []),
      ].join('\n'),
  };
}

/** Advances time until an operator's command has settled. */
export async function complete<T>(
  { simulation }: Pick<Scene, 'simulation'>,
  command: Promise<T> | undefined,
): Promise<T> {
  let isSettled = false;
  void Promise.allSettled([command]).then(() => {
    isSettled = true;
  });
  await simulation.until(() => isSettled, 2 * minuteMs, "the operator's command");
  return await (command ?? expect.fail('the provisioner is down'));
}
