// A simulated site with ephemeral nodes, and one permanent node whose check-ins show that the site can be reached.

import { readBinding } from '../../../../services/provisioner/identity/bindings/bindings.ts';
import type { Binding } from '../../../../services/provisioner/model/binding.ts';
import type { NewProvisioningToken } from '../../../../shared/trust/mint-provisioning-token.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { SimulatedNode } from '../../simulation/node.ts';
import { Simulation, type SimulationOptions } from '../../simulation/simulation.ts';
import { SimulatedStorage } from '../../simulation/storage.ts';

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

export class EphemeralSite {
  readonly simulation: Simulation;
  permanent!: SimulatedNode;

  private constructor(simulation: Simulation) {
    this.simulation = simulation;
  }

  static async open(options: SimulationOptions = {}, hasPermanent = true): Promise<EphemeralSite> {
    const defaults = { nodeKeys: true, isLongRunning: true, storage: new SimulatedStorage() };
    const site = new EphemeralSite(await Simulation.open({ ...defaults, ...options }));
    if (hasPermanent) site.permanent = await site.confirmed('permanent', site.simulation.site.token);
    return site;
  }

  /** By default, its nodes are forgotten after 30 minutes. */
  async token(options: Partial<NewProvisioningToken> = {}): Promise<Secret> {
    const { site, clock } = this.simulation;
    return new Secret(await site.keys.token(clock.now() / 1000, { ephemeralSeconds: 1_800, ...options }));
  }

  async boot(name: string, token?: Secret): Promise<SimulatedNode> {
    const node = this.simulation.addNode(name, token ?? (await this.token()));
    node.start();
    return node;
  }

  async confirmed(name: string, token?: Secret): Promise<SimulatedNode> {
    const node = await this.boot(name, token);
    await this.simulation.until(() => this.simulation.confirmed(node), hourMs, `the confirmation of ${name}`);
    return node;
  }

  /** Loses the reports of the selected nodes, until it is called again. */
  cutOff(isCutOff: (identity: string) => boolean): void {
    this.simulation.faults.choose = ({ identity, point }) =>
      point === 'Report' && isCutOff(identity) ? [{ kind: 'LOSE_REQUEST' }] : [];
  }

  changes(name: string): string[] {
    return this.simulation.history.events.flatMap((event) =>
      event.type === 'BINDING_CHANGED' && event.identity === name ? [event.change] : [],
    );
  }

  /** Waits until the name is forgotten, and returns how many minutes that took. */
  async forgotten(name: string, timeoutMs = 3 * hourMs): Promise<number> {
    const { clock } = this.simulation;
    const start = clock.monotonic();
    await this.simulation.until(
      () => this.changes(name).at(-1) === 'FORGOTTEN',
      timeoutMs,
      `forgetting ${name}`,
    );
    return (clock.monotonic() - start) / minuteMs;
  }

  binding({ identity }: SimulatedNode): Promise<Binding | undefined> {
    return readBinding(this.simulation.keyedStore, identity);
  }

  /** Returns the spaces of the keyed store that mention the node, and `record` if it has one. */
  traces({ identity }: SimulatedNode): string[] {
    const { keyedStore, provisioner } = this.simulation;
    const rows = keyedStore.contents().rows.filter(({ key }) => key.split(' ').includes(identity));
    return [...rows.map(({ space }) => space), ...(provisioner?.records.get(identity) ? ['record'] : [])];
  }

  /** Returns the provisioner's refusals of a name, each as its reason and message. */
  refusals(identity: string): string {
    const { refusals = [] } = this.simulation.provisioner?.refusals.list({ identity, limit: 9 }) ?? {};
    return refusals.map(({ reason, message }) => `${reason}: ${message}`).join('\n');
  }
}
