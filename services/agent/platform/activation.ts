// Activates a committed configuration: installs its files, runs the hooks, and rolls back if either fails.
// The journal records each step, so the next start continues wherever a crash or a reboot interrupted it.

import { rmSync } from 'node:fs';
import { stagingDirectory } from '../../../shared/agent/state/layout.js';
import {
  type CommittedConfiguration,
  type NodeState,
  withStage,
} from '../../../shared/agent/state/node-state.js';
import type { NodeStore } from '../../../shared/agent/state/node-store.js';
import { completeStart } from '../../../shared/agent/state/start.js';
import { type Clock, sleep } from '../../../shared/async/clock.js';
import { messageOf } from '../../../shared/errors.js';
import { rollbackFailedPrefix, rollbackIncompletePrefix } from '../../../shared/model/activation-failure.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { clip } from '../../../shared/text.js';
import { removeDeliveredCredentials, withInstalled } from './delivered-credentials.js';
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
import { lastBytes } from './hook-output.js';
import type { HookResult, Hooks } from './hooks.js';
import { type Journal, readJournal, type Transaction, writeJournal } from './journal.js';
import { readMachineId } from './machine-id.js';
import { lstatIfExists } from './paths.js';
import { killGroup } from './process-group.js';
import { ProgressFile, recordProgress } from './progress-file.js';
import { Targets } from './targets.js';
import { type Directories, WritePolicy } from './write-policy.js';

export interface ActivationOptions {
  readonly directories: Directories;
  readonly hooks: Hooks;
  /** Resolves to true if the machine has begun to shut down or reboot. */
  readonly isShuttingDown: () => Promise<boolean>;
  /** How long to wait for a shutdown to stop the agent. */
  readonly shutdownWaitMs: number;
  /** Aborted when the agent is stopping. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The limit of ActivationFailure.message in registry.proto. */
const maxMessageBytes = 2_048;
const maxSummaryBytes = 512;

/** A reboot may kill the hook just before it signals the agent. That must not count as a failure. */
const rebootSignalWaitMs = 500;

/** How long an agent that was restarted waits for the activate hook of its predecessor, before the check decides. */
const orphanWaitMs = 10_000;
const orphanPollMs = 100;

export class Activation {
  readonly #options: ActivationOptions;
  readonly #store: NodeStore;
  readonly #stateDir: string;
  readonly #progress: ProgressFile;
  #journal: Journal;

  /** @throws StartError if the journal is damaged */
  constructor(store: NodeStore, options: ActivationOptions) {
    this.#options = options;
    this.#store = store;
    this.#stateDir = options.directories.state_dir;
    this.#progress = new ProgressFile(this.#stateDir);
    this.#journal = readJournal(this.#stateDir);
  }

