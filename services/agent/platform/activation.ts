// Activates a committed configuration or an update: installs its files, runs the hooks, and rolls back if either fails.
// The journal records each step, so the next start continues wherever a crash or a reboot interrupted it.

import { rmSync } from 'node:fs';
import { stagingDirectory } from '../../../shared/agent/state/layout.js';
import {
  type CommittedConfiguration,
  failActivation,
  type PendingUpdate,
} from '../../../shared/agent/state/node-state.js';
import type { NodeStore } from '../../../shared/agent/state/node-store.js';
import { completeStart } from '../../../shared/agent/state/start.js';
import { promoteUpdate } from '../../../shared/agent/state/update.js';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { rollbackFailedPrefix, rollbackIncompletePrefix } from '../../../shared/model/activation-failure.js';
import { clip, keepEnds } from '../../../shared/text.js';
import { Deactivation, type DeactivationOptions } from './deactivation.js';
import { removeDeliveredCredentials, withInstalled } from './delivered-credentials.js';
import {
  describeFailure,
  type Failure,
  failureOf,
  maxMessageBytes,
  maxSummaryBytes,
} from './failure-text.js';
import {
  backupDirectory,
  discardDisplaced,
  installFiles,
  keepNeededBackups,
  planTransaction,
  prepareFiles,
  restoreFiles,
  type WarnAbout,
} from './file-transaction.js';
import { HookRunner, type HookRunnerOptions } from './hook-runner.js';
import type { Hooks } from './hooks.js';
import { awaitingActivation, nextStepOf } from './interrupted.js';
import { type Journal, readJournal, type Transaction, writeJournal } from './journal.js';
import { readMachineId } from './machine-id.js';
import { type Management, withServicePaths } from './management.js';
import { pruneOriginals, restorableOriginals, saveOriginals } from './originals.js';
import { overridesAfterRollback, remainingOverrides, unknownOverrides } from './overrides.js';
import { lstatIfExists } from './paths.js';
import { removeHookLogs } from './private-output.js';
import { ProgressFile } from './progress-file.js';
import { awaitReconnect, type ReconnectOptions } from './reconnect.js';
import type { Service } from './service.js';
import { namesOf, type ServiceSet } from './service-set.js';
import { Targets } from './targets.js';
import { planUndo, undoWhileCutOff } from './undo.js';
import { type Directories, WritePolicy } from './write-policy.js';

export interface ActivationOptions extends HookRunnerOptions, ReconnectOptions {
  readonly directories: Directories;
  readonly hooks: Hooks;
  readonly services: ServiceSet;
  /** Undefined unless the node is managed. */
  readonly management?: Management | undefined;
}

/** A node that is no longer managed must not run the hooks that its site sent. */
const unmanaged = { managed: undefined, new_managed: undefined, dropped_services: undefined };

export class Activation {
  readonly #options: ActivationOptions;
  readonly #store: NodeStore;
  readonly #stateDir: string;
  readonly #progress: ProgressFile;
  readonly #runner: HookRunner;
  readonly #deactivation: Deactivation;
  #journal: Journal;

