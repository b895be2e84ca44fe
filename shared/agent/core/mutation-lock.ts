// Serializes the calls that change a node's state.

import { Semaphore } from '../../async/semaphore.ts';
import type { RunId } from '../../model/identity.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { type NodeState, withStage } from '../state/node-state.ts';
import type { NodeStore } from '../state/node-store.ts';
import type { Admission } from './admission.ts';
import type { AgentOptions } from './agent-options.ts';
import type { Arguments, Call, Caller, Rpc } from './call.ts';
import { checkRequest, type RequestContext } from './checks.ts';
import { RefusedError } from './refusal.ts';

/** Called immediately before a commit. Throws to cancel the commit. */
export type CommitGuard = () => void;

export interface MutationLockOptions
  extends Pick<AgentOptions, 'clock' | 'provisioning' | 'enrolment' | 'onEnrolmentChanged'> {
  readonly admission: Admission;
  readonly store: NodeStore;
  /** Returns the current state for the argument checks. */
  readonly requestContext: () => RequestContext;
  readonly log: Logger;
}

export class MutationLock {
  readonly #options: MutationLockOptions;
  readonly #mutex = new Semaphore(1);

  constructor(options: MutationLockOptions) {
    this.#options = options;
  }

  /**
   * Runs a mutating call under the lock. Admission is checked three times, because another run can acquire
   * the site lock in between: before queueing, after the wait, and in the guard just before the commit.
   *
   * @throws RefusedError, AgentStoppedError; the signal's reason if the caller cancels before the commit
   */
  async run<T>(
    request: Arguments,
    call: Call,
    mutate: (runId: RunId, guard: CommitGuard) => Promise<T>,
  ): Promise<T> {
    const { admission, enrolment, requestContext } = this.#options;
    admission.admit(request.rpc, call.caller);
    return await this.#mutex.use(async () => {
      const runId = admission.admit(request.rpc, call.caller);
      if (enrolment?.isChangedBy(call.caller)) await this.#recordEnrolment(call.caller);
      const refusal = checkRequest(request, requestContext());
      if (refusal !== undefined) {
        await this.#recordFailure(runId);
        throw new RefusedError(refusal);
      }
      // An error from the guard means that the caller cancelled or is no longer admitted. It is not recorded
      // as a failure of the run.
      let failed = true;
      try {
        return await mutate(runId, () => {
          failed = false;
          call.signal.throwIfAborted();
          admission.admit(request.rpc, call.caller);
          failed = true;
        });
      } catch (error) {
        const cancelled = call.signal.aborted && error === call.signal.reason;
        if (failed && !cancelled) await this.#recordFailure(runId);
        throw error;
      }
    }, call.signal);
  }

  /**
   * Admits a read-only call, and persists the lock holder and the enrolment.
   *
   * @throws RefusedError, AgentStoppedError
   */
  async admitRead(rpc: Rpc, { caller }: Call): Promise<void> {
    const { admission, enrolment } = this.#options;
    admission.admit(rpc, caller);
    if (enrolment?.isChangedBy(caller)) await this.#mutex.use(() => this.#recordEnrolment(caller));
    await this.persistLockHolder();
  }

  /** Persists a state transition together with the current lock holder. */
  save(change: (state: NodeState) => NodeState, guard?: CommitGuard): Promise<void> {
    const { store, admission } = this.#options;
    return store.save((state) => admission.siteLock.applyTo(change(state)), guard);
  }

  /**
   * Persists the lock holder if the stored one is out of date. A configured node does not persist it. In both
   * cases, the store's state is durable when the promise resolves.
   */
  async persistLockHolder(): Promise<void> {
    const { provisioning, store, admission } = this.#options;
    await store.save((state) => (provisioning ? admission.siteLock.applyIfStale(state) : state));
  }

  /** Runs `work` after all queued mutations have finished. */
  async runAfterPending(work: () => Promise<void>): Promise<void> {
    await this.#mutex.use(work);
  }

  async #recordEnrolment(caller: Caller): Promise<void> {
    await this.#options.enrolment?.record(caller);
    this.#options.onEnrolmentChanged?.();
  }

  /**
   * Marks the run as FAILED, on a best-effort basis. Does nothing if a stop is pending: the failed call was
   * then an invalid retry of that stop, which still goes ahead.
   */
  async #recordFailure(runId: RunId): Promise<void> {
    const { admission, clock, log } = this.#options;
    if (admission.pending !== undefined) return;
    try {
      await this.save((state) => withStage(state, runId, 'FAILED', clock.now()));
    } catch (error) {
      log.warn(
        { event: 'manifest_write_failed', err: error, run_id: runId },
        'cannot record the failed call in the manifest',
      );
    }
  }
}
