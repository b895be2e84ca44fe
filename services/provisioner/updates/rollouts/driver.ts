// Drives one rollout: begins a node whenever another has finished, stores the results, and decides when to stop.
//
// A rollout is RUNNING until every node has a result, and then FINISHED. With a `stop`, it opens no more nodes but
// waits for those that have begun, and then becomes STOPPED, or FINISHED if no node remains to be updated or caught up.
// In STOPPING, it becomes STOPPED without waiting. An operator can resume a STOPPED rollout. For example, a rollout that
// reaches its limit on failures gets a `stop`, whereas an operator's command moves it to STOPPING.

import { sleep } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { Obstacle } from '../../../../shared/grpc/obstacle.ts';
import { clip } from '../../../../shared/text.ts';
import type { RolloutContext } from './context.ts';
import { Lookahead } from './lookahead.ts';
import { operations } from './operations.ts';
import { type OtherUpdate, OtherUpdates } from './other-updates.ts';
import { absentPositions, isActive, isRestored, type Rollout, type Stop, untouchedCount } from './rollout.ts';
import { entriesPerPage } from './rollout-store.ts';
import { stillChanging } from './selected-nodes.ts';
import { type Occupant, Slots } from './slots.ts';
import {
  draining,
  type End,
  ended,
  failureStop,
  maxMessageBytes,
  stopping,
  withAbsent,
  withEnd,
  withOpened,
  withOtherFailure,
} from './transitions.ts';
import { type Task, Window } from './window.ts';

const pollIntervalMs = 500;
/** Two rollouts that have claimed the same slot both give it up. The later one then waits for this long. */
const collisionBackoffMs = 2 * pollIntervalMs;

const restored: Stop = {
  reason: 'RESTORED',
  message: 'the store was restored or has failed over, so the rollout may lack later results or a stop',
};

/** Another process drives the rollout, or has ended it. */
class FencedError extends Error {}

export class Driver {
  readonly #context: RolloutContext;
  readonly #id: string;
  readonly #lookahead: Lookahead;
  readonly #others: OtherUpdates;
  #window: Window | undefined;
  /** Until when no node is opened, in monotonic milliseconds. */
  #backoffUntil = Number.NEGATIVE_INFINITY;
  /** Since when no run can start, in monotonic milliseconds. */
  #blockedSince: number | undefined;

  /** @param isRequested true if an operator has just asked for the rollout, and should see an obstacle at once */
  constructor(context: RolloutContext, id: string, isRequested: boolean) {
    this.#context = context;
    this.#id = id;
    this.#lookahead = new Lookahead(context);
    this.#others = new OtherUpdates(context);
    if (isRequested) this.#blockedSince = Number.NEGATIVE_INFINITY;
  }