  /** @throws StartError if the journal is damaged */
  constructor(store: NodeStore, options: ActivationOptions) {
    this.#options = options;
    this.#store = store;
    this.#stateDir = options.directories.state_dir;
    this.#progress = new ProgressFile(this.#stateDir);
    this.#runner = new HookRunner(options, this.#variablesOf);
    const journal = readJournal(this.#stateDir);
    this.#journal = options.management ? journal : { ...journal, ...unmanaged };
    this.#deactivation = new Deactivation(this.#hookContext);
  }

  /**
   * Finishes an interrupted activation, or activates the committed configuration. Afterwards the store's
   * configuration is no longer COMMITTED.
   *
   * @throws the signal's reason if the agent is stopping; file system errors from the state directory
   */
  async run(): Promise<void> {
    const { transaction, restoring } = this.#journal;
    if (restoring !== undefined)
      await this.#finishRestoring(restoring, await this.#checkRestoredWorkload(restoring));
    if (transaction !== undefined) {
      const step = nextStepOf(transaction, this.#store.state, this.#stateDir);
      if (step === 'COMMIT') this.#commit(transaction);
      else if (step === 'ROLL_BACK') await this.#rollBack(transaction);
    }
    this.#adoptOlderOverrides();
    if (this.#journal.renamed) await this.#retireFormerNode();
    await this.#deactivation.stopListed();
    if (this.#next !== undefined) await this.#activate(this.#next);
    await undoWhileCutOff({
      ...this.#options,
      ...this.#hookContext,
      recordRollbackFailure: (runId, failure) => this.#recordRollbackFailure(runId, failure),
    });
    rmSync(this.#progress.path, { force: true });
    this.#clearServiceProgress();
    rmSync(backupDirectory(this.#stateDir), { recursive: true, force: true });
    pruneOriginals(this.#journal, this.#stateDir);
  }

  get #hookContext(): DeactivationOptions {
    return {
      journal: () => this.#journal,
      record: (changes) => this.#save(this.#journal.transaction, changes),
      services: this.#options.services,
      runner: this.#runner,
      signal: this.#options.signal,
    };
  }

  get #next(): CommittedConfiguration | PendingUpdate | undefined {
    return awaitingActivation(this.#store.state);
  }

  /** Includes the paths of a service that is being dropped, so that its files can be removed. */
  get #directories(): Directories {
    return withServicePaths(this.#options.directories, this.#journal.managed, this.#journal.new_managed);
  }

  /** A renewal must neither depend on an upgrade nor disturb its download. */
  get #managedSteps(): Management | undefined {
    return this.#journal.run_kind === 'renewal' ? undefined : this.#options.management;
  }

  get #services(): Service[] {
    return this.#options.services.all(this.#journal);
  }

  readonly #variablesOf = (runId: string): NodeJS.ProcessEnv => ({
    SLIPWAY_RUN_ID: runId,
    SLIPWAY_RUN_KIND: this.#journal.run_kind ?? 'provision',
  });

  /** Only the manifest shows which attributes an older agent has set, and reprovisioning replaces the manifest. */
  #adoptOlderOverrides(): void {
    const { configuration } = this.#store.state;
    if (this.#journal.overrides !== undefined) return;
    if (configuration === undefined || configuration.status === 'COMMITTED') return;
    this.#journal = { ...this.#journal, overrides: unknownOverrides(configuration) };
    // The agent must also start on a full disk.
    if (configuration.status === 'WITHDRAWN') ignoreErrors(() => this.#save(this.#journal.transaction));
  }

  /** A service keeps a key in memory after its file is removed, so a hook must stop or restart it. */
  async #retireFormerNode(): Promise<void> {
    const { hooks, log } = this.#options;
    const paths = removeDeliveredCredentials(this.#journal, this.#directories);
    removeHookLogs(this.#stateDir);
    const wasServing = this.#journal.has_activated;
    const affected = this.#services.filter((service) => paths.some((path) => service.owns(path)));
    // A restored file belongs to the machine again.
    const restored = paths.filter((path) => lstatIfExists(path) !== undefined);
    const { originals, overrides, replaced, secret_paths: secretPaths } = this.#journal;
    // The journal is written first, so that each hook runs at most once, even if it reboots the machine.
    this.#journal = {
      ...this.#journal,
      originals: originals?.filter(({ path }) => !restored.includes(path)),
      replaced: replaced?.filter((path) => !restored.includes(path)),
      secret_paths: secretPaths?.filter((path) => !restored.includes(path)),
      overrides: overrides && remainingOverrides(overrides, restored),
      renamed: undefined,
      has_activated: false,
      services_to_deactivate: namesOf([...this.#named(this.#journal.services_to_deactivate), ...affected]),
    };
    this.#save(undefined);
    if (!wasServing && paths.length === 0) return;
    log.warn({ event: 'credentials_removed', paths }, "removed the credentials of this disk's former node");
    if (paths.length > 0 || hooks.has('deactivate')) await this.#runner.deactivate(hooks);
  }

  async #activate(configuration: CommittedConfiguration | PendingUpdate): Promise<void> {
    const { services, management, clock, log } = this.#options;
    const { runId } = configuration;
    const update = 'kind' in configuration ? configuration : undefined;
    const kind = update?.kind;
    this.#journal = {
      ...this.#journal,
      run_kind: kind,
      reconnect_timeout_ms: update?.reconnectTimeoutMs,
      stopped_services: this.#journal.transaction === undefined ? undefined : this.#journal.stopped_services,
      secret_paths: this.#secretPaths(this.#journal.secret_paths),
      new_secret_paths: configuration.secretPaths && [...configuration.secretPaths],
      new_managed: kind === 'renewal' ? this.#journal.managed : management && configuration.managed,
    };
    const isInstalled = this.#journal.transaction?.phase === 'ACTIVATED';
    log.info(
      { event: isInstalled ? 'activation_resumed' : 'activation_started', run_id: runId },
      isInstalled ? 'resuming activation' : 'activating the configuration',
    );
    const node = { hooks: this.#options.hooks, progress: this.#progress };
    const { new_managed: managed, transaction: resumed } = this.#journal;
    const changed = () =>
      services.next(this.#journal).filter(({ name }) => this.#journal.transaction?.services?.includes(name));
    const failure =
      failureOf(resumed ? undefined : await this.#managedSteps?.prepare(managed), 'AGENT_UPGRADE_FAILED') ??
      failureOf(isInstalled ? undefined : this.#install(configuration)) ??
      failureOf(await this.#runner.activate(node, changed(), runId)) ??
      failureOf(await this.#deactivation.stopDropped()) ??
      failureOf(await awaitReconnect(update?.reconnectTimeoutMs, managed, this.#options), 'CUT_OFF') ??
      failureOf(await this.#managedSteps?.verify(managed));
    const { transaction } = this.#journal;
    if (transaction === undefined) {
      await this.#recordFailure(configuration, failure ?? { message: '' });
    } else if (failure === undefined) {
      await this.#store.save((state) =>
        kind ? promoteUpdate(state, clock.now()) : completeStart(state, false, clock.now()),
      );
      this.#commit(transaction);
      log.info({ event: 'activation_succeeded', run_id: runId }, 'activation succeeded');
    } else {
      const failed = { ...transaction, failure: failure.message, failure_cause: failure.cause };
      this.#progress.remove();
      try {
        this.#save(failed);
      } catch {
        // The rollback must also run on a full disk. The journal only preserves the message across a crash.
      }
      await this.#rollBack(failed);
    }
  }

  /** @returns a description of the failure, or undefined if the files are in place */
  #install(configuration: CommittedConfiguration): string | undefined {
    try {
      const policy = new WritePolicy(this.#directories);
      const isRenewal = this.#journal.run_kind === 'renewal';
      const { configuration: current } = this.#store.state;
      if (current?.status === 'INSTALLED' && this.#journal.transaction === undefined)
        this.#journal = withInstalled(this.#journal, current.files);
      const declared = (isRenewal ? current : configuration)?.directories;
      const targets = new Targets(policy, this.#journal, declared ?? [], configuration.resetAttributes);
      const restorable = isRenewal ? [] : restorableOriginals(this.#journal, this.#stateDir, targets);
      this.#clearServiceProgress();
      this.#progress.begin();
      let transaction =
        this.#journal.transaction ??
        this.#save(planTransaction(configuration, targets, isRenewal, restorable, this.#journal));
      if (transaction.phase === 'PREPARING') {
        prepareFiles(transaction, configuration, {
          stateDir: this.#stateDir,
          targets,
          warnAbout: this.#warnAbout,
        });
        const changed = this.#options.services.changed(this.#journal, transaction);
        const originals =
          configuration.keepOriginals &&
          saveOriginals(transaction, this.#journal, {
            stateDir: this.#stateDir,
            targets,
            warn: this.#warnOfNoOriginal,
          });
        transaction = this.#save({
          ...transaction,
          phase: 'INSTALLING',
          originals,
          services: namesOf(changed),
        });
      }
      installFiles(transaction);
      this.#save({ ...transaction, phase: 'ACTIVATED' });
      return undefined;
    } catch (error) {
      return clip(`cannot install the files: ${messageOf(error)}`, maxSummaryBytes);
    }
  }

  /** Merges the lists with the manifest's secret paths, in case the journal was deleted. */
  #secretPaths(...lists: readonly (readonly string[] | undefined)[]): string[] | undefined {
    const { status, secretPaths } = this.#store.state.configuration ?? {};
    const paths = [...lists, status === 'COMMITTED' ? [] : secretPaths].flatMap((list) => list ?? []);
    return paths.length === 0 ? undefined : [...new Set(paths)];
  }

  #named(names: readonly string[] | undefined): Service[] {
    return this.#options.services.named(this.#journal, names);
  }

  #clearServiceProgress(): void {
    for (const { progress } of this.#services) rmSync(progress.path, { force: true });
  }

  readonly #warnAbout: WarnAbout = (path) => (problem) =>
    this.#options.log.warn(
      { event: 'file_metadata_lost', path, why: problem },
      'a file could not keep all its permissions and attributes',
    );

  readonly #warnOfNoOriginal = (path: string, why: string): void =>
    this.#options.log.warn(
      { event: 'original_not_kept', path, why },
      'cannot keep the original of a replaced file; the file stays in place if a configuration drops it',
    );

  #commit(transaction: Transaction): void {
    const { directories } = transaction;
    const isRenewal = this.#journal.run_kind === 'renewal';
    // A restored file belongs to the machine again.
    const restored = transaction.changes.flatMap(({ original }) => original?.path ?? []);
    const changes = transaction.changes.filter(({ original }) => original === undefined);
    const originals = [...(this.#journal.originals ?? []), ...(transaction.originals ?? [])].filter(
      ({ path }) => isRenewal || changes.some((each) => each.path === path),
    );
    discardDisplaced(transaction, this.#journal);
    const before = new Set(this.#journal.created);
    const created = changes
      .filter(({ path, action }) => action === 'CREATE' || (action === 'REPLACE' && before.has(path)))
      .filter(({ path }) => !originals.some((each) => each.path === path))
      .map(({ path }) => path);
    const ownDirectories = new Set([...(this.#journal.created_directories ?? []), ...directories]);
    // A dropped file that was left in place still holds its secret.
    const untouched = this.#journal.secret_paths?.filter(
      (path) => !transaction.changes.some((each) => each.path === path) && lstatIfExists(path),
    );
    const defined = this.#options.services.next(this.#journal).map(({ name }) => name);
    this.#managedSteps?.commit(this.#journal.new_managed);
    const journal = {
      ...this.#journal,
      managed: this.#journal.new_managed,
      unstopped_services: this.#journal.unstopped_services?.filter(({ name }) => !defined.includes(name)),
      secret_paths: this.#secretPaths(untouched),
      originals,
      overrides: transaction.overrides && remainingOverrides(transaction.overrides, restored),
      replaced: this.#journal.replaced?.filter((path) => !restored.includes(path)),
      created: isRenewal ? [...new Set([...before, ...created])] : created,
      created_directories: [...ownDirectories].filter((path) => lstatIfExists(path)?.isDirectory()),
      machine_id: readMachineId(),
      has_activated: true,
    };
    // A created file that the agent may no longer remove keeps Slipway's content.
    this.#journal = withInstalled(journal, [...changes, ...[...before].map((path) => ({ path }))]);
    this.#save(undefined);
  }

  async #rollBack(transaction: Transaction): Promise<void> {
    const { log } = this.#options;
    const {
      run_id: runId,
      phase,
      failure = 'activation failed, and the cause could not be recorded',
    } = transaction;
    const unrestored = restoreFiles(transaction, this.#stateDir, this.#warnAbout);
    pruneOriginals(this.#journal, this.#stateDir);
    // These keep Slipway's content, which a later activation must not take for an original.
    const stuck = transaction.changes.filter(({ path }) => unrestored.some((each) => each.path === path));
    if (stuck.length > 0) {
      const { secret_paths: before, new_secret_paths: added } = this.#journal;
      this.#journal = {
        ...withInstalled(this.#journal, stuck),
        secret_paths: this.#secretPaths(before, added),
      };
    }
    this.#journal = {
      ...this.#journal,
      overrides: overridesAfterRollback(this.#journal, transaction, stuck),
    };
    const problems = unrestored.map(({ description }) => description);
    const configuration = this.#next;
    if (configuration?.runId === runId) {
      // On a full disk, this frees the space that recording the failure needs.
      rmSync(stagingDirectory(this.#stateDir, configuration.staging), { recursive: true, force: true });
      const note =
        problems.length === 0
          ? ''
          : `${rollbackIncompletePrefix}${clip(problems.join('; '), maxSummaryBytes)}\n`;
      const described = { message: note + failure, cause: transaction.failure_cause };
      await this.#recordFailure(configuration, described, problems.length > 0);
    }
    if (phase === 'ACTIVATED') {
      const started = this.#named(transaction.services).filter(({ progress }) => progress.exists);
      const suspects = started.filter((service) => this.#mayNeedUndo(service));
      const due = this.#options.services.toRestore(this.#journal, started, transaction);
      this.#journal = {
        ...this.#journal,
        restoring: runId,
        services_to_restore: namesOf(due),
        unstopped_services: this.#journal.unstopped_services?.filter((each) => each.run_id !== runId),
        undo_steps: suspects.length === 0 ? undefined : planUndo(suspects, transaction, this.#journal),
      };
    }
    this.#save(undefined);
    // A backup can be a hard link to the restored file, so the hook must not find it still there.
    const backups = keepNeededBackups(this.#stateDir, runId, unrestored);
    if (problems.length > 0) {
      const paths = transaction.changes.map(({ path }) => path);
      log.error(
        { event: 'restore_failed', run_id: runId, problems, backups, paths },
        'some files could not be restored',
      );
    }
    // The transaction is already cleared, so the hook runs at most once, even if it reboots the machine.
    if (phase === 'ACTIVATED') await this.#finishRestoring(runId, await this.#restoreWorkload(runId));
  }

  /**
   * Runs the rollback hook of a service, or of the node. Without one, a configuration that worked before is activated again.
   *
   * @returns a description of the failure, or undefined
   */
  async #restoreWorkload(runId: string, service?: Service): Promise<string | undefined> {
    const { hooks } = service ?? this.#options;
    // A dropped service's rollback hook may be the one that stopped it.
    if (service !== undefined && this.#journal.stopped_services?.includes(service.name))
      return await this.#runner.restore(hooks, 'activate', runId);
    const hook = hooks.has('rollback') || !this.#hasWorkedBefore(service) ? 'rollback' : 'activate';
    return await this.#runner.restore(hooks, hook, runId);
  }

  /** A service counts if an earlier configuration had a file for it. */
  #hasWorkedBefore(service: Service | undefined): boolean {
    const { has_activated: hasActivated, created, replaced = [] } = this.#journal;
    return (
      hasActivated && (service === undefined || [...created, ...replaced].some((path) => service.owns(path)))
    );
  }

  /** Returns true for a new service that has a hook left to try after the rollback. */
  #mayNeedUndo(service: Service): boolean {
    if (this.#journal.reconnect_timeout_ms === undefined) return false;
    if (service.hooks.has('rollback') && !service.hooks.has('deactivate')) return false;
    return (
      !this.#options.services.isInstalled(this.#journal, service.name) || !this.#hasWorkedBefore(service)
    );
  }

  /** The result of an interrupted rollback hook is unknown, so the check decides, if it has passed before. */
  async #checkRestoredWorkload(runId: string): Promise<string | undefined> {
    const { restoring_service: name } = this.#journal;
    const service = this.#services.find((each) => each.name === name);
    if (!this.#hasWorkedBefore(service)) return undefined;
    const { hooks } = service ?? this.#options;
    const result = await hooks.check(this.#variablesOf(runId), this.#options.signal);
    return result.failure && describeFailure(hooks, 'check', result);
  }

  /** Records the result of one rollback hook, and continues with the next service even if it has failed. */
  async #finishRestoring(runId: string, failure: string | undefined): Promise<void> {
    if (failure !== undefined) await this.#recordRollbackFailure(runId, failure);
    const [next, ...later] = this.#named(this.#journal.services_to_restore);
    this.#journal = {
      ...this.#journal,
      restoring: next && runId,
      restoring_service: next?.name,
      services_to_restore: namesOf(later),
    };
    this.#save(undefined);
    if (next !== undefined) await this.#finishRestoring(runId, await this.#restoreWorkload(runId, next));
  }

  async #recordRollbackFailure(runId: string, failure: string): Promise<void> {
    this.#options.log.error(
      { event: 'rollback_hook_failed', run_id: runId },
      `after the rollback, ${failure}`,
    );
    await this.#store.save((state) => {
      const recorded = state.activationFailure;
      if (recorded?.runId !== runId) return state;
      const message = [rollbackFailedPrefix + failure, `before that: ${recorded.message}`]
        .map((each) => keepEnds(each, maxMessageBytes / 2 - 2))
        .join('\n');
      return { ...state, activationFailure: { ...recorded, message, rollbackFailed: true } };
    });
  }

  async #recordFailure(
    { runId }: CommittedConfiguration,
    failure: Failure,
    isIncomplete = false,
  ): Promise<void> {
    const { clock, log } = this.#options;
    const message = clip(failure.message, maxMessageBytes);
    const recorded = { ...failure, runId, message, ...(isIncomplete && { rollbackFailed: true }) };
    await this.#store.save((state) => failActivation(state, recorded, clock.now()));
    log.error(
      { event: 'activation_failed', run_id: runId, why: message },
      isIncomplete ? 'activation failed, and so did its rollback' : 'activation failed and was rolled back',
    );
  }

  #save<T extends Transaction | undefined>(transaction: T, changes: Partial<Journal> = {}): T {
    const journal = { ...this.#journal, ...changes, transaction };
    writeJournal(this.#stateDir, journal);
    this.#journal = journal;
    return transaction;
  }
}
