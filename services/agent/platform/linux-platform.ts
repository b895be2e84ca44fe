// Implements the agent's platform for a real Linux machine.

import { basename, join, resolve } from 'node:path';
import type { Facts } from '../../../shared/agent/core/inventory.ts';
import type { FilePlan, FilePlanRequest, Platform, SslFolder } from '../../../shared/agent/core/platform.ts';
import { UpgradeError } from '../../../shared/agent/core/refusal.ts';
import { reviewSecrets } from '../../../shared/agent/state/known-secrets.ts';
import {
  csrFile,
  csrKeyFile,
  seedFile,
  settingsFile,
  sslFolder,
} from '../../../shared/agent/state/layout.ts';
import { type ManagedSettings, servicePaths } from '../../../shared/agent/state/managed-settings.ts';
import {
  type CommittedConfiguration,
  configurationIdOf,
  initialState,
  type NodeState,
  withdrawConfiguration,
} from '../../../shared/agent/state/node-state.ts';
import type { NodeStore } from '../../../shared/agent/state/node-store.ts';
import { acceptedUpdate } from '../../../shared/agent/state/update.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { boundEarlierAttributes, type EarlierAttributes } from '../../../shared/model/attribute-resets.ts';
import {
  type FileOrigins,
  type FileRules,
  fileId,
  fileOriginsSchema,
  fileRulesSchema,
  lacksUndo,
} from '../../../shared/model/file-rules.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { UnstoppedService } from '../../../shared/model/installation.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { Activation } from './activation.ts';
import { recordMachine } from './copied-disk.ts';
import { withInstalled } from './delivered-credentials.ts';
import { recordingNames, withoutFormerNames } from './delivered-names.ts';
import type { FactsSettings, readFactsJson } from './facts.ts';
import { FactsWatch } from './facts-watch.ts';
import { describeFailure } from './failure-text.ts';
import { planFiles } from './file-plan.ts';
import { type HookVariables, hookEnvironment } from './hook-environment.ts';
import { Hooks, type HooksOptions, type SpawnHook } from './hooks.ts';
import { FileHashes, readCredentialFile } from './installed-files.ts';
import { readJournal, writeJournal } from './journal.ts';
import type { Machine, MachineNames } from './machine-names.ts';
import { assertStaysUnmanaged, type Management, withServicePaths } from './management.ts';
import { restorableOriginals } from './originals.ts';
import { earlierAttributesOf } from './overrides.ts';
import { linksIn } from './paths.ts';
import { pathsWithSecrets, readWithheldOutput, withholdOutput } from './private-output.ts';
import type { SiteProbe } from './reconnect.ts';
import { findReasonToReprovision, isClockSet } from './self-check.ts';
import type { ServiceSettings } from './service.ts';
import { readSshHostKey } from './ssh-host-key.ts';
import { isShuttingDown, readUnits } from './systemd.ts';
import { Targets } from './targets.ts';
import { allowedDirectories, type Directories, resolvableDirectories, WritePolicy } from './write-policy.ts';

export interface PlatformSettings extends Directories, FactsSettings {
  readonly hooks: HooksOptions['commands'] & { readonly timeout: number };
  readonly services: Readonly<Record<string, ServiceSettings>>;
}

export interface LinuxPlatformOptions {
  readonly config: PlatformSettings;
  readonly identity: Identity;
  /** Undefined unless the node is managed. */
  readonly management?: Management | undefined;
  /** Undefined for a node that does not report. */
  readonly probe?: SiteProbe | undefined;
  /** Without it, the machine is not recorded. The caller must have checked that the state is not a copy. */
  readonly readMachine?: (() => Machine) | undefined;
  /** Undefined if the identity does not depend on the machine's names. */
  readonly readNames?: (() => Promise<MachineNames>) | undefined;
  /** The file with the agent's settings. */
  readonly settingsPath?: string | undefined;
  /** True during the trial of this version, which must not install anything. */
  readonly isTrial?: boolean;
  /** The environment that hooks inherit. */
  readonly env: NodeJS.ProcessEnv;
  /** Default: /bin/sh. */
  readonly spawnHook?: SpawnHook;
  /** Default: asks systemd. */
  readonly isShuttingDown?: typeof isShuttingDown;
  readonly readUnits?: typeof readUnits;
  /** Default: runs the collector. */
  readonly readFactsJson?: typeof readFactsJson;
  /** Aborted when the agent is stopping. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly log: Logger;
}

const shutdownWaitMs = 10 * 60_000;

export class LinuxPlatform implements Platform {
  readonly scanIntervalMs: number = 10_000;
  readonly readCredentialFile = readCredentialFile;
  readonly #options: LinuxPlatformOptions;
  readonly #facts: FactsWatch;
  readonly #hashes = new FileHashes();
  readonly #hookOptions: HooksOptions;
  readonly #hooks: Hooks;
  /** The site's settings as of the last activation. */
  #managed: ManagedSettings | undefined;
  /** The store of the current boot. */
  #store: NodeStore | undefined;

