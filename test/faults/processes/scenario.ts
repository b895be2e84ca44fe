// A stack with one node per step, in which each node gets a fault at its own step.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ServiceProcess } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { identityOf } from '../../../services/mock-node/swarm/names.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { type NodeRoute, webProfile } from '../../support/e2e/init-stack.ts';
import { linesOf } from '../../support/e2e/json-log.ts';
import { prepareKeylessStack, prepareStack } from '../../support/e2e/workspace.ts';
import { type NodeOnDisk, readNodeState } from '../../support/node-state/read-node-state.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import type { FaultStep } from '../table.ts';
import { Gate } from './gate.ts';
import { historyOf, isConfirmation, isRunFinished, type NodeHistory } from './node-history.ts';

export interface ScenarioOptions {
  /** The steps to test. Each has its own node. */
  readonly steps: readonly FaultStep[];
  /** The `--fault` effect to inject into each node's call, if any. */
  readonly call: string | undefined;
  /** Default: call-home. */
  readonly route: NodeRoute | undefined;
  /** The sighting interval. */
  readonly interval: string;
  /** Overrides of the provisioner's settings. */
  readonly provisioner: Readonly<Record<string, unknown>>;
  /** Extra flags for the mock node. */
  readonly swarm: readonly string[];
}

/** The limit for every wait. It is generous to allow for slow machines. */
export const timeoutMs = 80_000;

/** The release that the helper requests for the UPDATE_RELEASE node. */
export const newRelease = '2.0.0';

const upgrading = {
  features: { ed25519: true, files: true, upgrades: true },
  upgrades_repository: 'https://releases.example.net/',
};

/** The RPC names in the `--fault` syntax. */
const rpcs: Readonly<Partial<Record<FaultStep, string>>> = {
  IDENTIFY: 'identify',
  GET_JWT: 'jwt',
  GENERATE_KEY: 'key',
  GET_INVENTORY: 'inventory',
  GENERATE_CSR: 'csr',
  UPDATE_RELEASE: 'update',
  PREPARE_CERTIFICATES: 'certificates',
  CONFIGURE: 'configure',
  RESTART: 'restart',
  SHUTDOWN: 'shutdown',
};

/** The nodes of these steps go to the helper, in which a test can hold their runs. The others have a profile. */
export const helperSteps: readonly FaultStep[] = [
  'HELPER',
  'CREDENTIALS',
  'UPDATE_RELEASE',
  'RESTART',
  'SHUTDOWN',
];

export class Scenario {
  readonly stack: Stack;
  readonly steps: readonly FaultStep[];
  readonly #folder: string;
  readonly #call: string | undefined;
  /** The number of lines in the provisioner's log before its latest start. */
  #logOffset = 0;
  #provisioner: ServiceProcess | undefined;

  private constructor(stack: Stack, folder: string, { steps, call }: ScenarioOptions) {
    this.stack = stack;
    this.steps = steps;
    this.#folder = folder;
    this.#call = call;
  }

  /** Prepares the stack, and starts discovery and the provisioner. */
  static async open(options: ScenarioOptions): Promise<Scenario> {
    const folder = temporaryDirectory();
    const isPki = options.steps.includes('GENERATE_CSR');
    const settings = {
      nodes: options.steps.length,
      helper: helperCommand(folder, isPki),
      discovery: { interval: options.interval, report_interval: '1s' },
      provisioner: {
        interval: options.interval,
        restart_splay: '300ms',
        loglevel: 'debug',
        ...(isPki ? {} : upgrading),
        ...options.provisioner,
      },
      swarm: [
        ...['--identity', swarmName],
        ...['--start-within', '100ms'],
        ...['--fault-file', faultFile(folder)],
        ...['--streams-per-connection', '1'],
        ...options.swarm,
      ],
    };
    const { steps, route = 'call-home' } = options;
    const profiles = steps.flatMap((step, index) =>
      helperSteps.includes(step)
        ? []
        : [{ ...webProfile, name: step, match: { identity: nodeName(index, steps.length) } }],
    );
    // The CSR step is for sites that came from Choria, so its scenario also covers keyless, dialled nodes.
    const stack = isPki
      ? await prepareKeylessStack({ ...settings, tls: 'required', features: { jwt: true, pki: true } })
      : await prepareStack({ ...settings, profiles, route });
    const scenario = new Scenario(stack, folder, options);
    scenario.#setReply('UPDATE_RELEASE', `"upgrade": "${newRelease}"`);
    scenario.#setReply('SHUTDOWN', '"shutdown": true, "msg": "decommissioned"');
    await stack.start('discovery');
    await scenario.startProvisioner();
    return scenario;
  }