  /** Resolves when the rollout has ended or has another driver, or when the process stops. Never rejects. */
  async run(): Promise<void> {
    const { clock, signal, log } = this.#context;
    let isFailing = false;
    while (!signal.aborted) {
      try {
        const progress = await this.#step();
        isFailing = false;
        if (progress === 'ENDED') return;
        if (progress === 'BUSY') continue;
      } catch (error) {
        if (error instanceof FencedError) return;
        // A rejected write may have taken effect, so the nodes are loaded again, as after a takeover.
        this.#window = undefined;
        this.#lookahead.reset();
        const fields = { event: 'rollout_delayed', rollout: this.#id, error: messageOf(error) };
        if (!isFailing && !signal.aborted) log.warn(fields, 'a rollout cannot continue now, and will retry');
        isFailing = true;
      }
      await sleep(clock, pollIntervalMs, signal).catch(() => {});
    }
  }

  async #step(): Promise<'BUSY' | 'WAITING' | 'ENDED'> {
    let rollout = await this.#save((it) => draining(it, failureStop(it)));
    if (isRestored(rollout, this.#context.storeId())) {
      this.#window = undefined;
      rollout = await this.#save((it) => stopping(it, restored));
    }
    const { operation, state } = rollout;
    const needsRuns = state === 'RUNNING' && operations[operation].needsRuns;
    const obstacle = needsRuns ? await this.#context.fleet.obstacle(operation) : undefined;
    this.#window ??= new Window(this.#context, rollout);
    const window = this.#window;
    await window.load(rollout);
    if (obstacle?.isBrief) window.postpone();
    await window.poll();
    rollout = await this.#close(window, rollout);

    const notReady = this.#stopFor(obstacle, rollout);
    if (notReady && rollout.open.length + untouchedCount(rollout) > 0) {
      // An update that has begun finishes during a pause. A reprovisioned node cannot.
      const stop = operation === 'UPDATE' && !obstacle?.isBrief ? draining : stopping;
      rollout = await this.#save((it) => stop(it, it.stop ?? notReady));
    }
    if (rollout.state === 'STOPPING') await window.abandon();
    else if (rollout.stop) await window.withdraw();
    // A reprovisioned node has no configuration until its run, so no request is sent unless runs can start.
    else if (obstacle) this.#lookahead.reset();
    else rollout = await this.#advance(window, rollout);

    const closed = await this.#close(window, rollout);
    if (closed.open.length === 0 && (await this.#end())) return 'ENDED';
    const hasRequests = !obstacle && !closed.stop && window.due.length > 0;
    return closed !== rollout || hasRequests ? 'BUSY' : 'WAITING';
  }

  /** Sets the absent nodes aside, fills the free slots with nodes that are ready, and sends the requests. */
  async #advance(window: Window, before: Rollout): Promise<Rollout> {
    let rollout = before;
    await this.#lookahead.refresh(rollout);
    for (;;) {
      const absent = this.#lookahead.takeAbsent(rollout, entriesPerPage);
      if (absent.length === 0) break;
      rollout = await this.#save((it) =>
        absent.reduce((next, node) => withAbsent(next, node, node.message), it),
      );
    }
    const abandoned = await stillChanging(this.#context, rollout);
    if (abandoned.length < (rollout.abandoned?.length ?? 0))
      rollout = await this.#save((it) => ({ ...it, abandoned: abandoned.map(({ position }) => position) }));
    rollout = await this.#open(window, rollout, abandoned);
    await window.send(async () => {
      await this.#resolveCollisions(window, rollout, abandoned);
      return await this.#save();
    });
    return rollout;
  }

  async #open(window: Window, before: Rollout, abandoned: readonly Occupant[]): Promise<Rollout> {
    const running = await this.#otherUpdates(window, before);
    if (this.#context.clock.monotonic() < this.#backoffUntil) return before;
    const slots = new Slots(before, [...window.begun, ...window.unsent, ...abandoned, ...running]);
    const { ready, others } = this.#lookahead.take(slots);
    if (ready.length === 0) return before;
    const rollout = await this.#save((it) =>
      it.stop ? it : withOpened(it, [...ready, ...others], ready.length),
    );
    await window.load(rollout, ready);
    return rollout;
  }

  /**
   * Puts back the unsent nodes whose slot another rollout has taken meanwhile. Each driver stores its claims before
   * this check, so at least one of two finds the other's.
   */
  async #resolveCollisions(window: Window, rollout: Rollout, abandoned: readonly Occupant[]): Promise<void> {
    const running = await this.#otherUpdates(window, rollout);
    if (running.length === 0) return;
    const slots = new Slots(rollout, [...window.begun, ...abandoned, ...running]);
    const excess = window.unsent.filter((task) => !slots.take(task));
    if (excess.length === 0) return;
    for (const task of excess) window.putBack(task);
    // The IDs of rollouts sort by time.
    const earlier = new Set(running.flatMap((each) => each.rollout ?? []).filter((id) => id < this.#id));
    this.#backoffUntil = this.#context.clock.monotonic() + earlier.size * collisionBackoffMs;
  }

  /** Returns the other updates that take slots, and stops the rollout if one has failed as its first node. */
  async #otherUpdates(window: Window, rollout: Rollout): Promise<readonly OtherUpdate[]> {
    const { running, failed } = await this.#others.find(rollout, [
      ...window.unsent,
      ...this.#lookahead.upcoming,
    ]);
    if (failed !== undefined) await this.#save((it) => withOtherFailure(it, failed.identity));
    return running;
  }

  /** Waits out a brief obstacle, such as the start of a provisioner. */
  #stopFor(obstacle: Obstacle | undefined, { waitMs }: Rollout): Stop | undefined {
    const now = this.#context.clock.monotonic();
    this.#blockedSince = obstacle && (this.#blockedSince ?? now);
    if (obstacle === undefined || (obstacle.isBrief && now - (this.#blockedSince ?? now) < waitMs))
      return undefined;
    return { reason: 'NOT_READY', message: clip(obstacle.message, maxMessageBytes) };
  }

  /** Stores the endings of the window's tasks, and releases their claims. Returns `before` if there are none. */
  async #close(window: Window, before: Rollout): Promise<Rollout> {
    let rollout = before;
    const endings = window.takeEnded().map(([task, ending]) => {
      const isRetried = this.#lookahead.retry(task.position, ending);
      const end: End = isRetried ? { kind: 'UNTOUCHED' } : ending;
      return { task, end };
    });
    while (endings.length > 0) {
      const page = endings.splice(0, entriesPerPage);
      await Promise.all(page.map(({ task, end }) => this.#noteFailure(task, end)));
      rollout = await this.#save((it) => page.reduce((next, { task, end }) => withEnd(next, task, end), it));
      const released = page.filter(
        ({ end }) => end.kind === 'UNTOUCHED' || end.result.result !== 'UNFINISHED',
      );
      await Promise.all(
        released.map(({ task }) => task.held && this.#context.store.release(task.identity, task.held)),
      );
    }
    return rollout;
  }

  /** It precedes the result, so that a reader of the result also finds the failure in the site's index. */
  async #noteFailure({ identity, held }: Task, end: End): Promise<void> {
    if (end.kind !== 'RESULT' || end.result.result !== 'FAILED') return;
    if (held?.claim.operation === 'UPDATE' && held.claim.receipt)
      await this.#context.noteFailure?.(identity, held.claim.receipt);
  }

  /** Returns false if the rollout still has work. */
  async #end(): Promise<boolean> {
    const { clock, log } = this.#context;
    const rollout = await this.#save((it) => ended(it, clock.now()));
    if (isActive(rollout)) return false;
    const { id, operation, state, stop, counts } = rollout;
    const totals = {
      succeeded: counts.SUCCEEDED,
      failed: counts.FAILED,
      absent: absentPositions(rollout).length,
      untouched: untouchedCount(rollout),
    };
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
