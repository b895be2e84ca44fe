// Drives one rollout: starts a batch when the previous one has finished, stores the results, and decides when to stop.

import { sleep } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import type { Obstacle } from '../../../../shared/grpc/obstacle.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { printable } from '../../../../shared/telemetry/printable.js';
import { clip } from '../../../../shared/text.js';
import type { Membership } from '../../cluster/membership.js';
import { Batch, type BatchContext, type Task } from './batch.js';
import { operations } from './operations.js';
import {
  isActive,
  profilesChanged,
  type Rollout,
  type Stop,
  untouchedCount,
  untouchedPositions,
} from './rollout.js';
import { entriesPerPage } from './rollout-store.js';

export interface DriverContext extends BatchContext {
  readonly membership: Pick<Membership, 'self' | 'view' | 'hasLease'>;
  /** Aborted when the process stops. */
  readonly signal: AbortSignal;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

const pollIntervalMs = 500;
const maxMessageBytes = 1_024;

/** Another process drives the rollout, or has ended it. */
class FencedError extends Error {}

export class Driver {
  readonly #context: DriverContext;
  readonly #id: string;
  #batch: Batch | undefined;
  /** Since when no run can start, in monotonic milliseconds. */
  #blockedSince: number | undefined;

  /** @param isRequested true if an operator has just asked for the rollout, and should see an obstacle at once */
  constructor(context: DriverContext, id: string, isRequested: boolean) {
    this.#context = context;
    this.#id = id;
    if (isRequested) this.#blockedSince = Number.NEGATIVE_INFINITY;
  }

  /** Resolves when the rollout has ended or has another driver, or when the process stops. Never rejects. */
  async run(): Promise<void> {
    const { clock, signal, log } = this.#context;
    let isFailing = false;
    while (!signal.aborted) {
      try {
        const hasWork = await this.#step();
        isFailing = false;
        if (hasWork) continue;
      } catch (error) {
        if (error instanceof FencedError) return;
        // A rejected write may have taken effect, so the batch is loaded again, as after a takeover.
        this.#batch = undefined;
        const fields = { event: 'rollout_delayed', rollout: this.#id, error: messageOf(error) };
        if (!isFailing && !signal.aborted) log.warn(fields, 'a rollout cannot continue now, and will retry');
        isFailing = true;
      }
      await sleep(clock, pollIntervalMs, signal).catch(() => {});
    }
  }

  /** Returns true if the next step need not wait. */
  async #step(): Promise<boolean> {
    let rollout = await this.#save();
    const needsRuns = rollout.state === 'RUNNING' && operations[rollout.operation].needsRuns;
    const obstacle = needsRuns ? await this.#context.fleet.obstacle() : undefined;
    const notReady = this.#stopFor(obstacle, rollout);
    if (rollout.open.length === 0) {
      const stop = rollout.stop ?? this.#reasonToStop(rollout, notReady);
      if (stop !== undefined || untouchedCount(rollout) === 0) return this.#end(stop);
      // A reprovisioned node has no configuration until its run, so no request is sent unless runs can start.
      if (obstacle !== undefined) return false;
      rollout = await this.#open(rollout);
    }
    this.#batch ??= await Batch.load(this.#context, rollout);
    const batch = this.#batch;
    await batch.poll();
    if (rollout.state === 'STOPPING') await batch.abandon();
    else if (obstacle === undefined) await batch.send(() => this.#save());
    const ended = batch.takeEnded();
    for (let first = 0; first < ended.length; first += entriesPerPage)
      rollout = await this.#finish(ended.slice(first, first + entriesPerPage));
    if (rollout.open.length === 0) return true;
    if (notReady !== undefined) await this.#save((it) => stopping(it, notReady));
    return obstacle === undefined && batch.due.length > 0;
  }

  /** Waits out a brief obstacle, such as the start of a provisioner. */
  #stopFor(obstacle: Obstacle | undefined, { waitMs }: Rollout): Stop | undefined {
    const now = this.#context.clock.monotonic();
    this.#blockedSince = obstacle && (this.#blockedSince ?? now);
    if (obstacle === undefined || (obstacle.isBrief && now - (this.#blockedSince ?? now) < waitMs))
      return undefined;
    return { reason: 'NOT_READY', message: clip(obstacle.message, maxMessageBytes) };
  }

  #reasonToStop(rollout: Rollout, notReady: Stop | undefined): Stop | undefined {
    const { failures, maxFailures } = rollout;
    if (untouchedCount(rollout) === 0) return undefined;
    if (failures > 0 && needsFirstNode(rollout))
      return { reason: 'FIRST_NODE_FAILED', message: 'the update failed on its first node' };
    if (failures >= maxFailures) {
      const message = `${failures} node${failures === 1 ? '' : 's'} failed (--max-failures ${maxFailures})`;
      return { reason: 'MAX_FAILURES', message };
    }
    const hasChanged = rollout.operation === 'UPDATE' && rollout.revision !== this.#context.fleet.revision();
    return hasChanged ? profilesChanged : notReady;
  }

  async #open(rollout: Rollout): Promise<Rollout> {
    const { id, batchSize, returned, next } = rollout;
    const open = untouchedPositions(rollout, 0, needsFirstNode(rollout) ? 1 : batchSize);
    const identities = await this.#context.store.identities(id, open);
    const number = rollout.batch + 1;
    const total = number + Math.ceil((untouchedCount(rollout) - open.length) / batchSize);
    const batch = { number, total, first: identities[0] ?? '', last: identities.at(-1) ?? '' };
    const rest = { returned: returned.slice(open.length), next: Math.max(next, (open.at(-1) ?? 0) + 1) };
    this.#batch = undefined;
    return this.#save((it) =>
      it.stop ? it : { ...it, ...rest, open, batch: number, recent: [...it.recent, { batch }] },
    );
  }

