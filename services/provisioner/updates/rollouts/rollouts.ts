// Starts, stops and resumes rollouts, and takes over those whose driver has left the cluster or was restarted.

import { v7 } from 'uuid';
import { waitAtMost } from '../../../../shared/async/clock.ts';
import { repeat } from '../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import { ControlError } from '../../model/control-error.ts';
import { CatchUp } from './catch-up.ts';
import type { RolloutContext } from './context.ts';
import { Driver } from './driver.ts';
import { hasEditedNextNode, isEdited } from './planned.ts';
import {
  catchUpDeadline,
  isActive,
  isRestored,
  profilesChanged,
  type Rollout,
  type Stop,
} from './rollout.ts';
import { creationMs } from './rollout-store.ts';
import { liveInstances, watchMembers } from './takeover.ts';
import { stopping } from './transitions.ts';

export interface RolloutRequest
  extends Pick<
    Rollout,
    | 'operation'
    | 'batchSize'
    | 'maxFailures'
    | 'waitMs'
    | 'force'
    | 'revision'
    | 'allowRemoval'
    | 'isNamed'
    | 'change'
  > {
  /** A UUIDv7 that no rollout has. By default a new one is generated. */
  readonly id?: string;
  readonly identities: readonly string[];
  /** In the order of `identities`. */
  readonly fingerprints?: readonly string[];
  /** The planned profile of each node, in the order of `identities`. It is empty for the helper's nodes. */
  readonly profiles?: readonly string[];
}

/** A part of a selection whose identities are in ascending order. */
export interface RolloutPart extends Omit<RolloutRequest, 'profiles' | 'change'> {
  /** Empty in the first part. */
  readonly id: string;
  readonly offset: number;
  /** The size of the whole selection. */
  readonly nodes: number;
}

/**
 * The running rollouts, and separately the unfinished uploads of UploadRollout.
 * @limit rollouts `RESOURCE_EXHAUSTED`, `ROLLOUTS_LIMIT`.
 */
const maxActive = 100;
/** An upload ends well before any member may delete its pages. */
const maxUploadMs = creationMs / 2;
const catchUpIntervalMs = { busy: 5_000, idle: 15_000 };
const closeWaitMs = 1_000;
const loggedChanges = { START: 'started', STOP: 'stopped', CANCEL_MISSED: 'stopped', RESUME: 'resumed' };

/** Methods reject with a ControlError or the store's error, and return undefined for an unknown ID. */
export class Rollouts {
  readonly #context: RolloutContext;
  readonly #closed = new AbortController();
  readonly #drivers = new Map<string, Promise<void>>();

  constructor(context: Omit<RolloutContext, 'signal'>) {
    this.#context = { ...context, signal: this.#closed.signal };
  }

