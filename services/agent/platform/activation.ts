// Activates a committed configuration or an update: installs its files, runs the hooks, and rolls back if either fails.
// The journal records each step, so the next start continues wherever a crash or a reboot interrupted it.
//
// The phases are PREPARING, which changes no target, INSTALLING, which renames the new files into place, and ACTIVATED,
// which runs the hooks. For example, after a power cut during INSTALLING, the next start repeats the renames and then
// runs the hooks.

import { rmSync } from 'node:fs';
import { stagingDirectory } from '../../../shared/agent/state/layout.ts';
import {
  type CommittedConfiguration,
  failActivation,
  type PendingUpdate,
} from '../../../shared/agent/state/node-state.ts';
import type { NodeStore } from '../../../shared/agent/state/node-store.ts';
import { completeStart } from '../../../shared/agent/state/start.ts';
import { promoteUpdate } from '../../../shared/agent/state/update.ts';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import {
  maxActivationMessageBytes,
  rollbackFailedPrefix,
  rollbackIncompletePrefix,
} from '../../../shared/model/activation-failure.ts';
import { clip, keepEnds } from '../../../shared/text.ts';
import { withInstalled } from './delivered-credentials.ts';
import { type Failure, failureOf, maxSummaryBytes } from './failure-text.ts';
import {
  backupDirectory,
  discardDisplaced,
  installFiles,
  keepNeededBackups,
  planTransaction,
  prepareFiles,
  restoreFiles,
  type WarnAbout,
} from './file-transaction.ts';
import { retireFormerNode } from './former-node.ts';
import { HookRunner } from './hook-runner.ts';
import { awaitingActivation, nextStepOf } from './interrupted.ts';
import { type Journal, type JournalAccess, readJournal, type Transaction, writeJournal } from './journal.ts';
import { readMachineId } from './machine-id.ts';
import { type Management, withServicePaths } from './management.ts';
import { noOlderProgress } from './older-run.ts';
import { pruneOriginals, restorableOriginals, saveOriginals } from './originals.ts';
import { overridesAfterRollback, remainingOverrides, unknownOverrides } from './overrides.ts';
import { lstatIfExists } from './paths.ts';
import { ProgressFile, removeProgressFiles } from './progress-file.ts';
import { awaitReconnect } from './reconnect.ts';
import { ServiceRun, type ServiceRunOptions } from './service-run.ts';
import { Targets } from './targets.ts';
import { type Directories, WritePolicy } from './write-policy.ts';

export interface ActivationOptions extends ServiceRunOptions {
  readonly directories: Directories;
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
  readonly #serviceRun: ServiceRun;
  #journal: Journal;

