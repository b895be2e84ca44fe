// A site in one process: the provisioner's fleet and runs, discovery's registry and mock nodes on disks that can crash,
// joined without a network under one fake clock. Faults are put between the parts; see World for how it is used.

import type { ProvisionerConfig } from '../../../services/provisioner/config.js';
import type { RunFeatures } from '../../../services/provisioner/run/run-context.js';
import type { PauseStore } from '../../../services/provisioner/store/pause-store.js';
import { parseIdentity } from '../../../shared/model/identity.js';
import { loggerTo } from '../../../shared/telemetry/logger.js';
import { FakeClock, settle } from '../../support/fakes/fake-clock.js';
import { SimulatedDiscovery } from './discovery.js';
import { EventHistory } from './event-history.js';
import { Faults } from './faults.js';
import { Invariants } from './invariants.js';
import { Network } from './network.js';
import { SimulatedNode } from './node.js';
import { MemoryPauseStore } from './pause-store.js';
import { simulatedProber } from './prober.js';
import { RealWork } from './process-instance.js';
import { defaultSettings, SimulatedProvisioner } from './provisioner.js';
import { sendReport } from './reporting.js';
import { type Decide, Site } from './site.js';

export interface SimulationOptions {
  /** Default: jwt and ed25519. */
  readonly features?: Partial<RunFeatures>;
  /** Overrides of the default configuration. Durations are in milliseconds. */
  readonly settings?: Partial<ProvisionerConfig>;
  /** What the helper prints of a node. Default: a configuration that leaves provisioning off. */
  readonly decide?: Decide;
}

/** How long a service is down that was crashed: milliseconds. */
const downMs = 2_000;

/**
 * A site whose every string a test holds.
 *
 * ```ts
 * const world = await World.open();
 * const node = world.addNode('n1.example.net');
 * world.faults.at(node.identity, 'Configure', 1, { kind: 'LOSE_REPLY' });
 * world.faults.at(node.identity, 'Restart', 1, { kind: 'DO', when: 'DONE', act: () => world.crashProvisioner() });
 * node.start();
 * await world.until(() => world.confirmed(node), 600_000);
 * expect(await world.problems()).toEqual([]);
 * ```
 *
 * Discovery and the provisioner run from the start. Nodes are added, and started, at any time; each has crash(),
 * reboot() and start(), its commits, its phase and its disk. Services are crashed (and come back by themselves, the
 * provisioner with a new instance and an empty memory, discovery with an empty registry and a new epoch), stopped,
 * paused and resumed. Nothing happens but within {@link advance} and {@link until}. What happened is in `story`.
 */
export class Simulation {
  readonly clock = new FakeClock();
  readonly faults = new Faults();
  readonly history = new EventHistory(this.clock);
  readonly nodes: SimulatedNode[] = [];
  /** Every life of every provisioner, also those that are over: the first is number 1. */
  readonly provisioners: SimulatedProvisioner[] = [];
  /** What runs logged as warnings, and as errors of their own. */
  readonly warnings: string[] = [];
  readonly errors: unknown[] = [];
  readonly #site: Site;
  readonly #options: SimulationOptions;
  readonly #invariants = new Invariants();
  readonly #work = new RealWork();
  readonly #network: Network;
  readonly #pauseStore = new MemoryPauseStore();
  #discovery: SimulatedDiscovery | undefined;
  #provisioner: SimulatedProvisioner | undefined;
  #epochs = 0;

