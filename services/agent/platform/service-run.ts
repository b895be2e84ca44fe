// Runs the plan for the services of an activation or a rollback, and keeps its progress and its problems in the journal.

import type { Change } from '../../../shared/agent/services/change.ts';
import { planSteps } from '../../../shared/agent/services/plan.ts';
import { runPlan } from '../../../shared/agent/services/run-plan.ts';
import {
  activationFailureOf,
  judgeActivation,
  judgeRollback,
  type Verdict,
} from '../../../shared/agent/services/verdicts.ts';
import { maxServices } from '../../../shared/agent/state/managed-settings.ts';
import { messageOf } from '../../../shared/errors.ts';
import { clip } from '../../../shared/text.ts';
import { describeFiles } from './describe-files.ts';
import { maxSummaryBytes } from './failure-text.ts';
import { changesFile } from './file-transaction.ts';
import type { HookRunner, HookRunnerOptions } from './hook-runner.ts';
import type { HookRun, Journal, JournalAccess, Transaction } from './journal.ts';
import { readOlderRun } from './older-run.ts';
import { machineStart } from './progress-file.ts';
import { nodeService, type OwnServices, servicesOf } from './service.ts';
import { changedUnits, type readUnits } from './systemd.ts';

export interface ServiceRunOptions extends HookRunnerOptions {
  readonly services: OwnServices;
  readonly readUnits: typeof readUnits;
}

/** The node does not learn which problems an operator has acknowledged, so the oldest are evicted. */
const maxProblems = 4 * maxServices;

export class ServiceRun {
  readonly #options: ServiceRunOptions;
  readonly #journal: JournalAccess;
  readonly #runner: HookRunner;

  constructor(options: ServiceRunOptions, journal: JournalAccess, runner: HookRunner) {
    this.#options = options;
    this.#journal = journal;
    this.#runner = runner;
  }

  /** Returns the run of a transaction whose files are prepared and not installed. */
  describe(transaction: Transaction): HookRun {
    const { before, after } = this.#definitions;
    return {
      run_id: transaction.run_id,
      machine_start: machineStart(),
      ...describeFiles(transaction, this.#journal.read(), [...before, ...after], changesFile),
      steps: [],
    };
  }

  /** Returns the run that is unfinished in a stored journal without `hook_run`, if there is one. */
  olderRun(failedRunId: string | undefined): HookRun | undefined {
    return readOlderRun(
      this.#journal.read(),
      this.#definitions,
      this.#options.hookOptions.logDirectory,
      failedRunId,
    );
  }

  /**
   * Runs the hooks of the journal's run, or those that are left.
   *
   * @returns a description of the failure, or undefined if the activation may be committed
   * @throws the signal's reason
   */
  async activate(): Promise<string | undefined> {
    const { hook_run: run } = this.#journal.read();
    if (run === undefined) throw new Error('the journal has no run for the installed files');
    const change = this.#changeOf(run);
    const units = run.steps.length === 0 ? await this.#options.readUnits() : run.units;
    try {
      const results = await runPlan(planSteps(change), this.#runner, {
        records: run.steps,
        save: (steps) => this.#recordSteps({ ...run, units, steps }),
      });
      const failure = activationFailureOf(results);
      if (failure !== undefined) return failure.message ?? '';
      this.#settle(judgeActivation(change, results), run.run_id);
      return undefined;
    } catch (error) {
      this.#options.signal.throwIfAborted();
      return clip(`cannot record the progress of the hooks: ${messageOf(error)}`, maxSummaryBytes);
    }
  }

  /** Kills the hooks that an earlier agent process has left running, so that none of them outlasts the rollback. */
  killHooks(): void {
    const { steps = [] } = this.#journal.read().hook_run ?? {};
    for (const { service, result } of steps) if (result === undefined) this.#runner.kill(service);
  }

