// Runs the real agent's activation against model daemons, and can interrupt it at any moment.
//
// To crash, the machine lets a run finish while it notes each moment: a rename or a removal of a file, and the start and
// the end of a hook. It then repeats the run, copies the disk and the daemons at the chosen moment, and boots from the copy.

import { EventEmitter } from 'node:events';
import { appendFileSync, cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { recoverCommand } from '../../../services/agent/control/recover.ts';
import type { SpawnHook } from '../../../services/agent/platform/hooks.ts';
import { readJournal } from '../../../services/agent/platform/journal.ts';
import type { Configuration } from '../../../shared/agent/core/configuration.ts';
import { type Clock, systemClock } from '../../../shared/async/clock.ts';
import { agentConfiguration } from '../agent-configurations.ts';
import { boundCall } from '../agent-updates.ts';
import { LinuxAgentHarness } from '../harnesses/linux-agent-harness.ts';
import { ModelDaemon } from './model-daemon.ts';
import type { DaemonTraits, Profile, Round } from './scenarios.ts';

/** The test's mock of node:fs calls `onChange` before each rename and removal, and returns `bootId` as the kernel's. */
export interface Kernel {
  onChange: () => void;
  bootId: string;
}

export interface HookCall {
  readonly daemon: number;
  readonly hook: string;
  readonly hasNewFiles: boolean;
}

export class ModelMachine extends LinuxAgentHarness {
  readonly daemons: readonly ModelDaemon[];
  /** The hooks of the current round. */
  calls: HookCall[] = [];
  readonly #kernel: Kernel;
  #round: Round | undefined;
  #profile: Profile = [];
  #version = 0;
  #onMoment = () => {};
  /** The progress file and the exit code of a hook that is running. */
  #runningHook: { readonly path: string; readonly code: number; undo(): void } | undefined;

  constructor(traits: readonly DaemonTraits[], kernel: Kernel) {
    super();
    const pass = async () => undefined;
    this.#kernel = kernel;
    this.hasNodeKey = true;
    // Shorter than the interval of a check, which therefore has one attempt.
    this.hooks = { timeout: 900 };
    this.platformOptions = {
      management: {
        ...{ architecture: undefined, prepare: pass, verify: pass, commit: pass },
        driftedPaths: () => [],
        takeFallback: () => undefined,
        preventUnsafeFallback: () => {},
      },
      probe: async () => (this.isBlocked || this.#isSiteDown ? 'no route' : undefined),
      isShuttingDown: async () => false,
      readUnits: async () => this.#units,
      spawnHook: this.#spawnHook,
      clock: instantClock(),
    };
    this.daemons = traits.map((each, index) => {
      const daemon = new ModelDaemon(each);
      if (each.installed === 'NO') return daemon;
      this.write(`${index}x/${each.installed === 'SAME_FILE' ? 'conf' : 'main'}`, 'original');
      daemon.runHook('activate', join(this.allowed, `${index}x`));
      return daemon;
    });
  }

  get isBlocked(): boolean {
    return this.daemons.some(({ state }) => state.isBlocking);
  }

  /** True if the files of the latest update are on disk. */
  get hasNewFiles(): boolean {
    return this.read('version') === String(this.#version);
  }

  /** The problems that the node reports, with the index of each one's daemon. */
  get problems() {
    const { unstopped_services: services = [] } = readJournal(this.stateDir);
    return services.map((each) => ({ ...each, daemon: Number(each.name.slice(1)) }));
  }

  async enrol(): Promise<void> {
    await this.boot();
    await this.#deliver([]);
    await this.boot();
  }

  /**
   * Activates an update with the round's faults. Returns the hooks that it runs if it does not crash.
   *
   * @param afterCrash called before the agent starts again
   */
  async update(profile: Profile, round: Round, afterCrash: () => unknown = () => {}): Promise<HookCall[]> {
    this.#round = round;
    this.#profile = profile;
    this.#version++;
    this.calls = [];
    await this.#deliver(profile, 'update');
    await this.end();
    if (round.crash === undefined) {
      await this.boot();
      return this.calls;
    }
    const restart = this.#save('start');
    const moments = await this.#bootAndCount(() => {});
    const { calls } = this;
    restart();
    const chosen = Math.floor((moments * round.crash.at) / 1_000);
    let crash = () => {};
    await this.#bootAndCount((moment) => {
      if (moment === chosen) crash = this.#save('crash');
    });
    crash();
    if (round.crash.kind === 'KILL') this.#finishHook();
    else this.#killHook();
    if (round.crash.kind === 'POWER_CUT') await this.#cutPower();
    await afterCrash();
    await this.boot();
    return calls;
  }

  async #bootAndCount(onMoment: (moment: number) => void): Promise<number> {
    let count = 0;
    this.#onMoment = () => onMoment(count++);
    this.#kernel.onChange = this.#onMoment;
    try {
      await this.boot();
    } finally {
      this.#onMoment = () => {};
      this.#kernel.onChange = this.#onMoment;
    }
    await this.end();
    return count;
  }

  /** Returns the function that brings the machine back to this moment. */
  #save(name: string): () => void {
    const copies = [this.etc, this.stateDir].map((path, index) => ({
      path,
      copy: join(this.root, `${name}-${index}`),
    }));
    for (const { path, copy } of copies) cpSync(path, copy, { recursive: true });
    const states = this.daemons.map((daemon) => ({ daemon, state: daemon.state }));
    const calls = [...this.calls];
    const runningHook = this.#runningHook;
    return () => {
      for (const { path, copy } of copies) {
        rmSync(path, { recursive: true });
        cpSync(copy, path, { recursive: true });
        rmSync(copy, { recursive: true });
      }
      for (const { daemon, state } of states) daemon.state = state;
      this.calls = calls;
      this.#runningHook = runningHook;
    };
  }

  async #cutPower(): Promise<void> {
    this.#kernel.bootId += '+';
    await recoverCommand({ state_dir: this.stateDir }, () => {});
    for (const daemon of this.daemons) daemon.reboot();
  }

  /** Every other hook is killed before it has had its effect. */
  #killHook(): void {
    if (this.calls.length % 2 === 0) this.#runningHook?.undo();
    this.#runningHook = undefined;
  }

  /** A hook outlives the agent that started it. */
  #finishHook(): void {
    if (this.#runningHook !== undefined)
      appendFileSync(this.#runningHook.path, `${this.#runningHook.code}\n`);
    this.#runningHook = undefined;
  }

  get #units(): Record<string, string> {
    const units = this.daemons.map(({ traits, state }, index) => [
      `${traits.namesUnit ? '' : 'unit-'}${index}.service`,
      JSON.stringify(state),
    ]);
    return Object.fromEntries(units);
  }

  get #isSiteDown(): boolean {
    const outage = this.#round?.outage;
    if (outage === undefined) return false;
    const undone = this.calls.filter(({ hook, hasNewFiles }) => hook !== 'check' && !hasNewFiles);
    return this.hasNewFiles || undone.length < outage;
  }

  readonly #spawnHook: SpawnHook = (script, { SLIPWAY_PROGRESS_FILE: progressFile }) => {
    const [hook = '', index, directory = ''] = script.split('\n').at(-1)?.split(' ') ?? [];
    const call = { daemon: Number(index), hook, hasNewFiles: this.hasNewFiles };
    this.#onMoment();
    this.calls.push(call);
    const daemon = this.daemons[call.daemon] as ModelDaemon;
    const { state } = daemon;
    const code = this.#runHook(call, directory) ? 0 : 1;
    this.#pullInDependency(call);
    if (progressFile !== undefined) {
      appendFileSync(progressFile, '0\n');
      this.#runningHook = { path: progressFile, code, undo: () => Object.assign(daemon, { state }) };
    }
    this.#onMoment();
    this.#finishHook();
    const child = new EventEmitter();
    queueMicrotask(() => child.emit('exit', code, null));
    return child;
  };

  #runHook({ daemon: index, hook, hasNewFiles }: HookCall, directory: string): boolean {
    const daemon = this.daemons[index] as ModelDaemon;
    const fault = this.#round?.fault;
    const isDue = fault?.when === 'ALWAYS' || fault?.when === (hasNewFiles ? 'NEW' : 'OLD');
    if (!isDue || fault?.daemon !== index || fault.hook !== hook) return daemon.runHook(hook, directory);
    if (hook === 'activate') daemon.failToLoad();
    return false;
  }

  #pullInDependency({ daemon, hook, hasNewFiles }: HookCall): void {
    const { from, to = daemon } = this.#round?.dependency ?? {};
    const entry = this.#profile[to];
    if (hook === 'activate' && hasNewFiles && from === daemon && to !== daemon && entry !== undefined)
      this.daemons[to]?.pullIn(join(this.allowed, `${to}${entry.directory}`));
  }

  async #deliver(profile: Profile, kind?: 'update'): Promise<void> {
    const call = boundCall(this.newCall(), kind);
    const digest = String(this.#version).padStart(64, '0');
    await this.agent.configure(call, agentConfiguration({ digest, ...this.configurationOf(profile) }));
    await this.agent.restart(call, 0);
  }

  configurationOf(profile: Profile): Partial<Configuration> {
    const entries = [...profile.entries()].flatMap(([index, entry]) => (entry ? { index, ...entry } : []));
    const services = entries.map((entry) => {
      const directory = join(this.allowed, `${entry.index}${entry.directory}`);
      const hooks = [
        'activate',
        ...(['check', 'rollback', 'deactivate'] as const).filter((hook) => entry[hook]),
      ];
      const commands = hooks.map((hook) => [hook, `${hook} ${entry.index} ${directory}`]);
      return [`${entry.alias}${entry.index}`, { paths: [directory], ...Object.fromEntries(commands) }];
    });
    return {
      configurationJson: '{}',
      files: [
        this.file('version', String(this.#version)),
        ...entries.map(({ index, directory, content }) => this.file(`${index}${directory}/conf`, content)),
      ],
      managedJson: JSON.stringify({ services: Object.fromEntries(services) }),
      keepOriginals: true,
      reconnectTimeoutMs: 1_000,
    };
  }
}

/** Each timer fires at the next turn of the event loop, and moves the time forward. */
function instantClock(): Clock {
  let elapsed = 0;
  return {
    now: systemClock.now,
    monotonic: () => elapsed,
    setTimer: (ms, callback) => {
      const handle = setImmediate(() => {
        elapsed += ms;
        callback();
      });
      return { cancel: () => clearImmediate(handle) };
    },
  };
}
