// Runs the real agent's platform, and so its activation and rollback, on a directory. Its hooks are functions.

import { generateKeyPairSync, hash } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { appendFileSync, writeSync } from 'node:fs';
import { onTestFinished, vi } from 'vitest';
import type { SpawnHook } from '../../../services/agent/platform/hooks.ts';
import { LinuxPlatform } from '../../../services/agent/platform/linux-platform.ts';
import type { SiteProbe } from '../../../services/agent/platform/reconnect.ts';
import { digestOfFacts, type Facts } from '../../../shared/agent/core/inventory.ts';
import * as metadata from '../../../shared/files/metadata.ts';
import type { FileRules } from '../../../shared/model/file-rules.ts';
import { rawPublicKey } from '../../../shared/trust/raw-keys.ts';
import { formatSshKey } from '../../../shared/trust/ssh.ts';
import { type DirectoryDisk, readIfExists, synchronousFiles } from './directory-disk.ts';
import type { Faults } from './faults.ts';
import type { AgentProcess, Machine } from './node.ts';

export interface SimulatedService {
  /** Relative to the disk's root. */
  readonly paths: readonly string[];
  /** Returns the hook's output if it fails. */
  activate(): string | undefined;
}

export interface LinuxMachineOptions {
  readonly disk: DirectoryDisk;
  readonly services: Readonly<Record<string, SimulatedService>>;
  readonly probe: SiteProbe;
  readonly faults: Faults;
}

export const stateDirectory = 'agent';
const hookMs = 200;
const succeeds = 'true';
const sshHostKey = formatSshKey({
  type: 'ssh-ed25519',
  fields: [rawPublicKey(generateKeyPairSync('ed25519').privateKey)],
});
const facts: Facts = {
  agents: [],
  classes: [],
  collectives: [],
  mainCollective: '',
  dataPlugins: [],
  machinesJson: '[]',
  factsJson: '{}',
};

export class LinuxMachine implements Machine {
  readonly files = synchronousFiles;
  readonly directory: string;
  readonly #options: LinuxMachineOptions;

  constructor(options: LinuxMachineOptions) {
    this.#options = options;
    this.directory = options.disk.absolute(stateDirectory);
    void this.files.makeDirectory(this.directory);
    // Copying ACLs starts two processes for each replaced file, which would take most of a history's time.
    const copy = vi.spyOn(metadata, 'copyMetadata').mockReturnValue({ hasSameAcl: true, problem: undefined });
    onTestFinished(() => copy.mockRestore());
  }

  newPlatform(agent: AgentProcess): LinuxPlatform {
    const { disk, probe } = this.#options;
    const services = Object.entries(this.#options.services).map(([name, { paths }]) => [
      name,
      { paths: paths.map((path) => disk.absolute(path)), activate: name, rollback: succeeds },
    ]);
    return new SynchronousPlatform({
      ...agent,
      config: {
        config_dir: disk.root,
        state_dir: this.directory,
        allowed_paths: [],
        labels: {},
        hooks: { timeout: 60_000 },
        services: Object.fromEntries(services),
      },
      env: {},
      probe,
      spawnHook: this.#spawnerFor(agent),
      isShuttingDown: async () => false,
      // A killed process gets no signal. Its timers stop instead, and its hook with them.
      signal: new AbortController().signal,
    });
  }

  #spawnerFor({ identity, clock }: AgentProcess): SpawnHook {
    return (script, { SLIPWAY_PROGRESS_FILE: progressFile }, output) => {
      const service = this.#options.services[script.split('\n').at(-1) ?? ''];
      const child = new EventEmitter();
      // A hook's shell records its process ID and its exit code. No process has the ID 0.
      if (progressFile) appendFileSync(progressFile, '0\n');
      const call = this.#options.faults.take(identity, 'Hook');
      clock.setTimer(0, () => void call.runActions('ARRIVES'));
      clock.setTimer(hookMs / 2, () => {
        const failure = service?.activate();
        const code = failure === undefined ? 0 : 1;
        writeSync(output, failure ?? '');
        if (progressFile) appendFileSync(progressFile, `${code}\n`);
        clock.setTimer(hookMs / 2, () => child.emit('exit', code));
        void call.runActions('DONE');
      });
      return child;
    };
  }
}

/** Replaces the reads that take real time, or that describe the machine that runs the test. */
class SynchronousPlatform extends LinuxPlatform {
  override readonly scanIntervalMs = 60_000;
  override readonly readCredentialFile = async (path: string) => readIfExists(path) ?? '';
  readonly #fileRules = super.fileRules();

  /** No history creates a link, so each scan would resolve the same paths again. */
  override fileRules(): FileRules | undefined {
    return this.#fileRules;
  }

  override async hashFile(path: string): Promise<string> {
    const content = readIfExists(path);
    return content === undefined ? '' : hash('sha256', content);
  }

  override async readSshHostKey(): Promise<string> {
    return sshHostKey;
  }

  override async readFacts(): Promise<Facts> {
    return facts;
  }

  override factsDigest(): string {
    return digestOfFacts(facts.factsJson);
  }
}
