// Starts, stops and resumes rollouts, and takes over those whose driver has left the cluster or was restarted.

import { v7 } from 'uuid';
import { sleep, waitAtMost } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import { ControlError } from '../../operator/control-error.js';
import { Driver, type DriverContext, stopping } from './driver.js';
import { isActive, profilesChanged, type Rollout } from './rollout.js';

export interface RolloutRequest
  extends Pick<Rollout, 'operation' | 'batchSize' | 'maxFailures' | 'waitMs' | 'force' | 'revision'> {
  readonly identities: readonly string[];
}

const maxActive = 100;
const membersCheckMs = 1_000;
/** The store is also scanned whenever the members change. */
const scanIntervalMs = 30_000;
const closeWaitMs = 1_000;

/** Methods reject with a ControlError or the store's error, and return undefined for an unknown ID. */
export class Rollouts {
  readonly #context: DriverContext;
  readonly #closed = new AbortController();
  readonly #drivers = new Map<string, Promise<void>>();

  constructor(context: Omit<DriverContext, 'signal'>) {
    this.#context = { ...context, signal: this.#closed.signal };
  }

  async start({ identities: given, ...request }: RolloutRequest, by: string): Promise<Rollout> {
    const { store, fleet, membership, clock } = this.#context;
    const revision = request.operation === 'UPDATE' ? request.revision || fleet.revision() : '';
    await this.#checkMayRun({ ...request, revision });
    const identities = [...new Set(given)].sort();
    const rollout: Rollout = {
      ...request,
      id: v7(),
      state: 'RUNNING',
      driver: membership.self.instance,
      startedBy: by,
      startedAt: clock.now(),
      resumedBy: '',
      revision,
      nodes: identities.length,
      counts: { SUCCEEDED: 0, FAILED: 0, SKIPPED: 0, UNFINISHED: 0 },
      failures: 0,
      batch: 0,
      open: [],
      returned: [],
      next: 0,
      pages: 0,
      recent: [],
    };
    await store.create(rollout, identities);
    this.#log('started', rollout, by);
    this.#drive(rollout.id, true);
    return rollout;
  }

  async stop(id: string, by: string): Promise<Rollout | undefined> {
    const { store } = this.#context;
    const found = await store.get(id);
    if (found?.state !== 'RUNNING') return found;
    const rollout = await store.change(id, (it) =>
      stopping(it, { reason: 'OPERATOR', message: `requested by ${by}` }),
    );
    this.#log('stopped', found, by);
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
    await this.#checkMayRun(found);
    const fresh = {
      driver: membership.self.instance,
      resumedBy: by,
      failures: 0,
      stop: undefined,
      endedAt: undefined,
    };
    await store.change(id, (it) => (it.state === 'STOPPED' ? { ...it, ...fresh, state: 'RUNNING' } : it));
    this.#log('resumed', found, by);
    this.#drive(id, true);
    return { ...found, ...fresh, state: 'RUNNING' };
  }

  /** Takes over rollouts until `close`. Call it once this member has joined its cluster. Never rejects. */
  async watch(): Promise<void> {
    const { membership, clock, signal } = this.#context;
    let scanned = { members: '', at: Number.NEGATIVE_INFINITY };
    while (!signal.aborted) {
      const scan = { members: this.#liveInstances().join(), at: clock.monotonic() };
      const isDue = scan.members !== scanned.members || scan.at - scanned.at >= scanIntervalMs;
      // The store logs its own outages.
      if (isDue && membership.hasLease)
        scanned = await this.#takeOver().then(
          () => scan,
          () => scanned,
        );
      await sleep(clock, membersCheckMs, signal).catch(() => {});
    }
  }

  /** Sends no more requests, and leaves the rollouts to the next process or to another member. */
  close(): Promise<void> {
    this.#closed.abort();
    return waitAtMost(this.#context.clock, closeWaitMs, Promise.all(this.#drivers.values()));
  }

  async #takeOver(): Promise<void> {
    const { store, membership, log } = this.#context;
    const { instance } = membership.self;
    const isOrphan = (it: Rollout) => isActive(it) && !this.#liveInstances().includes(it.driver);
    for (const found of (await store.list()).filter(isActive)) {
      const { id } = found;
      const rollout = await store.change(id, (it) => (isOrphan(it) ? { ...it, driver: instance } : it));
      if (rollout?.driver !== instance || (found.driver === instance && this.#drivers.has(id))) continue;
      log.info({ event: 'rollout_taken_over', rollout: id }, 'this process continues a rollout');
      this.#drive(id, false);
    }
  }

  #liveInstances(): string[] {
    const { members } = this.#context.membership.view;
    return members.filter(({ state }) => state !== 'DOWN').map(({ instance }) => instance);
  }

  /** Waits for this process's previous driver of the rollout, because the fence does not distinguish the two. */
  #drive(id: string, isRequested: boolean): void {
    const { store, clock, log, signal } = this.#context;
    const run = async (previous: Promise<void> | undefined) => {
      await previous;
      await new Driver(this.#context, id, isRequested).run();
      if (this.#drivers.get(id) === running) this.#drivers.delete(id);
      if (!signal.aborted) await store.prune(clock.now()).catch(logFailure);
    };
    const logFailure = (error: unknown) =>
      log.warn({ event: 'rollouts_not_pruned', error: messageOf(error) }, 'cannot delete old rollouts');
    const running = run(this.#drivers.get(id));
    this.#drivers.set(id, running);
  }

  async #checkMayRun({ operation, revision }: Pick<Rollout, 'operation' | 'revision'>): Promise<void> {
    const { store, fleet } = this.#context;
    if (operation === 'UPDATE' && revision !== fleet.revision())
      throw new ControlError('NOT_NOW', profilesChanged.reason, profilesChanged.message);
    if ((await store.list()).filter(isActive).length < maxActive) return;
    const message = `${maxActive} rollouts are running; wait for one, or stop one with "slipway rollout stop ID"`;
    throw new ControlError('QUEUE_FULL', 'ROLLOUTS_LIMIT', message);
  }

  #log(change: 'started' | 'stopped' | 'resumed', { id, operation, nodes }: Rollout, by: string): void {
    const fields = { event: `rollout_${change}`, rollout: id, operation, nodes, by };
    this.#context.log.info(fields, `rollout ${change} by an operator`);
  }
}