  async start(request: RolloutRequest, by: string): Promise<Rollout> {
    const indexes = new Map(request.identities.map((identity, index) => [identity, index]));
    const identities = [...indexes.keys()].sort();
    const sorted = (list: readonly string[] = []) =>
      identities.flatMap((identity) => list[indexes.get(identity) ?? 0] ?? []);
    const fingerprints = sorted(request.fingerprints);
    const profiles = sorted(request.profiles);
    const rollout = await this.#prepare(
      { ...request, identities, fingerprints, profiles },
      identities.length,
      by,
    );
    await this.#context.store.create(rollout, identities, fingerprints, profiles);
    this.#audit('START', rollout, by);
    this.#drive(rollout.id, true);
    return rollout;
  }

  /** Stores a part of a selection. The returned rollout is HIDDEN until the last part starts it. */
  async upload(part: RolloutPart, by: string): Promise<Rollout> {
    const { store, membership } = this.#context;
    const { offset, identities, fingerprints = [] } = part;
    const draft = offset === 0 ? await this.#beginUpload(part, by) : await this.#continueUpload(part);
    if (!(await store.addNodes(draft.id, offset, identities, fingerprints)))
      throw uploadError('it was already sent');
    if (offset + identities.length < draft.nodes) return draft;
    await this.#checkMayRun(await hasEditedNextNode(this.#context, draft));
    const rollout: Rollout = { ...draft, state: 'RUNNING', driver: membership.self.instance, startedBy: by };
    await store.change(rollout.id, () => rollout);
    this.#audit('START', rollout, by);
    this.#drive(rollout.id, true);
    return rollout;
  }

  async #beginUpload(
    { id: _id, offset: _offset, nodes, ...request }: RolloutPart,
    by: string,
  ): Promise<Rollout> {
    const { store } = this.#context;
    await this.#prune();
    if ((await store.list()).filter(isDraft).length >= maxActive) {
      const message = `${maxActive} uploads of rollouts are unfinished; each is deleted after an hour`;
      throw new ControlError('QUEUE_FULL', 'ROLLOUTS_LIMIT', message);
    }
    const rollout = await this.#prepare(request, nodes, by);
    await store.createHidden(rollout);
    return { ...rollout, state: 'HIDDEN' };
  }

  async #continueUpload({
    id,
    offset,
    nodes,
    operation,
    identities,
    fingerprints = [],
  }: RolloutPart): Promise<Rollout> {
    const { store, clock } = this.#context;
    const draft = await store.change(id, (it) => it);
    if (draft === undefined || !isDraft(draft) || clock.now() - draft.startedAt > maxUploadMs)
      throw uploadError('its upload is unknown, complete or expired');
    const hasFingerprints = fingerprints.length > 0;
    if (draft.nodes !== nodes || draft.operation !== operation || draft.hasFingerprints !== hasFingerprints)
      throw uploadError('its options differ from those of the first part');
    const previous = await store.identityBefore(id, offset);
    if (previous === undefined || previous >= (identities[0] ?? ''))
      throw uploadError('it does not follow the previous part');
    return draft;
  }

  /** Returns a new rollout if it may run. The request has at least its first node. */
  async #prepare(
    { id = v7(), identities, fingerprints = [], profiles = [], ...request }: RolloutRequest,
    nodes: number,
    by: string,
  ): Promise<Rollout> {
    const { membership, catchUpMs, clock } = this.#context;
    const isUpdate = request.operation === 'UPDATE';
    const revision = isUpdate ? request.revision || this.#context.revision() : '';
    const rollout: Rollout = {
      ...request,
      id,
      state: 'RUNNING',
      driver: membership.self.instance,
      startedBy: by,
      startedAt: clock.now(),
      resumedBy: '',
      revision,
      publishedBy: this.#context.publishedBy?.(revision),
      hasFingerprints: fingerprints.length > 0,
      hasProfiles: profiles.length > 0,
      storeId: this.#context.storeId(),
      catchUpUntil: isUpdate && catchUpMs > 0 ? clock.now() + catchUpMs : undefined,
      nodes,
      counts: { SUCCEEDED: 0, FAILED: 0, SKIPPED: 0, UNFINISHED: 0 },
      failures: 0,
      batch: 0,
      open: [],
      returned: [],
      next: 0,
      pages: 0,
      recent: [],
    };
    await this.#checkMayRun(await isEdited(this.#context, rollout, identities[0], fingerprints[0]));
    return rollout;
  }

  async stop(
    id: string,
    by: string,
    stop: Stop = { reason: 'OPERATOR', message: `requested by ${by}` },
  ): Promise<Rollout | undefined> {
    const { store } = this.#context;
    const found = await store.get(id);
    if (found === undefined || (found.state !== 'RUNNING' && !this.#isWaiting(found))) return found;
    const rollout = await store.change(id, (it) =>
      it.state === 'FINISHED' ? { ...it, catchUpUntil: undefined } : stopping(it, stop),
    );
    this.#audit(found.state === 'FINISHED' ? 'CANCEL_MISSED' : 'STOP', found, by);
    return rollout;
  }

  /** Stops a rollout, and ends the report of its remaining work. */
  async abandon(id: string, by: string): Promise<Rollout | undefined> {
    const found = await this.stop(id, by);
    if (found === undefined || found.isAbandoned) return found;
    const rollout = await this.#context.store.change(id, (it) => ({ ...it, isAbandoned: true }));
    this.#context.log.info(
      { event: 'rollout_abandoned', rollout: id, by },
      'rollout abandoned by an operator',
    );
    return rollout;
  }

  async resume(id: string, by: string): Promise<Rollout | undefined> {
    const { store, membership } = this.#context;
    const found = await store.get(id);
    if (found === undefined || found.state === 'RUNNING') return found;
    if (found.state !== 'STOPPED') {
      const problem = found.state === 'FINISHED' ? 'has finished' : 'is still stopping; try again';
      throw new ControlError('NOT_NOW', 'ROLLOUT_NOT_STOPPED', `rollout ${id} ${problem}`);
    }
    await this.#checkMayRun(await hasEditedNextNode(this.#context, found));
    const storeId = this.#context.storeId();
    const fresh = {
      storeId,
      // A decision from before a restore does not cover content that is newer than the store.
      ...(isRestored(found, storeId) && { catchUpUntil: undefined, isNamed: undefined }),
      driver: membership.self.instance,
      resumedBy: by,
      failures: 0,
      hasFirstNodeFailed: undefined,
      isAbandoned: undefined,
      stop: undefined,
      endedAt: undefined,
    };
    await store.change(id, (it) => (it.state === 'STOPPED' ? { ...it, ...fresh, state: 'RUNNING' } : it));
    this.#audit('RESUME', found, by);
    this.#drive(id, true);
    return { ...found, ...fresh, state: 'RUNNING' };
  }

  /** Takes over rollouts and delivers missed updates until `close`. Call it once this member has joined. Never rejects. */
  async watch(): Promise<void> {
    await Promise.all([watchMembers(this.#context, () => this.#takeOver()), this.#watchAbsentNodes()]);
  }

  async #watchAbsentNodes(): Promise<void> {
    const { store, membership, catchUpMs, clock, signal, log } = this.#context;
    if (catchUpMs <= 0) return;
    const catchUp = new CatchUp(this.#context);
    const warning = new ThrottledWarning(clock, (message) =>
      log.warn({ event: 'catch_up_delayed' }, message),
    );
    let isBusy = true;
    const everyMs = () => catchUpIntervalMs[isBusy ? 'busy' : 'idle'];
    await repeat(this.#context, { everyMs, waitsFirst: true }, async () => {
      try {
        const rollouts = membership.hasLease ? await store.list() : [];
        isBusy = rollouts.some((each) => isActive(each) || this.#isWaiting(each));
        await catchUp.scan(rollouts, (id) => this.#drive(id, false));
      } catch (error) {
        if (!signal.aborted)
          warning.record(() => `cannot check for missed updates; retrying: ${messageOf(error)}`);
      }
    });
  }

  /** Sends no more requests, and leaves the rollouts to the next process or to another member. */
  close(): Promise<void> {
    this.#closed.abort();
    return waitAtMost(this.#context.clock, closeWaitMs, Promise.all(this.#drivers.values()));
  }

  async #takeOver(): Promise<void> {
    const { store, membership, log } = this.#context;
    const { instance } = membership.self;
    const isOrphan = (it: Rollout) => isActive(it) && !liveInstances(membership).includes(it.driver);
    for (const found of (await store.list()).filter(isActive)) {
      const { id } = found;
      const rollout = await store.change(id, (it) => (isOrphan(it) ? { ...it, driver: instance } : it));
      if (rollout?.driver !== instance || (found.driver === instance && this.#drivers.has(id))) continue;
      log.info({ event: 'rollout_taken_over', rollout: id }, 'this process continues a rollout');
      this.#drive(id, false);
    }
  }

  /** Waits for this process's previous driver of the rollout, because the fence does not distinguish the two. */
  #drive(id: string, isRequested: boolean): void {
    const { log, signal } = this.#context;
    const run = async (previous: Promise<void> | undefined) => {
      await previous;
      await new Driver(this.#context, id, isRequested).run();
      if (this.#drivers.get(id) === running) this.#drivers.delete(id);
      if (!signal.aborted) await this.#prune().catch(logFailure);
    };
    const logFailure = (error: unknown) =>
      log.warn({ event: 'rollouts_not_pruned', error: messageOf(error) }, 'cannot delete old rollouts');
    const running = run(this.#drivers.get(id));
    this.#drivers.set(id, running);
  }

  #prune(): Promise<void> {
    const { store, clock, unresolved } = this.#context;
    return store.prune(clock.now(), (it) => this.#isWaiting(it), unresolved);
  }

  #isWaiting(rollout: Rollout): boolean {
    return catchUpDeadline(rollout, this.#context) !== undefined;
  }

  async #checkMayRun(hasEditedNode: boolean): Promise<void> {
    const { store } = this.#context;
    if (hasEditedNode) throw new ControlError('NOT_NOW', 'PROFILES_CHANGED', profilesChanged.message);
    if ((await store.list()).filter(isActive).length < maxActive) return;
    const message = `${maxActive} rollouts are running; wait for one, or stop one with "slipway rollout stop ID"`;
    throw new ControlError('QUEUE_FULL', 'ROLLOUTS_LIMIT', message);
  }

  #audit(action: keyof typeof loggedChanges, { id, operation, nodes }: Rollout, by: string): void {
    this.#context.events.publish({ type: 'ROLLOUT_COMMAND', action, by, rollout: id, operation, nodes });
    const change = loggedChanges[action];
    const fields = { event: `rollout_${change}`, rollout: id, operation, nodes, by };
    this.#context.log.info(fields, `rollout ${change} by an operator`);
  }
}

/** A hidden rollout that has ended is being deleted. */
function isDraft({ state, endedAt }: Rollout): boolean {
  return state === 'HIDDEN' && endedAt === undefined;
}

function uploadError(why: string): ControlError {
  return new ControlError(
    'NOT_NOW',
    'UPLOAD_MISMATCH',
    `cannot add a part to the rollout: ${why}; check "slipway rollout list", and start it again`,
  );
}