  /** Returns the changes to the journal that must accompany the end of a transaction whose files are restored. */
  async startOfRollback({ run_id: runId, phase }: Transaction): Promise<Partial<Journal>> {
    const { hook_run: run, unstopped_services: problems } = this.#journal.read();
    const hasRebooted = run?.machine_start !== machineStart();
    if (run === undefined || (phase !== 'ACTIVATED' && !hasRebooted)) return { hook_run: undefined };
    const changed =
      run.steps.length === 0 ? [] : changedUnits(run.units ?? {}, await this.#options.readUnits());
    return {
      hook_run: { ...run, rollback: { has_rebooted: hasRebooted, changed_units: changed, steps: [] } },
      unstopped_services: problems?.filter((each) => each.run_id !== runId),
    };
  }

  /**
   * Runs the hooks of the journal's rollback, or those that are left. Does nothing if there is none.
   *
   * @param reportFailure called if a service could not be restored. A crash can repeat the call
   * @throws the signal's reason; file system errors from the state directory
   */
  async rollBack(reportFailure: (runId: string, failure: string) => Promise<void>): Promise<void> {
    const { hook_run: run, reconnect_timeout_ms: timeoutMs } = this.#journal.read();
    if (run?.rollback === undefined) return;
    const { rollback } = run;
    const change = this.#changeOf(run);
    const plan = planSteps(change, {
      started: run.steps,
      hasRebooted: rollback.has_rebooted,
      changedUnits: rollback.changed_units ?? [],
      canProbe: timeoutMs !== undefined && this.#options.probe !== undefined,
    });
    const results = await runPlan(plan, this.#runner, {
      records: rollback.steps,
      save: (steps) => this.#recordSteps({ ...run, rollback: { ...rollback, steps } }),
    });
    const verdict = judgeRollback(change, run.steps, results);
    const failures = verdict.problems.filter(({ problem }) => problem === 'NOT_RESTORED');
    if (failures.length > 0)
      await reportFailure(run.run_id, failures.map(({ message }) => message).join('\n'));
    this.#settle(verdict, run.run_id);
    this.#journal.record({ hook_run: undefined });
  }

  #recordSteps(run: HookRun): void {
    this.#journal.record({ hook_run: { ...run, step_machine_start: machineStart() } });
  }

  get #definitions(): Pick<Change, 'node' | 'before' | 'after'> {
    const { services } = this.#options;
    const { managed, new_managed: next } = this.#journal.read();
    return {
      node: nodeService(services),
      before: servicesOf(services, managed),
      after: servicesOf(services, next),
    };
  }

  #changeOf(run: HookRun): Change {
    const {
      has_activated: hasActivated,
      run_kind: kind,
      unstopped_services: problems = [],
      services_to_start: stopped = [],
    } = this.#journal.read();
    return {
      ...this.#definitions,
      hasActivated,
      files: run.files,
      vacantPaths: run.vacant_paths,
      // Provisioning is the only way to retry a service on a node that is not enrolled.
      retried: kind === undefined ? [...stopped, ...problems.map(({ name }) => name)] : [],
    };
  }

  /** Updates the list of problems. It holds no hook's output, because each check-in can send it to the site. */
  #settle({ problems, succeeded }: Verdict, runId: string): void {
    const { unstopped_services: earlier = [] } = this.#journal.read();
    const kept = earlier
      .filter(({ name }) => !succeeded.has(name))
      .filter(
        ({ name, problem }) => !problems.some((each) => each.name === name && each.problem === problem),
      );
    if (problems.length === 0 && kept.length === earlier.length) return;
    const added = problems.map(({ name, problem, message }) => ({
      name,
      run_id: runId,
      message: message.split('\n', 1).join(''),
      problem,
    }));
    this.#journal.record({ unstopped_services: [...kept, ...added].slice(-maxProblems) });
    const { log } = this.#options;
    for (const { problem, message: why } of problems) {
      if (problem === 'NOT_STOPPED')
        log.error({ event: 'deactivation_failed', why }, 'a dropped service may still be running; stop it');
      if (problem === 'UNVERIFIED')
        log.warn(
          { event: 'hook_unverified', why },
          'the result of an interrupted hook is unknown; check its service',
        );
    }
  }
}
