// Applies the settings that a site chooses for a managed node: its discovery addresses and its agent's version.

import { isDeepStrictEqual } from 'node:util';
import type { HttpProxy } from '../../../shared/agent/call-home/connect-proxy.ts';
import type {
  AgentRelease,
  Architecture,
  ManagedSettings,
} from '../../../shared/agent/state/managed-settings.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { upgradeFailedPrefix } from '../../../shared/model/activation-failure.ts';
import {
  type DownloadProgress,
  fallbackMessage,
  maxFailedStarts,
} from '../../../shared/model/agent-upgrade.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { readJournal, writeJournal } from '../platform/journal.ts';
import type { Management } from '../platform/management.ts';
import { probeUntil } from '../platform/reconnect.ts';
import { Downloader, type Target } from './downloader.ts';
import { tryVersion } from './trial.ts';
import { type Versions, versionAt } from './versions.ts';

interface Settings {
  readonly discovery: readonly string[];
  readonly state_dir: string;
  readonly proxy?: HttpProxy | undefined;
  readonly exit_after_upgrade: boolean;
}

export interface ManagedNodeOptions {
  readonly config: Settings;
  /** Undefined unless the agent runs from a package. */
  readonly versions: Versions | undefined;
  /** The agent's command line and environment, for the trial of another version. */
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Probes `next`, or by default the current addresses. Returns the failure, or undefined if one accepts the node. */
  readonly probe: (next?: readonly string[]) => Promise<string | undefined>;
  /** Both are called during an activation. The boot that follows must end before it reports. */
  readonly onMoved: () => void;
  readonly onUpgraded: () => void;
  readonly checkInNow: () => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

const architectureOfCpu: Readonly<Record<string, Architecture>> = { x64: 'amd64', arm64: 'arm64' };
const addressWaitMs = 30_000;

/**
 * Returns the site's addresses, unless an administrator has since edited the node's own. That repairs a node that was
 * off while its site moved.
 */
function addressesAtStart({ discovery: own, state_dir: stateDir }: Settings, log: Logger): readonly string[] {
  const { managed, ...journal } = readJournal(stateDir);
  if (isDeepStrictEqual(journal.own_discovery, own)) return managed?.discovery ?? own;
  const isEdited = journal.own_discovery !== undefined && managed?.discovery !== undefined;
  if (isEdited)
    log.warn(
      { event: 'discovery_changed', discovery: own },
      "the edited discovery setting replaces the site's addresses",
    );
  const next = isEdited ? { ...managed, discovery: undefined } : managed;
  // A full disk must not prevent the start.
  ignoreErrors(() => writeJournal(stateDir, { ...journal, managed: next, own_discovery: [...own] }));
  return next?.discovery ?? own;
}

export class ManagedNode implements Management {
  readonly architecture: Architecture | undefined;
  readonly #options: ManagedNodeOptions;
  readonly #downloader: Downloader;
  #addresses: readonly string[];
  /** Why the last activation could not switch to its agent, until that is reported. */
  #switchFailure: string | undefined;

  constructor(options: ManagedNodeOptions) {
    const { config, versions } = options;
    this.#options = options;
    this.#downloader = new Downloader({ ...options, proxy: config.proxy });
    this.#addresses = addressesAtStart(config, options.log);
    // The new version starts only if a service manager restarts the agent.
    this.architecture = versions && config.exit_after_upgrade ? architectureOfCpu[process.arch] : undefined;
  }

  get addresses(): readonly string[] {
    return this.#addresses;
  }

