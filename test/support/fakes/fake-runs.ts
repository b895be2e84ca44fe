// Fake provisioning runs. The test decides when each run ends and with which outcome.

import type { RunProgress } from '../../../services/provisioner/cycle/run/progress.ts';
import type {
  Fetched,
  RunInProgress,
  RunResult,
  RunTask,
  StartRun,
} from '../../../services/provisioner/cycle/run/run.ts';
import type { IncompleteState } from '../../../services/provisioner/model/incomplete-run.ts';
import type { Interruption, Outcome } from '../../../services/provisioner/model/outcome.ts';
import { type BootId, newRunId, type RunId } from '../../../shared/model/identity.ts';

export class FakeRun implements RunInProgress {
  readonly runId: RunId = newRunId();
  readonly fence = 7n;
  progress: RunProgress = { step: undefined, wait: undefined, lastError: undefined };
  readonly task: RunTask;
  readonly finished: Promise<RunResult>;
  readonly interruptions: Interruption[] = [];
  settled = false;
  graceMs: number | undefined;
  bootId: BootId | undefined;
  ended = false;
  #end: (result: RunResult) => void = () => {};

  constructor(task: RunTask) {
    this.task = task;
    this.finished = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  interrupt(cause: Interruption): void {
    this.interruptions.push(cause);
  }

  settle(): void {
    this.settled = true;
  }

  shortenDeadlines(graceMs: number): void {
    this.graceMs = graceMs;
  }

  /** Ends the run. The effects are visible after pending promises settle. */
  end(outcome: Outcome, fetched?: Fetched, incomplete?: IncompleteState): void {
    this.ended = true;
    const lastStep = this.progress.step;
    const configurationDigest = outcome.kind === 'PROVISIONED' || incomplete !== undefined ? 'd1' : undefined;
    this.#end({
      runId: this.runId,
      outcome,
      fetched,
      incomplete,
      configurationDigest,
      durationMs: 5,
      lastStep,
    });
  }
}

export class FakeRuns {
  /** All runs that were started, oldest first. */
  readonly all: FakeRun[] = [];

  readonly start: StartRun = (task) => {
    const run = new FakeRun(task);
    this.all.push(run);
    return run;
  };

  /** The runs that have not ended. */
  get open(): FakeRun[] {
    return this.all.filter((run) => !run.ended);
  }

  /** The most recently started run. */
  get last(): FakeRun {
    const run = this.all.at(-1);
    if (run === undefined) throw new Error('no run was started');
    return run;
  }
}