  constructor(options: LinuxPlatformOptions) {
    const { config, identity, env, clock, log } = options;
    this.#options = options;
    this.#facts = new FactsWatch(config, clock, options.readFactsJson);
    const managedIdentity = options.management && identity;
    const variables: HookVariables = { SLIPWAY_IDENTITY: identity, SLIPWAY_CONFIG_DIR: config.config_dir };
    this.#hookOptions = {
      commands: config.hooks,
      timeoutMs: config.hooks.timeout,
      logDirectory: config.state_dir,
      withhold: (service, failure) =>
        withholdOutput(
          { ...config, services: this.#servicesWithAllPaths(), managedIdentity },
          service,
          failure,
          clock.now(),
        ),
      secretValues: () => this.#store?.state.knownSecrets?.values.map(({ value }) => value.reveal()) ?? [],
      env: { ...hookEnvironment(env), ...variables },
      spawnHook: options.spawnHook,
      clock,
      log,
    };
    this.#hooks = new Hooks(this.#hookOptions);
  }

  get configDirectory(): string {
    return this.#options.config.config_dir;
  }

  get management(): Platform['management'] {
    const { management } = this.#options;
    return management && { architecture: management.architecture };
  }

  driftedPaths(): string[] {
    return this.#options.management?.driftedPaths(this.#managed) ?? [];
  }