  private constructor(site: Site, options: SimulationOptions) {
    this.#site = site;
    this.#options = options;
    this.#network = new Network({
      clock: this.clock,
      faults: this.faults,
      nodeAt: this.#nodeAt,
    });
    this.clock.settled = async () => {
      do await settle();
      while (this.#work.isPending);
      for (const provisioner of this.provisioners) this.#invariants.checkFleet(provisioner);
      this.#invariants.checkWaits(this.provisioners, this.nodes, this.clock.now());
      for (const node of this.nodes) await this.#invariants.checkDisk(node);
    };
  }

  /** A site with nobody in it but its services. */
  static async open(options: SimulationOptions = {}): Promise<Simulation> {
    const simulation = new Simulation(await openSite(), options);
    simulation.startDiscovery();
    simulation.startProvisioner();
    await simulation.advance(0);
    return simulation;
  }

  /** The provisioner that runs; undefined while it is down. */
  get provisioner(): SimulatedProvisioner | undefined {
    return this.#provisioner;
  }

  /** The discovery that runs; undefined while it is down. */
  get discovery(): SimulatedDiscovery | undefined {
    return this.#discovery;
  }

  get site(): Site {
    return this.#site;
  }

  /** A machine that is not started yet. */
  addNode(name: string): SimulatedNode {
    const identity = parseIdentity(name);
    if (identity === undefined) throw new Error(`${name} is no identity`);
    const number = this.nodes.length + 1;
    const reporting = { clock: this.clock, faults: this.faults, discovery: () => this.#discovery };
    const node = new SimulatedNode({
      identity,
      ip: `10.0.${number >> 8}.${number & 255}`,
      clock: this.clock,
      random: noJitter,
      token: this.#site.token,
      secret: this.#site.secret,
      version: '1.0.0',
      report: (...args) => sendReport(reporting, identity, ...args),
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
    });
    void this.#discovery.start();
  }

  /** Discovery dies without a word, and comes back with an empty registry. */
  crashDiscovery(ms = downMs): void {
    if (this.#discovery === undefined) return;
    this.#discovery.proc.end();
    this.#discovery = undefined;
    this.clock.setTimer(ms, () => this.startDiscovery());
  }

  startProvisioner(): void {
    if (this.#provisioner !== undefined) return;
    this.#provisioner = this.#startProvisioner(this.#pauseStore);
  }

  /** Another provisioner of the same site beside the first, with a pause of its own. Whoever adds it ends it. */
  addProvisioner(): SimulatedProvisioner {
    return this.#startProvisioner(new MemoryPauseStore());
  }

  #startProvisioner(pauseStore: PauseStore): SimulatedProvisioner {
    const instance = this.provisioners.length + 1;
    const { decide = this.#site.defaultReply } = this.#options;
    const provisioner = new SimulatedProvisioner({
      clock: this.clock,
      random: noJitter,
      config: this.#config,
      site: this.#site,
      decide,
      network: this.#network,
      faults: this.faults,
      work: this.#work,
      discovery: () => this.#discovery,
      pauseStore,
      events: this.history.sink(instance),
      log: loggerTo(
        { write: (line) => this.#onLogLine(line) },
        { service: 'provisioner', site: 'default', level: 'warn' },
      ),
    });
    this.provisioners.push(provisioner);
    void provisioner.start();
    return provisioner;
  }

  /** The provisioner dies without a word, and comes back with nothing in memory. */
  crashProvisioner(ms = downMs): void {
    if (this.#provisioner === undefined) return;
    this.#provisioner.proc.end();
    this.#provisioner = undefined;
    this.clock.setTimer(ms, () => this.startProvisioner());
  }

  /** The provisioner is told to stop, and started again when it is gone. */
  async restartProvisioner(graceMs = 20_000, ms = downMs): Promise<void> {
    const provisioner = this.#provisioner;
    if (provisioner === undefined) return;
    await provisioner.stop(graceMs);
    if (this.#provisioner === provisioner) this.#provisioner = undefined;
    this.clock.setTimer(ms, () => this.startProvisioner());
  }

  /** The operator pauses. It outlives the process. */
  pause(): void {
    void this.#provisioner?.pause.pause('operator', 'as the test says');
  }

  resume(): void {
    void this.#provisioner?.pause.resume('operator', 'as the test says');
  }

  /** Lets time pass: milliseconds. */
  advance(ms: number): Promise<void> {
    return this.clock.advance(ms);
  }

  /** Lets time pass until something is so. @throws Error where it is not within so many milliseconds */
  async until(condition: () => boolean, timeoutMs: number, what = 'what was waited for'): Promise<void> {
    for (let passed = 0; !condition(); passed += 1_000) {
      if (passed >= timeoutMs) throw new Error(`${what} is not so after ${timeoutMs} ms\n${this.describe()}`);
      await this.advance(1_000);
    }
  }

  /** Whether the provisioner has told that the node came up with what it committed last. */
  confirmed(node: SimulatedNode): boolean {
    const last = node.commits.at(-1);
    const { confirmations } = this.history.of(node.identity);
    return node.phase === 'CONFIGURED' && confirmations.some(({ runId }) => runId === last?.runId);
  }

  /**
   * What must not be, now or at any moment before: records of the fleet that contradict each other, two runs of a node
   * at once, a run that ended twice or not at all, that committed two configurations, or failed by a fault of its own;
   * keys, tokens and certificates on a disk that do not belong together. To be asked when no run goes on.
   */
  async problems(): Promise<string[]> {
    const faults = this.errors.map((error) => `a run ended by a fault of its own: ${String(error)}`);
    return [...faults, ...this.#invariants.finalViolations(this.history, this.nodes, this.provisioners)];
  }

  /** What was not as it must be at any time, until now: the part of {@link problems} that can be asked at any moment. */
  get violations(): readonly string[] {
    return this.#invariants.violations;
  }

  /** All that happened to the nodes, for people. */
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
    const { level, msg, err } = JSON.parse(line) as { level: string; msg: string; err?: unknown };
    if (level === 'warn') this.warnings.push(msg);
    else if (err !== undefined) this.errors.push(line);
  }

  get #config(): ProvisionerConfig {
    const { features, settings } = this.#options;
    return {
      ...defaultSettings,
      tokens: [this.#site.secret],
      features: { ...defaultSettings.features, jwt: true, ed25519: true, ...features },
      ...settings,
    };
  }
}

/** No jitter. */
function noJitter(): number {
  return 0.5;
}

let site: Promise<Site> | undefined;

/** One for all worlds of a process: its keys take a moment to make. */
function openSite(): Promise<Site> {
  site ??= Site.open(new FakeClock().now() / 1000);
  return site;
}
