// Finds the nodes that rollouts have yet to update, for their diagnosis.

import type { MissedUpdate } from '../../model/node-record.ts';
import type { RolloutState } from '../../monitoring/diagnosis/site-watch.ts';
import type { AbsentUpdate } from '../../monitoring/diagnosis/subject.ts';
import type { RolloutSite } from './context.ts';
import { catchUpDeadline, type Rollout } from './rollout.ts';

type Site = Pick<RolloutSite, 'store' | 'storeId' | 'catchUpMs' | 'clock'>;
type Positions = ReadonlyMap<string, number>;

export class PendingUpdates {
  readonly #site: Site;
  #missed: { readonly key: string; readonly updates: RolloutState['missedUpdates'] } | undefined;
  /** The selection of each running rollout. It never changes, so it is read once. */
  #selections = new Map<string, Positions>();

  constructor(site: Site) {
    this.#site = site;
  }

  /** @throws the store's error */
  async load(): Promise<RolloutState> {
    const all = await this.#site.store.list();
    const updates = all.filter(({ operation, state }) => operation === 'UPDATE' && state !== 'HIDDEN');
    const running = updates.filter(({ state, stop }) => state === 'RUNNING' && !stop);
    return {
      missedUpdates: await this.#missedUpdates(updates.filter(({ absent }) => absent !== undefined)),
      queuedIn: await this.#queues(running),
      running: running.map(({ id }) => id),
    };
  }

  async #missedUpdates(newestFirst: readonly Rollout[]): Promise<RolloutState['missedUpdates']> {
    const deadlines = newestFirst.map((rollout) => catchUpDeadline(rollout, this.#site));
    const key = JSON.stringify([newestFirst.map(({ id, absent }) => [id, absent]), deadlines]);
    if (this.#missed?.key === key) return this.#missed.updates;
    const updates = new Map<string, AbsentUpdate>();
    for (const [index, rollout] of newestFirst.entries()) {
      const missed = { ...missedUpdateOf(rollout), catchUpUntil: deadlines[index] };
      for (const { identity } of await this.#site.store.absentNodes(rollout))
        if (!updates.has(identity)) updates.set(identity, missed);
    }
    this.#missed = { key, updates };
    return updates;
  }

  async #queues(running: readonly Rollout[]): Promise<RolloutState['queuedIn']> {
    const selections = new Map<string, Positions>();
    for (const rollout of running)
      selections.set(rollout.id, this.#selections.get(rollout.id) ?? (await this.#positionsOf(rollout)));
    this.#selections = selections;
    const queues = running.map(({ id, next, returned }) => ({ id, next, returned: new Set(returned) }));
    return (identity) =>
      queues.find(({ id, next, returned }) => {
        const position = selections.get(id)?.get(identity);
        return position !== undefined && (position >= next || returned.has(position));
      })?.id;
  }

  async #positionsOf({ id, nodes }: Rollout): Promise<Positions> {
    const identities = await this.#site.store.identities(
      id,
      Array.from({ length: nodes }, (_, position) => position),
    );
    const positions = new Map<string, number>();
    for (const [position, identity] of identities.entries()) positions.set(identity, position);
    return positions;
  }
}

export function missedUpdateOf({ id, startedAt, force }: Rollout): MissedUpdate {
  return { rollout: id, at: startedAt, force };
}
