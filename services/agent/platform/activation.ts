// Activates a committed configuration: installs its files, runs the hooks, and rolls back if either fails.
// The journal records each step, so the next start continues wherever a crash or a reboot interrupted it.

import { existsSync, renameSync, rmSync } from 'node:fs';
import {
  type CommittedConfiguration,
  type NodeState,
  withStage,
} from '../../../shared/agent/state/node-state.js';
import type { NodeStore } from '../../../shared/agent/state/node-store.js';
import { completeStart } from '../../../shared/agent/state/start.js';
import { type Clock, sleep } from '../../../shared/async/clock.js';
import { messageOf } from '../../../shared/errors.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { clip } from '../../../shared/text.js';
import {
  backupDirectory,
  installFiles,
  planTransaction,
  prepareFiles,
  restoreFiles,
} from './file-transaction.js';
import { type HookResult, type Hooks, lastBytes } from './hooks.js';
import { readJournal, type Transaction, writeJournal } from './journal.js';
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

export class Activation {
  readonly #options: ActivationOptions;
  readonly #store: NodeStore;
  readonly #stateDir: string;
  #created: string[];
  #transaction: Transaction | undefined;

  /** @throws StartError if the journal is damaged */
  constructor(store: NodeStore, options: ActivationOptions) {
    this.#options = options;
    this.#store = store;
    this.#stateDir = options.directories.state_dir;
    ({ created: this.#created, transaction: this.#transaction } = readJournal(this.#stateDir));
  }

  /**
   * Finishes an interrupted activation, or activates the committed configuration. Afterwards the store's
   * configuration is no longer COMMITTED.
   *
   * @throws the signal's reason if the agent is stopping; file system errors from the state directory
   */
  async run(): Promise<void> {
    const { configuration } = this.#store.state;
    const transaction = this.#transaction;
    if (transaction !== undefined) {
      const status = configuration?.runId === transaction.run_id ? configuration.status : undefined;
      if (status === 'INSTALLED') this.#commit(transaction);
      else if (status !== 'COMMITTED' || transaction.failure !== undefined) await this.#rollBack(transaction);
    }
    const next = this.#store.state.configuration;
    if (next?.status === 'COMMITTED') await this.#activate(next);
    rmSync(backupDirectory(this.#stateDir), { recursive: true, force: true });
  }

  async #activate(configuration: CommittedConfiguration): Promise<void> {
    const { clock, log } = this.#options;
    const resumed = this.#transaction?.phase === 'ACTIVATED';
    log.info(
      { run_id: configuration.runId },
      resumed ? 'resuming activation' : 'activating the configuration',
    );
    const failure =
      (resumed ? undefined : this.#install(configuration)) ?? (await this.#runHooks(configuration, resumed));
    const transaction = this.#transaction;
    if (transaction === undefined) {
      await this.#recordFailure(configuration, failure ?? '');
    } else if (failure === undefined) {
      await this.#store.save((state) => completeStart(state, false, clock.now()));
      this.#commit(transaction);
      log.info({ run_id: configuration.runId }, 'activation succeeded');
    } else {
      await this.#rollBack(this.#save({ ...transaction, failure }));
    }
  }

  /** @returns a description of the failure, or undefined if the files are in place */
  #install(configuration: CommittedConfiguration): string | undefined {
    try {
      const policy = new WritePolicy(this.#options.directories);
      let transaction =
        this.#transaction ?? this.#save(planTransaction(configuration, this.#created, policy));
      if (transaction.phase === 'PREPARING') {
        prepareFiles(transaction, configuration, this.#stateDir);
        transaction = this.#save({ ...transaction, phase: 'INSTALLING' });
      }
      installFiles(transaction);
      // Recorded before the hook starts, so that a hook that reboots the machine cannot cause a reboot loop.
      this.#save({ ...transaction, phase: 'ACTIVATED' });
      return undefined;
    } catch (error) {
      // Free the space that the attempt took: on a full disk, the failure could not be recorded otherwise.
      if (this.#transaction?.phase === 'PREPARING') restoreFiles(this.#transaction, this.#stateDir);
      return clip(`cannot install the files: ${messageOf(error)}`, maxSummaryBytes);
    }
  }

  /** @returns a description of the failure, or undefined if the workload is healthy */
  async #runHooks({ runId }: CommittedConfiguration, resumed: boolean): Promise<string | undefined> {
    const { hooks, signal, clock } = this.#options;
    const variables = { SLIPWAY_RUN_ID: runId };
    let activateOutput = '';
    if (!resumed && hooks.has('activate')) {
      const result = await hooks.run('activate', variables, signal);
      if (result.failure !== undefined) await sleep(clock, rebootSignalWaitMs, signal);
      await this.#waitIfShuttingDown();
      if (result.failure !== undefined) return describeFailure('activate', result);
      activateOutput = result.output;
    }
    const result = await hooks.check(variables, signal);
    if (result.failure === undefined) return undefined;
    await this.#waitIfShuttingDown();
    // Many reload commands print an error and still exit with 0, so their output often holds the cause.
    return describeFailure('check', result, activateOutput);
  }

  /** `systemctl reboot` returns before the reboot. The check belongs after it. */
  async #waitIfShuttingDown(): Promise<void> {
    const { isShuttingDown, shutdownWaitMs, signal, clock, log } = this.#options;
    if (await isShuttingDown()) {
      log.info('the machine is shutting down; activation continues after the next boot');
      await sleep(clock, shutdownWaitMs, signal);
    }
    signal.throwIfAborted();
  }

  #commit({ changes }: Transaction): void {
    const before = new Set(this.#created);
    this.#created = changes
      .filter(({ path, action }) => action === 'CREATE' || (action === 'REPLACE' && before.has(path)))
      .map(({ path }) => path);
    this.#save(undefined);
  }

  async #rollBack(transaction: Transaction): Promise<void> {
    const { hooks, signal, log } = this.#options;
    const { run_id: runId, phase, failure = '' } = transaction;
    const problems = restoreFiles(transaction, this.#stateDir);
    const { configuration } = this.#store.state;
    if (configuration?.runId === runId && configuration.status === 'COMMITTED') {
      const note =
        problems.length === 0 ? '' : `rollback incomplete: ${clip(problems.join('; '), maxSummaryBytes)}\n`;
      await this.#recordFailure(configuration, note + failure);
    }
    this.#save(undefined);
    const backups = backupDirectory(this.#stateDir);
    if (problems.length > 0 && existsSync(backups)) {
      renameSync(backups, `${backups}-${runId}`);
      const paths = transaction.changes.map(({ path }) => path);
      log.error(
        { run_id: runId, problems, backups: `${backups}-${runId}`, paths },
        'some files could not be restored',
      );
    }
    if (phase !== 'ACTIVATED') return;
    // The journal is already cleared, so this hook runs at most once, even if it reboots the machine.
    const result = await hooks.run('rollback', { SLIPWAY_RUN_ID: runId }, signal);
    if (result.failure !== undefined) log.error({ run_id: runId }, describeFailure('rollback', result));
  }

  async #recordFailure({ runId }: CommittedConfiguration, failure: string): Promise<void> {
    const { clock, log } = this.#options;
    const message = clip(failure, maxMessageBytes);
    await this.#store.save(
      (state): NodeState => ({
        ...withStage(state, runId, 'FAILED', clock.now()),
        configuration: undefined,
        activationFailure: { runId, message },
      }),
    );
    log.error({ run_id: runId, why: message }, 'activation failed and was rolled back');
  }

  #save<T extends Transaction | undefined>(transaction: T): T {
    writeJournal(this.#stateDir, { created: this.#created, transaction });
    this.#transaction = transaction;
    return transaction;
  }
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