  /** Starts the mock node process. Faults are injected only after the first start. */
  async startNodes(): Promise<void> {
    const file = faultFile(this.#folder);
    writeFileSync(file, existsSync(file) ? '' : this.#faults());
    await this.stack.start('mock-node');
  }

  async startProvisioner(): Promise<void> {
    const log = this.stack.logFile('provisioner');
    this.#logOffset = existsSync(log) ? linesOf(log).length : 0;
    this.#provisioner = await this.stack.start('provisioner');
  }

  /** Suspends the provisioner's process. Only SIGKILL ends it afterwards. */
  suspendProvisioner(): void {
    if (this.#provisioner !== undefined) process.kill(this.#provisioner.pid, 'SIGSTOP');
  }

  /** Counts the finished runs and confirmations that the provisioner has logged since its latest start. */
  currentInstanceCounts(): { readonly runs: number; readonly confirmed: number } {
    const lines = linesOf(this.stack.logFile('provisioner')).slice(this.#logOffset);
    return { runs: lines.filter(isRunFinished).length, confirmed: lines.filter(isConfirmation).length };
  }

  /** Returns the identity of the step's node. */
  identity(step: FaultStep): string {
    return nodeName(this.steps.indexOf(step), this.steps.length);
  }

  /** The number of faults that the mock node should inject per node. */
  get faultsPerNode(): number {
    return this.#call === undefined ? 0 : 1;
  }

  directory(step: FaultStep): string {
    return join(this.stack.nodesDirectory, this.identity(step));
  }

  history(step: FaultStep): NodeHistory {
    return historyOf(this.stack, this.identity(step));
  }

  state(step: FaultStep): Promise<NodeOnDisk> {
    return readNodeState(this.directory(step));
  }

  /** Makes the helper run a shell script before it replies to the nth request for the step's node. */
  helperDoes(step: FaultStep, nth: 1 | 2, script: string): void {
    writeFileSync(join(this.#folder, `${this.identity(step)}.${nth}`), `${script}\n`);
  }

  /** Makes the helper block at a gate on the nth request for the step's node, and then run `andThen`. */
  helperWaits(step: FaultStep, nth: 1 | 2 = 1, andThen = ''): Gate {
    const gate = new Gate(join(this.#folder, `${this.identity(step)}.gate${nth}`));
    this.helperDoes(step, nth, `read -r _ <${quoteWord(gate.path)}\n${andThen}`);
    return gate;
  }

  /** A string in the command line of each of this scenario's helper processes. */
  get helperMarker(): string {
    return `${helperName} ${this.#folder}`;
  }

  /** Resolves when the mock node has injected the fault for each of these steps. */
  async untilFaultInjected(steps: readonly FaultStep[]): Promise<void> {
    if (this.#call === undefined) return;
    await this.until(
      () => steps.every((step) => this.history(step).injectedFaults.length > 0),
      `a fault is injected at ${steps.join(', ')}`,
    );
  }

  /** Resolves when every node is confirmed or shut down, and no run is active. */
  async untilFinished(): Promise<void> {
    const isFinished = async (step: FaultStep) => {
      if (step !== 'SHUTDOWN') return this.history(step).confirmed.length > 0;
      const samples = await this.stack.metrics('mock-node');
      return samples?.sum('slipway_mock_node_nodes', { mode: 'stopped' }) === 1;
    };
    for (const step of this.steps)
      await this.until(() => isFinished(step), `the ${step} node is confirmed or shut down`);
    const isBusy = async () =>
      (await this.stack.metrics('provisioner'))?.sum('slipway_provisioner_busy_workers') !== 0;
    await this.until(async () => !(await isBusy()), 'all runs finish');
  }

  async until(condition: () => Promise<boolean> | boolean, what: string, everyMs = 25): Promise<void> {
    await until(condition, { what: `${what} (${this.stack.directory})`, timeoutMs: timeoutMs, everyMs });
  }

  /** Returns the fault file's content: a single-use fault for each node. */
  #faults(): string {
    if (this.#call === undefined) return '';
    return this.steps.map((step) => `${this.identity(step)}/${rpcs[step]}:${this.#call}:x1\n`).join('');
  }

  #setReply(step: FaultStep, keys: string): void {
    if (!this.steps.includes(step)) return;
    writeFileSync(join(this.#folder, `${this.identity(step)}.reply`), keys);
  }
}

const helperName = 'site-helper.sh';

function helperCommand(folder: string, isPki: boolean): string {
  const script = join(projectRoot(), 'test/faults/processes', helperName);
  const words = [script, folder, join(projectRoot(), 'examples/helpers')].map(quoteWord);
  if (!isPki) return words.join(' ');
  mkdirSync(join(folder, 'ca'));
  return ['env', quoteWord(`X509_CA_DIR=${join(folder, 'ca')}`), ...words].join(' ');
}

function faultFile(folder: string): string {
  return join(folder, 'faults');
}

/** The identity of a single node, and the base name in a larger swarm. */
const swarmName = 'node.swarm.local';

/** Follows the mock node's naming scheme. */
function nodeName(index: number, nodes: number): string {
  return nodes === 1 ? swarmName : (identityOf(swarmName, index) ?? '');
}
