// Executes a plan, in either direction. After a crash, it replays the recorded steps and continues behind them.
//
// A hook is recorded before it starts, so that it runs at most once, even if it reboots the machine. Checks are not
// recorded, because their results do not outlast a reboot.

import { nodeHooksName } from '../../model/installation.ts';
import type { HookResult, HookStep, Plan, Result, Step, StepRecord } from './step.ts';

/** Performs the steps on a real or a simulated machine. */
export interface StepRunner {
  /** Discards the progress of the service's previous hook. */
  prepare(step: HookStep): void;
  /** Runs a prepared hook. If an earlier process has started it, returns the result of that run instead. */
  run(step: HookStep): Promise<Result>;
  /** @param previous the service's last other step in this plan */
  check(step: HookStep, previous: HookStep | undefined): Promise<Result>;
  /** Returns true if the node can connect to its site. */
  probe(): Promise<boolean>;
}

export interface StepJournal {
  /** The steps of this plan that an earlier process has recorded. */
  readonly records: readonly StepRecord[];
  /** Replaces the records durably. */
  save(records: StepRecord[]): void;
}

/**
 * Runs the plan to its end, and returns the result of each hook in order.
 *
 * @throws the errors of the runner and the journal
 */
export async function runPlan(plan: Plan, runner: StepRunner, journal: StepJournal): Promise<HookResult[]> {
  const execution = new Execution(runner, journal);
  for (let next = plan.next(); !next.done;) next = plan.next((await execution.perform(next.value)).outcome);
  return execution.results;
}

class Execution {
  readonly results: HookResult[] = [];
  readonly #runner: StepRunner;
  readonly #journal: StepJournal;
  readonly #records: StepRecord[];
  readonly #replayed = new Set<number>();

  constructor(runner: StepRunner, journal: StepJournal) {
    this.#runner = runner;
    this.#journal = journal;
    this.#records = [...journal.records];
  }

  async perform(step: Step): Promise<Result> {
    if (step.action === 'PROBE') return await this.#probe();
    const result = step.action === 'CHECK' ? await this.#check(step) : await this.#runOnce(step);
    this.results.push({ ...step, ...result });
    return result;
  }

  async #check(step: HookStep): Promise<Result> {
    const previous = this.results.findLast(
      ({ action, service }) => action !== 'CHECK' && service.name === step.service.name,
    );
    return await this.#runner.check(step, previous);
  }

  async #probe(): Promise<Result> {
    const record: StepRecord = { service: nodeHooksName, hook: 'probe' };
    const index = this.#replay(record) ?? this.#append(record);
    const recorded = this.#records[index]?.result;
    if (recorded !== undefined) return recorded;
    const outcome = (await this.#runner.probe()) ? 'SUCCEEDED' : 'FAILED';
    return this.#finish(index, record, { outcome });
  }

  async #runOnce(step: HookStep): Promise<Result> {
    const record: StepRecord = { service: step.service.name, hook: step.hook };
    let index = this.#replay(record);
    if (index === undefined) {
      this.#runner.prepare(step);
      index = this.#append(record);
      this.#journal.save([...this.#records]);
    }
    return this.#records[index]?.result ?? this.#finish(index, record, await this.#runner.run(step));
  }

  /** Matches by service and hook instead of by position, because the settings or the agent can change between two starts. */
  #replay({ service, hook }: StepRecord): number | undefined {
    const index = this.#records.findIndex(
      (record, position) =>
        !this.#replayed.has(position) && record.service === service && record.hook === hook,
    );
    if (index < 0) return undefined;
    this.#replayed.add(index);
    return index;
  }

  #append(record: StepRecord): number {
    const index = this.#records.push(record) - 1;
    this.#replayed.add(index);
    return index;
  }

  #finish(index: number, record: StepRecord, result: Result): Result {
    this.#records[index] = { ...record, result };
    this.#journal.save([...this.#records]);
    return result;
  }
}