  /**
   * Finishes an interrupted activation, or activates the committed configuration. Afterwards the store's
   * configuration is no longer COMMITTED.
   *
   * @throws the signal's reason if the agent is stopping; file system errors from the state directory
   */
  async run(): Promise<void> {
    const { configuration } = this.#store.state;
    const { transaction, restoring } = this.#journal;
    if (restoring !== undefined)
      await this.#finishRestoring(restoring, await this.#checkRestoredWorkload(restoring));
    if (transaction !== undefined) {
      const status = configuration?.runId === transaction.run_id ? configuration.status : undefined;
      if (status === 'INSTALLED') this.#commit(transaction);
      else if (status !== 'COMMITTED' || !this.#progress.exists) await this.#rollBack(transaction);
    }
    if (this.#journal.renamed) await this.#retireFormerNode();
    const next = this.#store.state.configuration;
    if (next?.status === 'COMMITTED') await this.#activate(next);
    rmSync(this.#progress.path, { force: true });
    rmSync(backupDirectory(this.#stateDir), { recursive: true, force: true });
  }

  /** A service keeps a key in memory after its file is removed, so a hook must stop or restart it. */
  async #retireFormerNode(): Promise<void> {
    const { directories, hooks, signal, log } = this.#options;
    const paths = removeDeliveredCredentials(this.#journal, directories.config_dir);
    const wasServing = this.#journal.has_activated;
    // The journal is written first, so that the hook runs at most once, even if it reboots the machine.
    this.#journal = { ...this.#journal, renamed: undefined, has_activated: false };
    this.#save(undefined);
    if (!wasServing && paths.length === 0) return;
    log.warn({ event: 'credentials_removed', paths }, "removed the credentials of this disk's former node");
    const hook = (['deactivate', 'rollback'] as const).find((name) => hooks.has(name)) ?? 'activate';
    if (hook !== 'deactivate' && paths.length === 0) return;
    const result = await hooks.run(hook, {}, signal);
    if (result.failure === undefined) return;
    log.error(
      { event: 'deactivation_failed', why: describeFailure(hook, result) },
      "a service may still be using the former node's key; stop it, and set hooks.deactivate",
    );
  }

  async #activate(configuration: CommittedConfiguration): Promise<void> {
    const { clock, log } = this.#options;
    const { runId } = configuration;
    const isInstalled = this.#journal.transaction?.phase === 'ACTIVATED';
    log.info(
      { event: isInstalled ? 'activation_resumed' : 'activation_started', run_id: runId },
      isInstalled ? 'resuming activation' : 'activating the configuration',
    );
    const failure = (isInstalled ? undefined : this.#install(configuration)) ?? (await this.#runHooks(runId));
    const { transaction } = this.#journal;
    if (transaction === undefined) {
      await this.#recordFailure(configuration, failure ?? '');
    } else if (failure === undefined) {
      await this.#store.save((state) => completeStart(state, false, clock.now()));
      this.#commit(transaction);
      log.info({ event: 'activation_succeeded', run_id: runId }, 'activation succeeded');
    } else {
      this.#progress.remove();
      try {
        this.#save({ ...transaction, failure });
      } catch {
        // The rollback must also run on a full disk. The journal only preserves the message across a crash.
      }
      await this.#rollBack({ ...transaction, failure });
    }
  }

  /** @returns a description of the failure, or undefined if the files are in place */
  #install(configuration: CommittedConfiguration): string | undefined {
    try {
      const policy = new WritePolicy(this.#options.directories);
      const targets = new Targets(policy, this.#journal, configuration.directories ?? []);
      this.#progress.begin();
      let transaction = this.#journal.transaction ?? this.#save(planTransaction(configuration, targets));
      if (transaction.phase === 'PREPARING') {
        prepareFiles(transaction, configuration, {
          stateDir: this.#stateDir,
          targets,
          warnAbout: this.#warnAbout,
        });
        transaction = this.#save({ ...transaction, phase: 'INSTALLING' });
      }
      installFiles(transaction);
      this.#save({ ...transaction, phase: 'ACTIVATED' });
      return undefined;
    } catch (error) {
      return clip(`cannot install the files: ${messageOf(error)}`, maxSummaryBytes);
    }
  }

  /** @returns a description of the failure, or undefined if the workload is healthy */
  async #runHooks(runId: string): Promise<string | undefined> {
    const { hooks, signal } = this.#options;
    const activated = await this.#runActivateOnce(runId);
    if (activated.failure !== undefined) return describeFailure('activate', activated);
    const checked = await hooks.check({ SLIPWAY_RUN_ID: runId }, signal);
    if (checked.failure === undefined) return undefined;
    await this.#waitIfShuttingDown();
    const progress = this.#progress.read(runId);
    if (progress.state === 'RUNNING') killGroup(progress.pid, 'SIGKILL');
    // Many reload commands print an error and still exit with 0, so their output often holds the cause.
    return describeFailure('check', checked, activated.output);
  }

  /** Never repeats the hook: if it reboots the machine, that would be a reboot loop. */
  async #runActivateOnce(runId: string): Promise<HookResult> {
    const { hooks, signal, clock } = this.#options;
    if (!hooks.has('activate')) return { failure: undefined, timedOut: false, output: '' };
    if (this.#progress.read(runId).state === 'NOT_STARTED') {
      const variables = { SLIPWAY_RUN_ID: runId, SLIPWAY_PROGRESS_FILE: this.#progress.path };
      const result = await hooks.run('activate', variables, signal, recordProgress);
      if (result.failure !== undefined) await sleep(clock, rebootSignalWaitMs, signal);
      await this.#waitIfShuttingDown();
      return result;
    }
    const deadline = clock.monotonic() + orphanWaitMs;
    while (this.#progress.read(runId).state === 'RUNNING' && clock.monotonic() < deadline) {
      await sleep(clock, orphanPollMs, signal);
    }
    const progress = this.#progress.read(runId);
    const failure = progress.state === 'FAILED' ? `exited with code ${progress.exitCode}` : undefined;
    return { failure, timedOut: false, output: hooks.lastOutput('activate') };
  }

  /** `systemctl reboot` returns before the reboot. The check belongs after it. */
  async #waitIfShuttingDown(): Promise<void> {
    const { isShuttingDown, shutdownWaitMs, signal, clock, log } = this.#options;
    if (await isShuttingDown()) {
      log.info(
        { event: 'activation_interrupted' },
        'the machine is shutting down; activation continues after the next boot',
      );
      await sleep(clock, shutdownWaitMs, signal);
    }
    signal.throwIfAborted();
  }

  readonly #warnAbout: WarnAbout = (path) => (problem) =>
    this.#options.log.warn(
      { event: 'file_metadata_lost', path, why: problem },
      'a file could not keep all its permissions and attributes',
    );

  #commit(transaction: Transaction): void {
    const { changes, directories } = transaction;
    discardDisplaced(transaction, this.#journal);
    const before = new Set(this.#journal.created);
    const created = changes
      .filter(({ path, action }) => action === 'CREATE' || (action === 'REPLACE' && before.has(path)))
      .map(({ path }) => path);
    const ownDirectories = new Set([...(this.#journal.created_directories ?? []), ...directories]);
    const journal = {
      ...this.#journal,
      created,
      created_directories: [...ownDirectories].filter((path) => lstatIfExists(path)?.isDirectory()),
      machine_id: readMachineId(),
      has_activated: true,
    };
    this.#journal = withInstalled(journal, changes);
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
    const problems = unrestored.map(({ description }) => description);
    const { configuration } = this.#store.state;
    if (configuration?.runId === runId && configuration.status === 'COMMITTED') {
      // On a full disk, this frees the space that recording the failure needs.
      rmSync(stagingDirectory(this.#stateDir, configuration.staging), { recursive: true, force: true });
      const note =
        problems.length === 0
          ? ''
          : `${rollbackIncompletePrefix}${clip(problems.join('; '), maxSummaryBytes)}\n`;
      await this.#recordFailure(configuration, note + failure, problems.length > 0);
    }
    if (phase === 'ACTIVATED') this.#journal = { ...this.#journal, restoring: runId };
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
   * Runs hooks.rollback. Without one, a configuration that worked before is activated again.
   *
   * @returns a description of the failure, or undefined
   */
  async #restoreWorkload(runId: string): Promise<string | undefined> {
    const { hooks, signal, clock } = this.#options;
    const hook = hooks.has('rollback') || !this.#journal.has_activated ? 'rollback' : 'activate';
    const result = await hooks.run(hook, { SLIPWAY_RUN_ID: runId }, signal);
    if (result.failure === undefined) return undefined;
    await sleep(clock, rebootSignalWaitMs, signal);
    await this.#waitIfShuttingDown();
    return describeFailure(hook, result);
  }

  /** The result of an interrupted rollback hook is unknown, so hooks.check decides, if it has passed before. */
  async #checkRestoredWorkload(runId: string): Promise<string | undefined> {
    const { hooks, signal } = this.#options;
    if (!this.#journal.has_activated) return undefined;
    const result = await hooks.check({ SLIPWAY_RUN_ID: runId }, signal);
    return result.failure && describeFailure('check', result);
  }

  async #finishRestoring(runId: string, failure: string | undefined): Promise<void> {
    if (failure !== undefined) await this.#recordRollbackFailure(runId, failure);
    this.#journal = { ...this.#journal, restoring: undefined };
    this.#save(undefined);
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
        .map(halve)
        .join('\n');
      return { ...state, activationFailure: { ...recorded, message, rollbackFailed: true } };
    });
  }

  async #recordFailure(
    { runId }: CommittedConfiguration,
    failure: string,
    isIncomplete = false,
  ): Promise<void> {
    const { clock, log } = this.#options;
    const message = clip(failure, maxMessageBytes);
    await this.#store.save(
      (state): NodeState => ({
        ...withStage(state, runId, 'FAILED', clock.now()),
        configuration: undefined,
        activationFailure: { runId, message, ...(isIncomplete && { rollbackFailed: true }) },
      }),
    );
    log.error(
      { event: 'activation_failed', run_id: runId, why: message },
      isIncomplete ? 'activation failed, and so did its rollback' : 'activation failed and was rolled back',
    );
  }

  #save<T extends Transaction | undefined>(transaction: T): T {
    const journal = { ...this.#journal, transaction };
    writeJournal(this.#stateDir, journal);
    this.#journal = journal;
    return transaction;
  }
}

/** Shortens a failure to half of a message, keeping its first line and the end of the output. */
function halve(failure: string): string {
  const [firstLine = '', ...output] = failure.split('\n');
  const summary = clip(firstLine, maxSummaryBytes);
  const room = maxMessageBytes / 2 - Buffer.byteLength(summary) - 2;
  return `${summary}\n${lastBytes(output.join('\n'), room)}`.trim();
}

function describeFailure(hook: string, { failure, output }: HookResult, activateOutput = ''): string {
  const summary = clip(`hooks.${hook} ${failure}`, maxSummaryBytes);
  if (activateOutput === '') return `${summary}\n${output}`.trim();
  const share = Math.floor((maxMessageBytes - maxSummaryBytes) / 2);
  const lines = [
    summary,
    lastBytes(output, share),
    'hooks.activate printed:',
    lastBytes(activateOutput, share),
  ];
  return lines.filter((line) => line !== '').join('\n');
}
