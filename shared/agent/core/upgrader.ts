// Runs an upgrade. The upgrade is accepted under the mutation lock but runs outside it, so that a retry can
// join it. It counts as a pending stop from the moment it is accepted, which keeps other runs out.

import type { Clock } from '../../async/clock.ts';
import type { RunId } from '../../model/identity.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { NodeState } from '../state/node-state.ts';
import type { NodeStore } from '../state/node-store.ts';
import { beginUpgrade, completeUpgrade, failUpgrade } from '../state/upgrade.ts';
import type { Admission } from './admission.ts';
import type { PendingStop } from './call.ts';
import type { CommitGuard } from './mutation-lock.ts';
import type { Platform } from './platform.ts';
import { AgentStoppedError, RefusedError } from './refusal.ts';
import type { Release } from './release.ts';

export interface UpgraderOptions {
  readonly admission: Admission;
  /** Persists a state transition. */
  readonly save: (change: (state: NodeState) => NodeState, guard?: CommitGuard) => Promise<void>;
  readonly store: NodeStore;
  /** The delay between the end of the upgrade and the stop, so that the reply can be sent. */
  readonly stopDelayMs: number;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onUpgradeAccepted: () => void;
  readonly onUpgradeFailed: () => void;
  readonly onStopAccepted: (stop: PendingStop) => void;
}

type Install = NonNullable<Platform['upgrade']>;

interface Upgrade {
  readonly release: Release;
  readonly done: Promise<void>;
}

export class Upgrader {
  readonly #options: UpgraderOptions;
  readonly #abort = new AbortController();
  /** The running upgrade, or the last one. */
  #current: Upgrade | undefined;

  constructor(options: UpgraderOptions) {
    this.#options = options;
  }

  /**
   * Durably accepts an upgrade, or joins the pending one. Admission lets only the same run join.
   *
   * @param guard called before the upgrade is accepted; if it throws, nothing changes
   * @returns `done`, which resolves when the upgrade succeeds and rejects if it fails
   * @throws RefusedError if a different release is being installed; errors from the guard; file system errors
   */
  async accept(
    runId: RunId,
    release: Release,
    guard: CommitGuard,
    install: Install,
  ): Promise<{ readonly done: Promise<void> }> {
    const { admission, save, store, clock, onUpgradeAccepted } = this.#options;
    if (admission.pending !== undefined && this.#current !== undefined) {
      // A request for a different release must not receive this upgrade's success.
      if (!isSameRelease(this.#current.release, release)) throw new RefusedError({ reason: 'STOPPING' });
      return this.#current;
    }
    const withdrawnStaging = store.state.configuration?.staging ?? '';
    await save((state) => beginUpgrade(state, runId, clock.now()), guard);
    admission.pending = {
      rpc: 'UpdateRelease',
      runId,
      at: Number.POSITIVE_INFINITY,
    };
    onUpgradeAccepted();
    this.#current = { release, done: this.#install(runId, release, withdrawnStaging, install) };
    // Prevents an unhandled rejection if the caller has cancelled.
    this.#current.done.catch(() => {});
    return this.#current;
  }

  /** Aborts a running upgrade, unless its result is being written. The next start marks the run as FAILED. */
  async stop(): Promise<void> {
    if (this.#current === undefined) return;
    this.#abort.abort(new AgentStoppedError());
    await this.#current.done.catch(() => {});
  }

  /** @param withdrawnStaging the staging folder of the withdrawn configuration; empty if there was none */
  async #install(runId: RunId, release: Release, withdrawnStaging: string, install: Install): Promise<void> {
    const { admission, save, store, clock } = this.#options;
    const previousVersion = store.state.release;
    try {
      if (withdrawnStaging !== '') await store.discardUnlessCommitted(withdrawnStaging);
      const newVersion = (await install(release, this.#abort.signal)) ?? previousVersion;
      await save((state) => completeUpgrade(state, runId, newVersion, clock.now()));
    } catch (error) {
      if (admission.closed) throw new AgentStoppedError();
      await this.#fail(runId, previousVersion);
      throw error;
    }
    this.#scheduleRestart(runId);
  }

  async #fail(runId: RunId, previousVersion: string | undefined): Promise<void> {
    const { admission, save, clock, log, onUpgradeFailed } = this.#options;
    try {
      await save((state) => failUpgrade(state, runId, previousVersion, clock.now()));
      admission.pending = undefined;
      onUpgradeFailed();
    } catch (error) {
      // The state on disk is unknown. The next start reads it and recovers.
      log.warn(
        { event: 'manifest_write_failed', err: error, run_id: runId },
        'cannot record the failed upgrade in the manifest; restarting',
      );
      this.#scheduleRestart(runId);
    }
  }

  #scheduleRestart(runId: RunId): void {
    const { admission, clock, stopDelayMs, onStopAccepted } = this.#options;
    if (admission.closed) return;
    admission.pending = { rpc: 'UpdateRelease', runId, at: clock.monotonic() + stopDelayMs };
    onStopAccepted(admission.pending);
  }
}

function isSameRelease(one: Release, other: Release): boolean {
  return one.repository === other.repository && one.version === other.version;
}
