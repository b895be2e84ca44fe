// Applies the generated actions of one test case to a simulation.

import type { Fault } from '../simulation/faults.ts';
import type { SimulatedNode } from '../simulation/node.ts';
import type { SimulatedProvisioner } from '../simulation/provisioner.ts';
import { Simulation } from '../simulation/simulation.ts';
import type { SimulatedStorage } from '../simulation/storage.ts';
import type { Action, Incident, PlannedFault, SiteParameters } from './action.ts';
import { HelperScenarios } from './helper-scenarios.ts';
import { ModelChecker } from './model-checker.ts';

export const times = {
  intervalMs: 20_000,
  backoffMaxMs: 200_000,
  holdMs: 40_000,
  runTimeoutMs: 600_000,
  upgradeTimeoutMs: 120_000,
  /** The grace period for active runs when the provisioner stops. */
  graceMs: 20_000,
} as const;

interface Plan {
  readonly identity: string;
  readonly point: string;
  /** The call's number for this node and fault point, from 1. */
  readonly nth: number;
  readonly fault: PlannedFault;
}

export class ModelRunner {
  readonly simulation: Simulation;
  readonly checker: ModelChecker;
  readonly #scenarios: HelperScenarios;
  readonly #names: number;
  readonly #enrols: boolean;
  #plans: Plan[] = [];
  #second: SimulatedProvisioner | undefined;