  async #finish(tasks: readonly Task[]): Promise<Rollout> {
    const rollout = await this.#save((current) => tasks.reduce(withEnd, current));
    const released = tasks.filter(({ end }) => end?.result?.result !== 'UNFINISHED');
    await Promise.all(
      released.map(({ identity, held }) => held && this.#context.store.release(identity, held)),
    );
    return rollout;
  }

  async #end(stop: Stop | undefined): Promise<boolean> {
    const { clock, log } = this.#context;
    const state = stop ? 'STOPPED' : 'FINISHED';
    const rollout = await this.#save((it) => ({ ...it, state, stop, endedAt: clock.now() }));
    const { id, operation, counts } = rollout;
    const totals = { succeeded: counts.SUCCEEDED, failed: counts.FAILED, untouched: untouchedCount(rollout) };
    const by = rollout.resumedBy || rollout.startedBy;
    log.info(
      { event: 'rollout_ended', rollout: id, operation, by, state, reason: stop?.reason, ...totals },
      stop ? `rollout stopped: ${stop.message}` : 'rollout finished',
    );
    return true;
  }

  /** Changes the rollout if this process still drives it. Without an edit, it only checks that. */
  async #save(edit = (current: Rollout) => current): Promise<Rollout> {
    const { store, membership, signal } = this.#context;
    const rollout = await store.change(this.#id, (current) => {
      if (current.driver !== membership.self.instance || !isActive(current)) throw new FencedError();
      // Another member may be about to take over.
      if (!membership.hasLease) throw new Error('this member has no cluster lease');
      signal.throwIfAborted();
      return edit(current);
    });
    if (rollout === undefined) throw new FencedError();
    return rollout;
  }
}

/** Makes a running rollout stop without waiting for its batch. */
export function stopping(rollout: Rollout, stop: Stop): Rollout {
  return rollout.state === 'RUNNING' ? { ...rollout, state: 'STOPPING', stop } : rollout;
}

function needsFirstNode({ operation, counts }: Rollout): boolean {
  return operation === 'UPDATE' && counts.SUCCEEDED === 0;
}

function withEnd(rollout: Rollout, { position, identity, end }: Task): Rollout {
  const open = rollout.open.filter((each) => each !== position);
  if (end?.result === undefined) {
    const returned = [...rollout.returned, position].sort((a, b) => a - b);
    return { ...rollout, open, returned, stop: rollout.stop ?? end?.stop };
  }
  const { result, reason, message } = end.result;
  const node = { identity, result, reason, message: clip(printable(message), maxMessageBytes) };
  return {
    ...rollout,
    open,
    counts: { ...rollout.counts, [result]: rollout.counts[result] + 1 },
    failures: rollout.failures + (result === 'FAILED' ? 1 : 0),
    recent: [...rollout.recent, { node }],
  };
}
