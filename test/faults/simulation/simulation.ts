// Simulates a whole site in one process: provisioner, discovery and mock nodes, with a fake clock and fault
// injection.

import type { ProvisionerConfig } from '../../../services/provisioner/config.ts';
import type { PauseStore } from '../../../services/provisioner/state/store/pause-store.ts';
import type { Report } from '../../../shared/agent/reports/report.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import { FakeClock, settle } from '../../support/fakes/fake-clock.ts';
import { clusterTimes, memberConfig, memberNames, SharedOwnershipStore } from './cluster.ts';
import { SimulatedDiscovery } from './discovery.ts';
import { EventHistory } from './event-history.ts';
import { Faults } from './faults.ts';
import { Invariants } from './invariants.ts';
import { CopyableKeyedStore } from './keyed-store.ts';
import { Network } from './network.ts';
import { type Machine, SimulatedNode } from './node.ts';
import { MemoryPauseStore } from './pause-store.ts';
import { simulatedProber } from './prober.ts';
import { RealWork } from './process-instance.ts';
import { ProfileIo } from './profile-io.ts';
import {
  defaultSettings,
  type ProvisionerExtensions,
  SimulatedProvisioner,
  type SimulatedProvisionerOptions,
} from './provisioner.ts';
import { sendReport } from './reporting.ts';
import { type Decide, Site } from './site.ts';
import type { SimulatedStorage } from './storage.ts';

export interface SimulationOptions extends ProvisionerExtensions {
  /** Default: jwt and ed25519. */
  readonly features?: Partial<ProvisionerConfig['features']>;
  /** Overrides of the default configuration. Durations are in milliseconds. `publish` replaces `profiles`. */
  readonly settings?: Partial<ProvisionerConfig>;
  /** Returns the helper's reply. The default configuration turns provisioning mode off. */
  readonly decide?: Decide;
  /** Keeps events and records across restarts. A second provisioner does not share it. */
  readonly storage?: SimulatedStorage | undefined;
  /** Runs two members that share all stores, in place of the single provisioner. */
  readonly isCluster?: boolean | undefined;
  /** Requires node keys, and gives the nodes a token with one use. */
  readonly nodeKeys?: boolean;
  /** If false, nodes have no certificates, so a run can reach a later boot than the sighted one. Default: true. */
  readonly tls?: boolean;
  /** Makes hours affordable: skips the invariant checks after each timer, and slows discovery's timers. */
  readonly isLongRunning?: boolean;
  /** Intercepts each report of a node. */
  readonly mapReport?: (report: Report) => Report;
  /** Called when a provisioner process has restored its records. */
  readonly onServing?: (provisioner: SimulatedProvisioner, simulation: Simulation) => void;
}

/** The default downtime of a crashed service. */
const downMs = 2_000;

/**
 * A site under the control of a test.
 *
 * ```ts
 * const simulation = await Simulation.open();
 * const node = simulation.addNode('n1.example.net');
 * simulation.faults.at(node.identity, 'Configure', 1, { kind: 'LOSE_REPLY' });
 * const act = () => simulation.crashProvisioner();
 * simulation.faults.at(node.identity, 'Restart', 1, { kind: 'DO', when: 'DONE', act });
 * node.start();
 * await simulation.until(() => simulation.confirmed(node), 600_000);
 * expect(await simulation.problems()).toEqual([]);
 * ```
 *
 * Discovery and the provisioner run from the start, and restart by themselves after a crash. Nodes can be
 * added at any time. Time passes only in {@link advance} and {@link until}. `history` records the events.
 */
export class Simulation {
  readonly clock = new FakeClock();
  readonly faults = new Faults();
  readonly history = new EventHistory(this.clock);
  readonly nodes: SimulatedNode[] = [];
  /** Outlasts every provisioner. To restore a backup, replace this and `storage` while the provisioner is down. */
  keyedStore = new CopyableKeyedStore();
  storage: SimulatedStorage | undefined;
  /** A configured address of discovery to which provisioners cannot connect. */
  deadAddress = '';
  /** The error of the provisioners' wall clock. */
  clockOffsetMs = 0;
  /** Every provisioner instance, including those that have exited. Instance number 1 is at index 0. */
  readonly provisioners: SimulatedProvisioner[] = [];
  /** The provisioners' warning log lines, and their log lines for internal errors. */
  readonly warnings: object[] = [];
  readonly errors: unknown[] = [];
  readonly #site: Site;
  readonly #options: SimulationOptions;
  readonly #invariants = new Invariants();
  readonly #work = new RealWork();
  readonly #network: Network;
  readonly #pauseStore: PauseStore;
  readonly #ownership = new SharedOwnershipStore(this.clock);
  /** A single provisioner counts as the only member. */
  readonly #memberNames: readonly string[];
  /** The members that are running, by name. */
  readonly #members = new Map<string, SimulatedProvisioner>();
  #discovery: SimulatedDiscovery | undefined;
  #epochs = 0;
  #instances = 0;