  get upgrade(): Platform['upgrade'] {
    if (!this.#hooks.has('upgrade')) return undefined;
    return async ({ repository, version }, signal) => {
      const variables: HookVariables = {
        SLIPWAY_UPGRADE_REPOSITORY: repository,
        SLIPWAY_UPGRADE_VERSION: version,
      };
      const result = await this.#hooks.run('upgrade', variables, signal);
      if (result.failure !== undefined)
        throw new UpgradeError(describeFailure(this.#hooks, 'upgrade', result));
      return version;
    };
  }

  async readFacts(): Promise<Facts> {
    const { log } = this.#options;
    return {
      agents: [],
      classes: [],
      collectives: [],
      mainCollective: '',
      dataPlugins: [],
      machinesJson: '[]',
      factsJson: await this.#facts.read((message) => log.warn({ event: 'facts_incomplete' }, message)),
    };
  }

  factsDigest(): string | undefined {
    return this.#facts.digest();
  }

  fileRules(): FileRules | undefined {
    const { config } = this.#options;
    const allowed = allowedDirectories(config);
    const hasHooks = ({ activate, check }: HooksOptions['commands']) => (activate ?? check) !== undefined;
    return fileRulesSchema.parse({
      configDir: resolvableDirectories([config.config_dir])[0] ?? config.config_dir,
      allowed: resolvableDirectories(allowed),
      denied: resolvableDirectories([config.state_dir]),
      services: Object.entries(config.services)
        .filter(([, service]) => hasHooks(service))
        .map(([name, service]) => ({
          name,
          paths: resolvableDirectories(service.paths),
          lacksUndo: lacksUndo(service),
        })),
      nodeHooks: hasHooks(config.hooks),
      links: linksIn([...allowed, ...servicePaths(this.#managed), config.state_dir]),
    } satisfies FileRules);
  }

  fileOrigins({ files, links, directories = [] }: CommittedConfiguration): FileOrigins | undefined {
    const { config } = this.#options;
    if (links === undefined) return undefined;
    try {
      const [journal, policy] = [
        readJournal(config.state_dir),
        new WritePolicy(withServicePaths(config, this.#managed)),
      ];
      const targets = new Targets(policy, journal, directories);
      const restorable = restorableOriginals(journal, config.state_dir, targets).map(({ path }) => path);
      const revertible = new Set([...restorable, ...journal.created.filter((path) => policy.allows(path))]);
      return fileOriginsSchema.parse({
        restorable: restorable.map(fileId),
        permanent: files.flatMap(({ path }) => (revertible.has(path) ? [] : fileId(path))),
        links: linksIn(links),
      } satisfies FileOrigins);
    } catch {
      return undefined;
    }
  }

  earlierAttributes({ directories = [] }: CommittedConfiguration): EarlierAttributes | undefined {
    const { config } = this.#options;
    return ignoreErrors(() => {
      const journal = readJournal(config.state_dir);
      const policy = new WritePolicy(withServicePaths(config, this.#managed));
      const targets = new Targets(policy, journal, directories, true);
      const originals = restorableOriginals(journal, config.state_dir, targets);
      return boundEarlierAttributes(earlierAttributesOf({ ...journal, originals }, targets));
    });
  }

  unstoppedServices(): UnstoppedService[] | undefined {
    try {
      const { unstopped_services: services = [] } = readJournal(this.#options.config.state_dir);
      if (services.length === 0) return undefined;
      return services.map(({ run_id: runId, ...service }) => ({ ...service, runId }));
    } catch {
      // The next activation reports the damaged journal.
      return undefined;
    }
  }

  hashFile(path: string): Promise<string | undefined> {
    return this.#hashes.of(path);
  }

  readSshHostKey(directory: string, name?: string): Promise<string> {
    const { config, management } = this.#options;
    // The key is read before Configure, which may deliver the service that allows its directory.
    return readSshHostKey(directory, management ? { ...config, allowed_paths: ['/'] } : config, name);
  }

  resolveSslDir(sslDir: string): SslFolder {
    if (/\p{Cc}/u.test(sslDir)) return { ok: false, problem: 'must not contain control characters' };
    if (sslDir.split('/').includes('..')) return { ok: false, problem: `${sslDir} must not contain ".."` };
    const folder = resolve(this.configDirectory, sslDir || sslFolder);
    return { ok: true, folder: folder === join(this.configDirectory, sslFolder) ? sslFolder : folder };
  }

  async planFiles(request: FilePlanRequest): Promise<FilePlan> {
    const { config, management, settingsPath } = this.#options;
    const plan = await planFiles(
      request,
      withServicePaths(config, request.renewed ? this.#managed : request.managed),
    );
    if (management === undefined && settingsPath !== undefined)
      assertStaysUnmanaged(plan.files, settingsPath);
    return plan;
  }

  async activate(store: NodeStore, _provisioningByDefault?: boolean, isEnrolled = false): Promise<boolean> {
    const { config, management, readNames, isTrial, signal, clock, log } = this.#options;
    if (isTrial) await this.#dropAwaitingActivation(store);
    this.#hashes.clear();
    await this.#discardOtherIdentity(store);
    this.#recordMachine();
    this.#store = store;
    await this.#reviewSecrets(store);
    // If an upgrade replaced the agent itself, its own version is the one to report from now on.
    await store.save((state) =>
      state.release === productVersion() ? { ...state, release: undefined } : state,
    );
    const reason = this.#findReasonToReprovision(store, isEnrolled);
    if (reason !== undefined) {
      log.warn(
        { event: 'provisioning_mode_entered', why: reason },
        `returning to provisioning mode: ${reason}`,
      );
      await store.save(withdrawConfiguration);
    }
    const options = {
      directories: config,
      hookOptions: this.#hookOptions,
      services: config,
      management,
      probe: this.#options.probe,
      isShuttingDown: this.#options.isShuttingDown ?? isShuttingDown,
      readUnits: this.#options.readUnits ?? readUnits,
      shutdownWaitMs,
      signal,
      clock,
      log,
    };
    // A hook may change the machine's name and ID, which must not make the next start take it for a copy.
    const run = () => new Activation(store, options).run().finally(() => this.#recordMachine());
    await (readNames ? recordingNames(config.state_dir, store.state, readNames, run) : run());
    this.#managed = management && readJournal(config.state_dir).managed;
    await this.#reviewSecrets(store);
    await this.#reportFallback(store);
    return store.state.configuration?.status !== 'INSTALLED';
  }

  #recordMachine(): void {
    const { config, identity, readMachine, log } = this.#options;
    if (readMachine === undefined) return;
    // The agent must also start on a full disk. The next boot tries again.
    const changed = ignoreErrors(() => recordMachine(config.state_dir, identity, readMachine())) ?? [];
    if (changed.length > 0)
      log.info({ event: 'machine_changed', changed }, 'the machine has changed, and remains this node');
  }

  /** Leaves a trial with nothing to install or remove, so that it can run the rest of the start. */
  async #dropAwaitingActivation(store: NodeStore): Promise<void> {
    const { identity } = this.#options;
    if (store.state.identity !== identity)
      throw new Error(`this version would rename the node from ${store.state.identity} to ${identity}`);
    await store.save((state) => ({
      ...state,
      pending: undefined,
      configuration: state.configuration?.status === 'INSTALLED' ? state.configuration : undefined,
    }));
  }

  async #reportFallback(store: NodeStore): Promise<void> {
    const { management, log } = this.#options;
    const message = management?.takeFallback();
    if (message === undefined) return;
    log.error({ event: 'agent_upgrade_failed', why: message }, 'the previous agent runs again');
    const { configuration } = store.state;
    if (configuration?.status !== 'INSTALLED') return;
    await store.save((state) => ({
      ...state,
      activationFailure: { runId: configurationIdOf(configuration), message, cause: 'AGENT_FELL_BACK' },
    }));
  }

  async #reviewSecrets(store: NodeStore): Promise<void> {
    const { state_dir: stateDir } = this.#options.config;
    const paths = pathsWithSecrets(stateDir);
    const review = (state: NodeState) => reviewSecrets(state, paths, readWithheldOutput(stateDir));
    // The agent must also start on a full disk. The next start tries again.
    await store.save(review).catch(() => {});
  }

  /** Merges each service's paths from its local, installed and latest definitions. It may read a secret below any of them. */
  #servicesWithAllPaths(): PlatformSettings['services'] {
    const { config, management } = this.#options;
    const journal = management && readJournal(config.state_dir);
    const all = [config.services, journal?.managed?.services, journal?.new_managed?.services].flatMap(
      (each) => Object.entries(each ?? {}),
    );
    const pathsOf = (name: string) => all.flatMap(([each, { paths }]) => (each === name ? paths : []));
    return Object.fromEntries(all.map(([name]) => [name, { paths: pathsOf(name) }]));
  }

  /** State that was written under another name comes from a cloned disk or a renamed machine. */
  async #discardOtherIdentity(store: NodeStore): Promise<void> {
    const { identity, config, log } = this.#options;
    const { identity: stored, release, configuration } = store.state;
    if (stored === identity) return;
    const reason = `the state on this disk belongs to ${stored}, not to ${identity}`;
    log.warn(
      { event: 'provisioning_mode_entered', why: reason },
      `returning to provisioning mode: ${reason}`,
    );
    const journal = withInstalled(readJournal(config.state_dir), configuration?.files ?? []);
    writeJournal(config.state_dir, { ...withoutFormerNames(journal), renamed: true });
    const fresh = { ...initialState(identity), release };
    await store.replaceKeys(
      [],
      [seedFile, csrFile, csrKeyFile],
      () => fresh,
      () => {},
    );
  }

  #findReasonToReprovision({ state }: NodeStore, isEnrolled: boolean): string | undefined {
    const { identity, config, clock, log } = this.#options;
    const { configuration, pending } = state;
    if (configuration?.enablesProvisioning) return 'the committed configuration enables provisioning';
    if (configuration?.status !== 'INSTALLED') return undefined;
    // An interrupted update may have left a mix of old and new files, which its activation resolves.
    if (pending !== undefined && readJournal(config.state_dir).transaction !== undefined) return undefined;
    // The restart of an update or a renewal must not bring in a configuration that nobody requested.
    if (acceptedUpdate(state) !== undefined) return undefined;
    const checksExpiry = !isEnrolled && pending === undefined;
    const now = checksExpiry && isClockSet(clock.now()) ? clock.now() : undefined;
    if (checksExpiry && now === undefined)
      log.warn(
        { event: 'clock_not_set' },
        'the clock is not set, so the expiry of credentials is not checked',
      );
    // An enrolled node has its credentials renewed instead.
    const files = configuration.files.filter(({ path }) => !isEnrolled || basename(path) === settingsFile);
    return findReasonToReprovision(files, { identity, configDir: this.configDirectory, now });
  }
}