  get upgradeState(): Pick<CheckIn, 'download' | 'agentUnproven'> {
    const isUnproven = this.#options.versions?.isUnproven;
    return { download: this.#downloader.progress, agentUnproven: isUnproven ? true : undefined };
  }

  /**
   * Downloads a release ahead of its activation, which reports any failure. Returns undefined once that can begin.
   *
   * @param updateId undefined in provisioning mode
   */
  download(release: AgentRelease, updateId: string | undefined): DownloadProgress | undefined {
    const target = this.#targetOf(release);
    if (target === undefined) return undefined;
    this.#downloader.request(target, updateId);
    return this.#downloader.progress;
  }

  preventUnsafeFallback(): void {
    const { versions } = this.#options;
    if (versions?.hasOldPackage) versions.markStable();
  }

  async prepare(next: ManagedSettings | undefined): Promise<string | undefined> {
    const { versions, signal } = this.#options;
    const release = next?.agent_release;
    try {
      versions?.stage(undefined);
      if (release === undefined) await this.#downloader.cancel();
      else await this.#prepareRelease(release);
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      return `${upgradeFailedPrefix}${release ? ` to ${release.version}` : ''}: ${messageOf(error)}`;
    }
  }

  async verify(next: ManagedSettings | undefined): Promise<string | undefined> {
    const { config, probe, clock } = this.#options;
    const addresses = next?.discovery ?? config.discovery;
    if (isDeepStrictEqual(addresses, this.#addresses)) return undefined;
    // Each added address must work. If none is added, at least one of the remaining addresses must work.
    const added = addresses.filter((address) => !this.#addresses.includes(address));
    const deadline = clock.monotonic() + addressWaitMs;
    for (const group of added.length > 0 ? added.map((address) => [address]) : [addresses]) {
      const failure = await probeUntil(deadline, () => probe(group), this.#options);
      if (failure !== undefined)
        return `the node keeps its discovery addresses, because it did not reach its site within ${addressWaitMs / 1000} s at ${failure}`;
    }
    return undefined;
  }

  commit(next: ManagedSettings | undefined): void {
    const { config, versions, onMoved, onUpgraded, log } = this.#options;
    const addresses = next?.discovery ?? config.discovery;
    if (!isDeepStrictEqual(addresses, this.#addresses)) {
      this.#addresses = addresses;
      log.info({ event: 'discovery_changed', discovery: addresses }, "discovery's addresses have changed");
      onMoved();
    }
    try {
      if (!versions?.commit()) return;
      log.info(
        { event: 'agent_upgraded', version: versionAt(versions.selected) },
        'restarting as another version',
      );
      onUpgraded();
    } catch (error) {
      log.error({ event: 'agent_upgrade_failed', why: messageOf(error) }, 'cannot switch to the new agent');
      const problem = `could not be linked (${messageOf(error)})`;
      this.#switchFailure = fallbackMessage(next?.agent_release?.version ?? '', problem, productVersion());
    } finally {
      versions?.prune();
    }
  }

  driftedPaths(installed: ManagedSettings | undefined): string[] {
    const { versions } = this.#options;
    const target = installed?.agent_release && this.#targetOf(installed.agent_release);
    return versions && target && target.prefix !== versions.selected ? [versions.link] : [];
  }

  takeFallback(): string | undefined {
    const abandoned = this.#options.versions?.takeAbandoned();
    if (abandoned !== undefined)
      return fallbackMessage(abandoned, `failed ${maxFailedStarts} starts in a row`, productVersion());
    const failure = this.#switchFailure;
    this.#switchFailure = undefined;
    return failure;
  }

  #targetOf(release: AgentRelease): Target | undefined {
    const { versions } = this.#options;
    const archive = this.architecture && release[this.architecture];
    if (versions === undefined || archive === undefined) return undefined;
    const { version } = release;
    return { ...archive, version, versions, prefix: versions.prefixFor(version, archive.sha256) };
  }

  async #prepareRelease(release: AgentRelease): Promise<void> {
    const { config, log } = this.#options;
    const target = this.#targetOf(release);
    if (target === undefined)
      throw new Error('it cannot replace itself, or there is no archive for its architecture');
    const { versions, prefix, version } = target;
    if (prefix === versions.selected) return await this.#downloader.cancel();
    log.info({ event: 'agent_upgrade_started', version }, `preparing agent ${version}`);
    await this.#downloader.complete(target);
    try {
      await tryVersion(prefix, { ...this.#options, stateDir: config.state_dir });
    } catch (error) {
      // The next start repeats an interrupted trial.
      if (!this.#options.signal.aborted) versions.prune();
      throw error;
    }
    versions.stage(prefix);
  }
}
