// Builds the simulated site of one history, and connects its nodes to their monitors.

import type { NodeAgent } from '../../../../services/provisioner/model/node-agent.js';
import { toConfigureRequest } from '../../../../services/provisioner/transport/node-client/convert.js';
import type { Report } from '../../../../shared/agent/reports/report.js';
import { Secret } from '../../../../shared/trust/secret.js';
import { Simulation } from '../../simulation/simulation.js';
import { SimulatedStorage } from '../../simulation/storage.js';
import { NodeMonitor } from './node-monitor.js';
import { Operator } from './operator.js';
import { identities, lifetimesMs, minuteMs, type SiteConfiguration } from './site-configuration.js';

export interface Scene {
  readonly simulation: Simulation;
  readonly site: SiteConfiguration;
  readonly monitors: readonly NodeMonitor[];
  /** Returns undefined while the provisioner is down. */
  operator(): Operator | undefined;
  isRetired(identity: string): boolean;
  /** Adds a line to the history. */
  note(line: string): void;
  /** Formats the history and the node's recent events. */
  describe(identity: string): string;
}

/** Returns a site whose nodes are enrolled and confirmed. */
export async function openScene(site: SiteConfiguration): Promise<Scene> {
  const monitors = new Map<string, NodeMonitor>();
  const lines: { readonly identity: string; readonly text: string }[] = [];
  let operator: Operator | undefined;

  const note = (line: string, identity = '') =>
    lines.push({ identity, text: `  ${(simulation.clock.monotonic() / minuteMs).toFixed(2)} min: ${line}` });
  const linesOf = (identity: string) =>
    lines.filter((line) => line.identity === identity).map(({ text }) => text);
  const isRetired = (identity: string) =>
    simulation.keyedStore
      .contents()
      .rows.some(
        ({ space, key, value }) => space === 'bindings' && key === identity && JSON.parse(value).retired,
      );
  const wrapAgent = (agent: NodeAgent): NodeAgent => ({
    ...agent,
    identify: async (limits) => {
      const node = await agent.identify(limits);
      return node.identity === site.released ? { ...node, features: asReleased(node.features) } : node;
    },
    getInventory: async (caller, ...rest) => {
      const inventory = await agent.getInventory(caller, ...rest);
      return caller.identity === site.released
        ? { ...asReleased(inventory), renewalDue: undefined }
        : inventory;
    },
    configure: (caller, configuration, limits) => {
      const { identity, runId } = caller;
      monitors.get(identity)?.onConfigure(runId, toConfigureRequest(configuration), isRetired(identity));
      return agent.configure(caller, configuration, limits);
    },
  });
  const mapReport = (report: Report): Report => {
    const { identity, checkIn } = report;
    monitors.get(identity)?.inspect();
    return identity === site.released && checkIn ? { ...report, checkIn: asReleased(checkIn) } : report;
  };

  const simulation: Simulation = await Simulation.open({
    nodeKeys: true,
    features: { files: true },
    isLongRunning: true,
    storage: new SimulatedStorage(),
    settings: { server_jwt_validity: lifetimesMs.token, helper_dry_run: true },
    profiles: site.profiles,
    authorities: site.authorities,
    decide: ({ identity }) => site.helperReply(identity),
    wrapAgent,
    mapReport,
    onServing: (provisioner) => {
      operator = new Operator(provisioner);
    },
  });
  simulation.history.onEvent = (event) => {
    if (!('identity' in event) || event.type === 'STEP_COMPLETED') return;
    monitors.get(event.identity)?.onEvent(event);
    const { type, runId, renewal, step, outcome, reason, message } = Object(event);
    const words = [type, runId?.slice(-6), renewal && 'renewal', step, outcome, reason, message];
    note(words.filter(Boolean).join(' '), event.identity);
  };
  const token = await simulation.site.keys.token(simulation.clock.now() / 1_000, {
    maxUses: identities.length,
  });
  for (const identity of identities) {
    const node = simulation.addNode(identity, new Secret(token));
    monitors.set(identity, new NodeMonitor(node, site));
    node.start();
    await simulation.until(() => simulation.confirmed(node), 10 * minuteMs, 'the first provisioning');
  }
  return {
    simulation,
    site,
    monitors: [...monitors.values()],
    operator: () => (operator?.provisioner.proc.hasExited ? undefined : operator),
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

/** Removes the fields that released agents do not send. */
function asReleased<T extends object>(message: T): T {
  const copy = { ...message };
  for (const field of ['installation', 'installationDigest', 'factsDigest', 'outsideValidity'])
    Reflect.deleteProperty(copy, field);
  return copy;
}