  /** @throws StartError if the journal is damaged */
  constructor(store: NodeStore, options: ActivationOptions) {
    this.#options = options;
    this.#store = store;
    this.#stateDir = options.directories.state_dir;
    this.#progress = new ProgressFile(this.#stateDir);
    const journal = readJournal(this.#stateDir);
    this.#journal = options.management ? journal : { ...journal, ...unmanaged };
    this.#runner = new HookRunner(options, this.#access);
    this.#serviceRun = new ServiceRun(options, this.#access, this.#runner);
  }

  /**
   * Finishes an interrupted activation, or activates the committed configuration. Afterwards the store's
   * configuration is no longer COMMITTED.
   *
   * @throws the signal's reason if the agent is stopping; file system errors from the state directory
   */
  async run(): Promise<void> {
    const run =
      this.#journal.hook_run ?? this.#serviceRun.olderRun(this.#store.state.activationFailure?.runId);
    this.#journal = { ...this.#journal, ...noOlderProgress, hook_run: run };
    await this.#finishRollback();
    const { transaction } = this.#journal;
    if (transaction !== undefined) {
      const step = nextStepOf(transaction, this.#store.state, this.#stateDir);
      if (step === 'COMMIT') this.#commit(transaction);
      else if (step === 'ROLL_BACK') await this.#rollBack(transaction);
    }
    this.#adoptManifest();
    await retireFormerNode(this.#access, {
      ...this.#options,
      directories: this.#directories,
      runner: this.#runner,
    });
    if (this.#next !== undefined) await this.#activate(this.#next);
    removeProgressFiles(this.#stateDir);
    rmSync(backupDirectory(this.#stateDir), { recursive: true, force: true });
    pruneOriginals(this.#journal, this.#stateDir);
  }

  readonly #access: JournalAccess = {
    read: () => this.#journal,
    record: (changes) => this.#save(this.#journal.transaction, changes),
  };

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

  /** Completes a journal without `overrides` from the manifest, and saves it, because reprovisioning replaces the manifest. */
  #adoptManifest(): void {
    const { configuration } = this.#store.state;
    if (this.#journal.overrides !== undefined) return;
    if (configuration === undefined || configuration.status === 'COMMITTED') return;
    this.#journal = { ...this.#journal, overrides: unknownOverrides(configuration) };
    // The files of a withdrawn configuration may never have been installed.
    if (configuration.status === 'INSTALLED')
      this.#journal = withInstalled(
        { ...this.#journal, originals: this.#journal.originals ?? [] },
        configuration.files,
      );
    // The agent must also start on a full disk.
    ignoreErrors(() => this.#save(this.#journal.transaction));
  }

  async #activate(configuration: CommittedConfiguration | PendingUpdate): Promise<void> {
    const { management, clock, log } = this.#options;
    const { runId } = configuration;
    const update = 'kind' in configuration ? configuration : undefined;
    const kind = update?.kind;
    management?.preventUnsafeFallback();
    this.#journal = {
      ...this.#journal,
      run_kind: kind,
      reconnect_timeout_ms: update?.reconnectTimeoutMs,
      secret_paths: this.#withManifest('secretPaths', this.#journal.secret_paths),
      new_secret_paths: configuration.secretPaths && [...configuration.secretPaths],
      private_paths: this.#withManifest(
        'privatePaths',
        this.#journal.private_paths,
        configuration.privatePaths,
      ),
      new_managed: kind === 'renewal' ? this.#journal.managed : management && configuration.managed,
    };
    const isInstalled = this.#journal.transaction?.phase === 'ACTIVATED';
    log.info(
      { event: isInstalled ? 'activation_resumed' : 'activation_started', run_id: runId },
      isInstalled ? 'resuming activation' : 'activating the configuration',
    );
    const { new_managed: managed, transaction: resumed } = this.#journal;
    const failure =
      failureOf(resumed ? undefined : await this.#managedSteps?.prepare(managed), 'AGENT_UPGRADE_FAILED') ??
      failureOf(isInstalled ? undefined : this.#install(configuration)) ??
      failureOf(await this.#serviceRun.activate()) ??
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
      this.#serviceRun.killHooks();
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
      const declared = (isRenewal ? current : configuration)?.directories;
      const targets = new Targets(policy, this.#journal, declared ?? [], configuration.resetAttributes);
      const restorable = isRenewal ? [] : restorableOriginals(this.#journal, this.#stateDir, targets);
      this.#progress.begin();
      let transaction =
        this.#journal.transaction ??
        this.#save(planTransaction(configuration, targets, isRenewal, restorable, this.#journal));
      if (transaction.phase === 'PREPARING') {
        const originals =
          configuration.keepOriginals &&
          saveOriginals(transaction, configuration.files, this.#journal, this.#stateDir, targets);
        prepareFiles(transaction, configuration, {
          stateDir: this.#stateDir,
          targets,
          warnAbout: this.#warnAbout,
        });
        const run = this.#serviceRun.describe(transaction);
        transaction = this.#save({ ...transaction, phase: 'INSTALLING', originals }, { hook_run: run });
      }
      installFiles(transaction);
      this.#save({ ...transaction, phase: 'ACTIVATED' });
      return undefined;
    } catch (error) {
      return clip(`cannot install the files: ${messageOf(error)}`, maxSummaryBytes);
    }
  }

  /** Merges the lists with that of the manifest, in case the journal was deleted. */
  #withManifest(
    key: 'secretPaths' | 'privatePaths',
    ...lists: readonly (readonly string[] | undefined)[]
  ): string[] | undefined {
    const { configuration } = this.#store.state;
    const installed = configuration?.status === 'COMMITTED' ? [] : configuration?.[key];
    const paths = [...lists, installed].flatMap((list) => list ?? []);
    return paths.length === 0 ? undefined : [...new Set(paths)];
  }

  readonly #warnAbout: WarnAbout = (path) => (problem) =>
    this.#options.log.warn(
      { event: 'file_metadata_lost', path, why: problem },
      'a file could not keep all its permissions and attributes',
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
    const isUntouched = (path: string) =>
      !transaction.changes.some((each) => each.path === path) && lstatIfExists(path) !== undefined;
    // An activation that was rolled back has listed files that are still the machine's own.
    const delivered = new Set([...before, ...(this.#journal.replaced ?? [])]);
    const leftPrivate = this.#journal.private_paths?.filter(
      (path) => delivered.has(path) && isUntouched(path),
    );
    this.#managedSteps?.commit(this.#journal.new_managed);
    const journal = {
      ...this.#journal,
      managed: this.#journal.new_managed,
      hook_run: undefined,
      secret_paths: this.#withManifest('secretPaths', this.#journal.secret_paths?.filter(isUntouched)),
      private_paths: this.#withManifest('privatePaths', leftPrivate),
      originals,
      overrides: transaction.overrides && remainingOverrides(transaction.overrides, restored),
      replaced: this.#journal.replaced?.filter((path) => !restored.includes(path)),
      created: isRenewal ? [...new Set([...before, ...created])] : created,
      created_directories: [...ownDirectories].filter((path) => lstatIfExists(path)?.isDirectory()),
      machine_id: readMachineId(),
      has_activated: true,
      services_to_start: undefined,
    };
    // A created file that the agent may no longer remove keeps Slipway's content.
    this.#journal = withInstalled(journal, [...changes, ...[...before].map((path) => ({ path }))]);
    this.#save(undefined);
  }

  async #rollBack(transaction: Transaction): Promise<void> {
    const { log } = this.#options;
    this.#serviceRun.killHooks();
    const { run_id: runId, failure = 'activation failed, and the cause could not be recorded' } = transaction;
    const unrestored = restoreFiles(transaction, this.#stateDir, this.#warnAbout);
    pruneOriginals(this.#journal, this.#stateDir);
    // These keep Slipway's content, which a later activation must not take for an original.
    const stuck = transaction.changes.filter(({ path }) => unrestored.some((each) => each.path === path));
    if (stuck.length > 0) {
      const { secret_paths: before, new_secret_paths: added } = this.#journal;
      this.#journal = {
        ...withInstalled(this.#journal, stuck),
        secret_paths: this.#withManifest('secretPaths', before, added),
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
    this.#save(undefined, await this.#serviceRun.startOfRollback(transaction));
    // A backup can be a hard link to the restored file, so the hook must not find it still there.
    const backups = keepNeededBackups(this.#stateDir, runId, unrestored);
    if (problems.length > 0) {
      const paths = transaction.changes.map(({ path }) => path);
      log.error(
        { event: 'restore_failed', run_id: runId, problems, backups, paths },
        'some files could not be restored',
      );
    }
    await this.#finishRollback();
  }

  async #finishRollback(): Promise<void> {
    await this.#serviceRun.rollBack((runId, failure) => this.#recordRollbackFailure(runId, failure));
  }

  async #recordRollbackFailure(runId: string, failure: string): Promise<void> {
    this.#options.log.error(
      { event: 'rollback_hook_failed', run_id: runId },
      `after the rollback, ${failure}`,
    );
    await this.#store.save((state) => {
      const recorded = state.activationFailure;
      // A crash can repeat the end of a rollback.
      if (recorded?.runId !== runId || recorded.message.startsWith(rollbackFailedPrefix)) return state;
      const message = [rollbackFailedPrefix + failure, `before that: ${recorded.message}`]
        .map((each) => keepEnds(each, maxActivationMessageBytes / 2 - 2))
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
    const message = clip(failure.message, maxActivationMessageBytes);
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