  private constructor(simulation: Simulation, scenarios: HelperScenarios, parameters: SiteParameters) {
    this.simulation = simulation;
    this.#scenarios = scenarios;
    this.#names = parameters.names;
    this.#enrols = parameters.enrols;
    this.checker = new ModelChecker(simulation, parameters);
    simulation.faults.choose = ({ identity, point, nth }) => [
      ...(point === 'Helper' ? scenarios.faultsOf(identity) : []),
      ...this.#plans
        .filter((plan) => plan.identity === identity && plan.point === point && plan.nth === nth)
        .map(({ fault }) => this.#faultOf(fault, identity)),
    ];
  }

  static async open(parameters: SiteParameters, storage?: SimulatedStorage): Promise<ModelRunner> {
    const scenarios = new HelperScenarios();
    const enrols = parameters.enrols && parameters.features.jwt;
    const simulation = await Simulation.open({
      features: parameters.features,
      nodeKeys: enrols,
      settings: {
        interval: times.intervalMs,
        backoff_max: times.backoffMaxMs,
        hold: times.holdMs,
        run_timeout: times.runTimeoutMs,
        workers: parameters.workers,
        queue_limit: parameters.queueLimit,
        helper_breaker: parameters.helperBreaker,
      },
      decide: scenarios.decide,
      storage,
    });
    scenarios.defaultReply = async (input) => ({
      ...(await simulation.site.defaultReply(input)),
      ...(enrols && { issue_certificate: { tls: { directory: 'tls' } } }),
    });
    return new ModelRunner(simulation, scenarios, { ...parameters, enrols });
  }

  /** Executes the action, processes its immediate effects and checks the invariants. */
  async apply(action: Action): Promise<void> {
    await this.execute(action);
    await this.checker.check();
  }

  /** Like {@link apply}, without the checks. */
  async execute(action: Action): Promise<void> {
    this.#execute(action);
    await this.simulation.advance(action.do === 'WAIT' ? action.ms : 0);
  }

  /** Stops all faults and leaves at most one provisioner, and one live machine per identity. */
  async stopFaults(): Promise<void> {
    const { simulation } = this;
    this.#plans = [];
    this.#scenarios.clear();
    void this.#second?.stop(times.graceMs);
    this.#second = undefined;
    for (let name = 0; name < this.#names; name++) {
      for (const spare of this.#machines(name).filter(isLive).slice(1)) spare.vanish();
    }
    // Wait for crashed services and machines to restart.
    await simulation.advance(60_000);
    simulation.resume();
    await simulation.advance(0);
    await this.checker.check();
  }

  /** The machines that are running or restarting. */
  get live(): readonly SimulatedNode[] {
    return this.simulation.nodes.filter(isLive);
  }

  #execute(action: Action): void {
    const { simulation } = this;
    switch (action.do) {
      case 'BOOT':
        this.#boot(action.node);
        return;
      case 'CLONE':
        this.#clone(action.node);
        return;
      case 'REBOOT':
        this.#newest(action.node)?.reboot();
        return;
      case 'VANISH':
        this.#machines(action.node).find(isLive)?.vanish();
        return;
      case 'CRASH':
        this.#newest(action.node)?.crash({
          downMs: action.downMs,
          kept: (unsynced) => Math.floor(unsynced * action.keptShare),
        });
        return;
      case 'FAULT': {
        const { point, nth, fault } = action;
        const identity = point === 'Signing' ? '*' : this.#name(action.node);
        this.#plans.push({ identity, point, nth: simulation.faults.count(identity, point) + nth, fault });
        return;
      }
      case 'SET_HELPER':
        this.#scenarios.set(this.#name(action.node), action.scenario);
        return;
      case 'CRASH_DISCOVERY':
        simulation.crashDiscovery(action.downMs);
        return;
      case 'CRASH_PROVISIONER':
        simulation.crashProvisioner(action.downMs);
        return;
      case 'RESTART_PROVISIONER':
        void simulation.restartProvisioner(times.graceMs, action.downMs);
        return;
      case 'START_SECOND':
        this.#startSecond();
        return;
      case 'STOP_SECOND':
        void this.#second?.stop(times.graceMs);
        this.#second = undefined;
        return;
      case 'CRASH_SECOND':
        this.#second?.proc.end();
        this.#second = undefined;
        return;
      case 'PAUSE':
        simulation.pause();
        return;
      case 'RESUME':
        simulation.resume();
        return;
      case 'BREAK_WATCHES':
        simulation.discovery?.breakWatches();
        return;
      case 'WAIT':
    }
  }

  /** Starts a stopped or new machine for the identity. A configured machine is replaced with a new one. */
  #boot(number: number): void {
    const machines = this.#machines(number).filter((it) => !it.isGone);
    const off = machines.find((it) => it.phase === 'STOPPED');
    if (off !== undefined) {
      off.start();
      return;
    }
    const configured = machines.find((it) => it.phase === 'CONFIGURED');
    configured?.vanish();
    if (machines.length === 0 || configured !== undefined) this.#add(number);
  }

  /** Adds a second machine with the identity of a live one. */
  #clone(number: number): void {
    if (this.#machines(number).filter(isLive).length === 1) this.#add(number);
  }

  #add(number: number): void {
    // Machines are replaced without an operator who could approve their keys.
    const token = this.#enrols ? this.simulation.site.rebindableToken : undefined;
    const machine = this.simulation.addNode(this.#name(number), token);
    this.checker.follow(machine);
    machine.start();
  }

  #startSecond(): void {
    // Independent provisioners cannot share a discovery service if they use node keys.
    if (!this.#enrols) this.#second ??= this.simulation.addProvisioner();
  }

  #faultOf(fault: PlannedFault, identity: string): Fault {
    switch (fault.kind) {
      case 'DELAY':
        return { kind: 'DELAY', ms: fault.ms };
      case 'REPEAT_LATER':
        return {
          kind: 'REPEAT_LATER',
          onReplay: (replay) => this.simulation.clock.setTimer(fault.ms, () => void replay()),
        };
      case 'DO':
        return { kind: 'DO', when: fault.when, act: () => this.#trigger(fault.incident, identity) };
      default:
        return { kind: fault.kind };
    }
  }

  #trigger(incident: Incident, identity: string): void {
    const { simulation } = this;
    const machines = simulation.nodes.filter((it) => it.identity === identity);
    switch (incident) {
      case 'NODE_CRASHES':
        for (const machine of machines) machine.crash();
        return;
      case 'NODE_REBOOTS':
        for (const machine of machines) machine.reboot();
        return;
      case 'PROVISIONER_CRASHES':
        simulation.crashProvisioner();
        return;
      case 'PROVISIONER_RESTARTS':
        void simulation.restartProvisioner(times.graceMs);
        return;
      case 'DISCOVERY_CRASHES':
        simulation.crashDiscovery();
        return;
      case 'WATCHES_BREAK':
        simulation.discovery?.breakWatches();
        return;
      case 'SECOND_STARTS':
        this.#startSecond();
        return;
      case 'PAUSES':
        simulation.pause();
    }
  }

  #name(number: number): string {
    return `n${(number % this.#names) + 1}.example.net`;
  }

  #machines(number: number): readonly SimulatedNode[] {
    return this.simulation.nodes.filter(({ identity }) => identity === this.#name(number));
  }

  #newest(number: number): SimulatedNode | undefined {
    return this.#machines(number).filter(isLive).at(-1);
  }
}

function isLive(machine: SimulatedNode): boolean {
  return machine.phase !== 'STOPPED';
}