  private constructor(site: Site, options: SimulationOptions) {
    this.#site = site;
    this.#options = options;
    this.storage = options.storage;
    this.#memberNames = options.isCluster ? memberNames : memberNames.slice(0, 1);
    this.#pauseStore = new MemoryPauseStore(options.isCluster ? clusterTimes.pausePollMs : undefined);
    this.#network = new Network({
      clock: this.clock,
      faults: this.faults,
      nodeAt: this.#nodeAt,
    });
    const profileIo = options.settings?.publish ? new ProfileIo() : undefined;
    this.clock.settled = async () => {
      do await settle();
      while (this.#work.isPending || (profileIo !== undefined && (await profileIo.runNext())));
      if (options.isLongRunning) return;
      for (const provisioner of this.provisioners) this.#invariants.checkFleet(provisioner);
      this.#invariants.checkWaits(this.provisioners, this.nodes, this.clock.now());
      for (const node of this.nodes) await this.#invariants.checkDisk(node);
    };
  }

  /** Starts discovery and a provisioner, without any nodes. */
  static async open(options: SimulationOptions = {}): Promise<Simulation> {
    const simulation = new Simulation(await openSite(), options);
    simulation.startDiscovery();
    simulation.startProvisioner();
    await simulation.advance(0);
    return simulation;
  }

  /** Undefined while the provisioner is down. In a cluster, it is the member that has run longest. */
  get provisioner(): SimulatedProvisioner | undefined {
    return this.#members.values().next().value;
  }

  /** Returns the running provisioner that is responsible for a node, if there is one. */
  ownerOf(identity: string): SimulatedProvisioner | undefined {
    return [...this.#members.values()].find(({ membership }) => membership?.owns(identity) ?? true);
  }

  /** True if no service or node is waiting for its restart. */
  get isAllUp(): boolean {
    const isServing = this.#memberNames.every((name) => this.#members.get(name)?.isServing);
    return isServing && this.#discovery !== undefined && this.nodes.every(({ phase }) => phase !== 'DOWN');
  }

  /** Undefined while discovery is down. */
  get discovery(): SimulatedDiscovery | undefined {
    return this.#discovery;
  }

  get site(): Site {
    return this.#site;
  }

  /** Adds a machine without starting it. */
  addNode(
    name: string,
    token: Secret = this.#options.nodeKeys ? this.#site.oneUseToken : this.#site.token,
    machine?: Machine,
  ): SimulatedNode {
    const identity = parseIdentity(name);
    if (identity === undefined) throw new Error(`${name} is not a valid identity`);
    const number = this.nodes.length + 1;
    const claims = ignoreErrors(() => readProvisioningToken(token.reveal()));
    const reporting = { clock: this.clock, faults: this.faults, discovery: () => this.#discovery };
    const node = new SimulatedNode({
      identity,
      machine,
      ip: `10.0.${number >> 8}.${number & 255}`,
      clock: this.clock,
      random: noJitter,
      token,
      hasNodeKey: this.#options.nodeKeys === true,
      hasTls: this.#options.tls ?? true,
      secret: this.#site.secret,
      version: '1.0.0',
      report: (report, ...args) =>
        sendReport(reporting, identity, this.#options.mapReport?.(report) ?? report, ...args, claims),
    });
    this.nodes.push(node);
    return node;
  }

  startDiscovery(): void {
    if (this.#discovery !== undefined) return;
    this.#epochs += 1;
    this.#discovery = new SimulatedDiscovery({
      clock: this.clock,
      prober: simulatedProber(this.#nodeAt),
      epoch: `epoch-${this.#epochs}`,
      intervalMs: this.#config.interval,
      isLongRunning: this.#options.isLongRunning,
    });
    void this.#discovery.start();
  }

  /** Kills discovery. It restarts after `ms` with an empty registry. */
  crashDiscovery(ms = downMs): void {
    if (this.#discovery === undefined) return;
    this.#discovery.proc.end();
    this.#discovery = undefined;
    this.clock.setTimer(ms, () => this.startDiscovery());
  }

  startProvisioner(): void {
    for (const name of this.#memberNames) this.#startMember(name);
  }

  #startMember(name: string): void {
    if (this.#members.has(name)) return;
    const member = this.#options.isCluster ? { member: memberConfig(name) } : {};
    const options = this.#optionsOf({ ...this.#config, ...member }, this.#pauseStore, this.storage);
    const start = (provisioner: SimulatedProvisioner) => this.#members.set(name, this.#start(provisioner));
    if (options.config.publish) void SimulatedProvisioner.withPublishedProfiles(options).then(start);
    else start(new SimulatedProvisioner(options));
  }

  /** Starts another provisioner for the same site, with its own pause state. The caller must stop it. */
  addProvisioner(): SimulatedProvisioner {
    return this.#start(new SimulatedProvisioner(this.#optionsOf(this.#config, new MemoryPauseStore())));
  }

  #start(provisioner: SimulatedProvisioner): SimulatedProvisioner {
    this.provisioners.push(provisioner);
    void provisioner.start().then(() => this.#options.onServing?.(provisioner, this));
    return provisioner;
  }

  #optionsOf(
    config: ProvisionerConfig,
    pauseStore: PauseStore,
    storage?: SimulatedStorage,
  ): SimulatedProvisionerOptions {
    this.#instances += 1;
    const { decide = this.#site.defaultReply } = this.#options;
    return {
      ...this.#options,
      clockOffsetMs: () => this.clockOffsetMs,
      clock: this.clock,
      random: noJitter,
      config,
      ownership: this.#ownership,
      site: this.#site,
      decide,
      network: this.#network,
      faults: this.faults,
      work: this.#work,
      discovery: (address) => (address === this.deadAddress ? undefined : this.#discovery),
      pauseStore,
      keyedStore: this.keyedStore,
      storage,
      events: this.history.sink(this.#instances),
      processOf: (instance) => this.provisioners.find((each) => each.instance === instance),
      log: loggerTo(
        { write: (line) => this.#onLogLine(line) },
        { service: 'provisioner', site: 'default', level: 'warn' },
      ),
    };
  }

  /** Kills the provisioner, or all members. Each restarts after `ms` without its in-memory state. */
  crashProvisioner(ms = downMs): void {
    for (const name of this.#memberNames) this.crashMember(name, ms);
  }

  crashMember(name: string, ms: number): void {
    const member = this.#members.get(name);
    if (member === undefined) return;
    member.proc.end();
    this.#members.delete(name);
    this.clock.setTimer(ms, () => this.#startMember(name));
  }

  /** Stops the single provisioner gracefully, and restarts it `ms` after it exits. */
  restartProvisioner(graceMs = 20_000, ms = downMs): Promise<void> {
    return this.restartMember(memberNames[0], graceMs, ms);
  }

  async restartMember(name: string, graceMs: number, ms: number): Promise<void> {
    const member = this.#members.get(name);
    if (member === undefined) return;
    await member.stop(graceMs);
    if (this.#members.get(name) === member) this.#members.delete(name);
    this.clock.setTimer(ms, () => this.#startMember(name));
  }

  /** Pauses the provisioner as an operator. The pause survives restarts. */
  pause(): void {
    void this.provisioner?.pause.pause('operator', 'test');
  }

  resume(): void {
    void this.provisioner?.pause.resume('operator', 'test');
  }

  /** Stops simulated time until the work is done. The work must not wait for a timer. */
  track<T>(work: Promise<T>): Promise<T> {
    return this.#work.track(work);
  }

  /** Advances simulated time. */
  advance(ms: number): Promise<void> {
    return this.clock.advance(ms);
  }

  /** Advances simulated time until the condition holds. @throws Error after `timeoutMs` */
  async until(condition: () => boolean, timeoutMs: number, what = 'condition'): Promise<void> {
    for (let passed = 0; !condition(); passed += 1_000) {
      if (passed >= timeoutMs)
        throw new Error(`timed out after ${timeoutMs} ms waiting for: ${what}\n${this.describe()}`);
      await this.advance(1_000);
    }
  }

  /** Returns true if the node is configured and a provisioner has confirmed its latest commit. */
  confirmed(node: SimulatedNode): boolean {
    const last = node.commits.at(-1);
    const { confirmations } = this.history.of(node.identity);
    return node.phase === 'CONFIGURED' && confirmations.some(({ runId }) => runId === last?.runId);
  }

  /**
   * Returns all internal errors and invariant violations so far. See {@link Invariants} and {@link
   * EventHistory} for the checks. Call this only when no run is active.
   */
  async problems(): Promise<string[]> {
    const faults = this.errors.map((error) => `internal error in a run: ${String(error)}`);
    return [...faults, ...this.#invariants.finalViolations(this.history, this.nodes, this.provisioners)];
  }

  /** The subset of {@link problems} that can be read while runs are active. */
  get violations(): readonly string[] {
    return this.#invariants.violations;
  }

  /** Formats each node's history for failure messages. */
  describe(): string {
    return this.nodes
      .map((node) => {
        const lines = [...this.history.of(node.identity).lines, ...node.errors];
        return `${node.identity} ${node.phase}\n  ${lines.join('\n  ')}`;
      })
      .join('\n');
  }

  readonly #nodeAt = (address: string): SimulatedNode | undefined =>
    this.nodes.find((node) => node.address === address);

  #onLogLine(line: string): void {
    const fields = JSON.parse(line) as { level: string; err?: unknown };
    if (fields.level === 'warn') this.warnings.push(fields);
    else if (fields.err !== undefined) this.errors.push(line);
  }

  get #config(): ProvisionerConfig {
    const { features, settings, nodeKeys } = this.#options;
    return {
      ...defaultSettings,
      tokens: [this.#site.secret],
      features: { ...defaultSettings.features, jwt: true, ed25519: true, ...features },
      node_keys: nodeKeys ? 'required' : 'off',
      empty_store: 'open',
      ...settings,
    };
  }
}

function noJitter(): number {
  return 0.5;
}

let site: Promise<Site> | undefined;

/** All simulations in a process share one site, because generating its keys is slow. */
function openSite(): Promise<Site> {
  site ??= Site.open(new FakeClock().now() / 1000);
  return site;
}
