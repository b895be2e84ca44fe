// Runs the agent core on the Linux platform in temporary directories, without a network.

import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { newStore, readState } from '../../../services/agent/control/state-dir.ts';
import {
  LinuxPlatform,
  type LinuxPlatformOptions,
  type PlatformSettings,
} from '../../../services/agent/platform/linux-platform.ts';
import { type Boot, endBoot, startBoot } from '../../../shared/agent/boot.ts';
import type { Call } from '../../../shared/agent/core/call.ts';
import type { Configuration } from '../../../shared/agent/core/configuration.ts';
import { newCsr } from '../../../shared/agent/core/own-keys.ts';
import { newBootCertificate } from '../../../shared/agent/reports/boot-certificate.ts';
import { diskFiles } from '../../../shared/agent/state/files.ts';
import { NodeKey } from '../../../shared/agent/state/node-key.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { type Identity, newRunId } from '../../../shared/model/identity.ts';
import type { NodeFile } from '../../../shared/model/node-files.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { agentConfiguration } from '../agent-configurations.ts';
import { quickCsr } from '../agent-updates.ts';
import { snapshot } from '../directory-snapshot.ts';
import { FakeRegistry } from '../fakes/fake-registry.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

export class LinuxAgentHarness {
  readonly root = temporaryDirectory();
  /** Stands for the machine's /etc. It contains config_dir and the one allowed path. */
  readonly etc = join(this.root, 'etc');
  readonly configDir = join(this.etc, 'node');
  readonly allowed = join(this.etc, 'app');
  readonly stateDir = join(this.root, 'state');
  readonly logged: string[] = [];
  identity = 'web-1.example.net' as Identity;
  hooks: Partial<PlatformSettings['hooks']> = {};
  services: PlatformSettings['services'] = {};
  platformOptions: Partial<
    Pick<
      LinuxPlatformOptions,
      | 'management'
      | 'probe'
      | 'readMachine'
      | 'readNames'
      | 'spawnHook'
      | 'isShuttingDown'
      | 'readUnits'
      | 'clock'
    >
  > = {};
  /** If true, the node also reports to {@link registry}, and generates ECDSA keys instead of RSA. */
  hasNodeKey = false;
  readonly registry = new FakeRegistry();
  /** A test can replace it with the class of another release. */
  Platform = LinuxPlatform;
  now = Date.now;
  stopping = new AbortController();
  #boot: Boot | undefined;
  #fence = 0n;

  constructor() {
    mkdirSync(this.allowed, { recursive: true });
    mkdirSync(this.stateDir);
    onTestFinished(() => this.end());
  }

  get agent() {
    if (this.#boot === undefined) throw new Error('the agent is not running');
    return this.#boot.agent;
  }

  /** Ends the current boot and starts the next. Returns true if it is in provisioning mode. */
  async boot(): Promise<boolean> {
    await this.end();
    this.stopping = new AbortController();
    const { identity, stateDir } = this;
    const clock = { ...systemClock, now: this.now };
    const write = (line: string) => this.logged.push(JSON.parse(line).msg);
    const log = loggerTo({ write }, { service: 'agent', site: '', level: 'warn' });
    const config = {
      config_dir: this.configDir,
      state_dir: stateDir,
      allowed_paths: [this.allowed],
      services: this.services,
      labels: {},
      hooks: { timeout: 30_000, ...this.hooks },
    };
    const env = { PATH: process.env.PATH, ROOT: this.root, APP: this.allowed };
    const platform = new this.Platform({
      config,
      identity,
      env,
      signal: this.stopping.signal,
      clock,
      log,
      // Each boot would otherwise start the collector and its commands, which takes longer than the test's own work.
      readFactsJson: async () => '{}',
      ...this.platformOptions,
    });
    const ignore = () => {};
    this.#boot = await startBoot(
      {
        ...{ identity, host: '', port: 1, version: '1.0', platform, randomBytes, clock, log },
        newCsr: this.hasNodeKey ? quickCsr : newCsr,
        openNodeKey: () => NodeKey.open(diskFiles, stateDir, identity),
        newStore: () => newStore(stateDir, identity),
        newEventId: randomUUID,
        random: () => 0,
        onCommitted: ignore,
      },
      {
        certificate: this.hasNodeKey ? await newBootCertificate(identity, Date.now()) : undefined,
        token: undefined,
        secret: undefined,
        registry: this.hasNodeKey ? this.registry : undefined,
        provisioningByDefault: false,
      },
      { onStopAccepted: ignore, onUpgradeAccepted: ignore, onUpgradeFailed: ignore },
    );
    this.#boot.reporter?.start();
    return this.#boot.provisioning;
  }

  /** Returns a call from a new run. */
  newCall(): Call {
    const { identity, bootId: boot } = this.agent.identify();
    const caller = {
      identity,
      boot,
      proof: '',
      site: 's',
      provisioner: 'p',
      run: newRunId(),
      fence: ++this.#fence,
    };
    return { caller, signal: new AbortController().signal };
  }

  /** Puts the node into provisioning mode if necessary, and commits a configuration. */
  async configure(changes: Partial<Configuration>): Promise<void> {
    if (this.#boot === undefined) await this.boot();
    if (this.#boot?.provisioning === false) {
      await this.agent.reprovision(this.newCall());
      await this.boot();
    }
    const digest = randomBytes(32).toString('hex');
    await this.agent.configure(
      this.newCall(),
      agentConfiguration({ digest, configurationJson: '{}', ...changes }),
    );
  }

  /** Commits and activates a configuration. Returns true if the node is configured afterwards. */
  async provision(changes: Partial<Configuration>): Promise<boolean> {
    await this.configure(changes);
    return !(await this.boot());
  }

  /** @param path relative to the allowed directory */
  file(path: string, content = 'new', changes: Partial<NodeFile> = {}): NodeFile {
    return {
      path: join(this.allowed, path),
      content: Buffer.from(content),
      mode: undefined,
      owner: '',
      group: '',
      ...changes,
    };
  }

  write(path: string, content: string, mode = 0o644): void {
    mkdirSync(dirname(join(this.allowed, path)), { recursive: true });
    writeFileSync(join(this.allowed, path), content, { mode });
  }

  read(path: string): string {
    return readFileSync(join(this.allowed, path), 'utf8');
  }

  snapshot(): Record<string, string> {
    return snapshot(this.etc);
  }

  async failure(): Promise<string | undefined> {
    return (await readState(this.stateDir))?.activationFailure?.message;
  }

  async failureCause(): Promise<string | undefined> {
    return (await readState(this.stateDir))?.activationFailure?.cause;
  }

  async rollbackFailed(): Promise<boolean> {
    return (await readState(this.stateDir))?.activationFailure?.rollbackFailed === true;
  }

  /** Ends the current boot. */
  async end(): Promise<void> {
    if (this.#boot !== undefined) await endBoot(this.#boot, 0);
    this.#boot = undefined;
  }
}
