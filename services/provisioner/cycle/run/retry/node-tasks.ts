// Runs at most one background task for each node, outside any run, and retries it with backoff.

import { type BackoffOptions, backoffMs } from '../../../../../shared/async/backoff.ts';
import { sleep } from '../../../../../shared/async/clock.ts';
import { messageOf } from '../../../../../shared/errors.ts';
import type { Identity } from '../../../../../shared/model/identity.ts';
import { NodeCallError } from '../../../model/node-agent.ts';
import type { Runtime } from '../../../model/runtime.ts';
import { isTransient, showsAnotherCertificate } from './retry-policy.ts';

/** Why an attempt failed, and whether another may succeed. */
export interface TaskFailure {
  readonly why: string;
  readonly cause?: string;
  readonly isTransient: boolean;
}

/** The work for one node, and its retry policy. */
export interface NodeTask {
  readonly backoff: BackoffOptions;
  /** Checked before each attempt. If it returns false, the task ends silently. */
  isWanted(): boolean;
  /** Returns undefined on success. A thrown error is retried only if it is a transient call failure. */
  attempt(signal: AbortSignal): Promise<TaskFailure | undefined>;
  /** Checked after each transient failure, with the number of attempts so far. */
  mayRetry(attempts: number): boolean;
  /** Called after the last failure, unless the task was cancelled. */
  onFailed(why: string): void;
}

type TaskRuntime = Pick<Runtime, 'clock' | 'random' | 'signal'>;

/** The tasks in progress. Cancelling a task aborts the signal of its attempt. The runtime's signal ends all of them. */
export class NodeTasks {
  readonly #runtime: TaskRuntime;
  readonly #inProgress = new Map<Identity, AbortController>();

  constructor(runtime: TaskRuntime) {
    this.#runtime = runtime;
    runtime.signal.addEventListener('abort', () => this.cancelAll());
  }

  /** Starts a task, and cancels the node's previous one. */
  start(identity: Identity, task: NodeTask): void {
    if (this.#runtime.signal.aborted) return;
    this.cancel(identity);
    const attempts = new AbortController();
    this.#inProgress.set(identity, attempts);
    // The only rejection is the abort.
    void this.#run(task, attempts.signal)
      .catch(() => {})
      .then(() => this.#inProgress.get(identity) === attempts && this.#inProgress.delete(identity));
  }

  cancel(identity: Identity): void {
    this.#inProgress.get(identity)?.abort();
  }

  cancelAll(): void {
    for (const attempts of this.#inProgress.values()) attempts.abort();
  }

  async #run(task: NodeTask, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#runtime;
    for (let attempt = 1; task.isWanted(); attempt++) {
      const failure = await task.attempt(signal).catch(failureOf);
      signal.throwIfAborted();
      if (failure === undefined) return;
      if (!failure.isTransient || !task.mayRetry(attempt)) return task.onFailed(failure.why);
      await sleep(clock, backoffMs(attempt, task.backoff, random), signal);
    }
  }
}

function failureOf(error: unknown): TaskFailure | undefined {
  const failure = error instanceof NodeCallError ? error.failure : undefined;
  // The next boot reports by itself.
  if (failure !== undefined && showsAnotherCertificate(failure)) return undefined;
  return { why: messageOf(error), isTransient: failure !== undefined && isTransient(failure) };
}
