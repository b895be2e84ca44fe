// Publishes one event when a cause in the fleet starts, spreads or ends. Every member sees the whole fleet, and stores
// what it announces, so that neither another member nor a restart repeats an event.
//
// A cause starts once it has lasted for 30 s. Nodes that join it within 15 minutes of an announcement belong to that
// announcement, unless they fail with another rollout or revision. Later ones are announced again, so that a node that is
// gone for good hides no other. A cause ends once complete views have lacked it for 30 s. It does not end if its nodes
// have only moved to another cause. For example, a silent node counts as a node with expired credentials once they expire,
// but it is still silent.

import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { FleetCause, FleetView } from '../../model/attention.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import { problemKey } from '../../model/problem.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { siteEntry } from '../../state/store/space.ts';
import { levelOf, problemSchema, quiet, startDelayMs } from './announcer.ts';

export interface FleetAnnouncerOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly store: KeyedStore;
  /** This member's name. Empty without a cluster. */
  readonly member: string;
}

const announcementSchema = z.object({
  problem: problemSchema,
  /** When its last event was published, in Unix milliseconds. */
  at: z.number(),
  level: z.number(),
  origins: z.array(z.string()),
  evidence: z.string(),
  /** The number of nodes that it covers now. */
  affected: z.number(),
  /** The number of hidden nodes with its evidence that have not come from this cause. */
  hidden: z.number(),
  /** How long the cause must be absent before it ends. */
  quietMs: z.number(),
  /** An ended announcement is kept for a while, to recognise a cause that flaps. */
  hasEnded: z.boolean(),
});
export const fleetAnnouncementsSchema = z.array(announcementSchema).catch([]);

type Announcement = z.infer<typeof announcementSchema>;

/** The pause between two views. */
export const viewIntervalMs = 10_000;
const viewsToStart = 1 + startDelayMs.routine / viewIntervalMs;
const sameIncidentMs = 15 * 60_000;

export class FleetAnnouncer {
  readonly #options: FleetAnnouncerOptions;
  /** The latest views, oldest first. */
  #views: readonly FleetView[] = [];
  /** By key: the number of complete views that have lacked an announced cause since it was last seen. */
  readonly #absences = new Map<string, number>();

  constructor(options: FleetAnnouncerOptions) {
    this.#options = options;
  }

  /** Stores and publishes the changes. After a conflict, the next call retries them. @throws the store's error */
  async announce(view: FleetView): Promise<void> {
    const { store, events, clock, member } = this.#options;
    this.#views = [...this.#views, view].slice(-viewsToStart);
    const entry = siteEntry(store, 'attention', fleetAnnouncementsSchema);
    const { value: before = [], version } = (await entry.read()) ?? {};
    const now = clock.now();
    const members = [member].filter(Boolean);
    const kept = before.filter(({ hasEnded, at }) => !hasEnded || now - at < quiet.maxMs);
    const announced = new Map(kept.map((each) => [problemKey(each.problem), each]));
    const changes: ProvisioningEvent[] = [];
    for (const [key, cause] of view.causes) {
      const last = announced.get(key);
      if (!isNews({ ...cause, affected: this.#lastingCount(key) }, last, now)) continue;
      const next = announcementOf(cause, last, view, now);
      announced.set(key, next);
      changes.push({ type: 'PROBLEM_STARTED', ...next.problem, members });
    }
    for (const [key, last] of announced) {
      if (last.hasEnded) continue;
      const hasEnded = this.#noteAbsence(key, last, view) > last.quietMs;
      announced.set(key, hasEnded ? { ...last, hasEnded, at: now } : this.#recounted(key, last, view));
      if (hasEnded) changes.push({ type: 'PROBLEM_ENDED', ...last.problem, members });
    }
    for (const key of this.#absences.keys()) if (!announced.has(key)) this.#absences.delete(key);
    const after = [...announced.values()];
    if (isDeepStrictEqual(before, after)) return;
    if (await entry.write(after, version)) for (const event of changes) events.publish(event);
  }

  #counts(key: string): number[] {
    return this.#views.map(({ causes }) => causes.get(key)?.affected ?? 0);
  }

  /** Returns the number of nodes that the cause has had throughout the latest views. */
  #lastingCount(key: string): number {
    return this.#views.length < viewsToStart ? 0 : Math.min(...this.#counts(key));
  }

  /** Returns for how many milliseconds complete views have lacked the cause. */
  #noteAbsence(key: string, { evidence, hidden }: Announcement, view: FleetView): number {
    const lasts = view.causes.has(key) || hiddenCount(view, evidence) > hidden;
    const earlier = this.#absences.get(key) ?? 0;
    const absences = lasts ? 0 : earlier + Number(view.isComplete(evidence));
    this.#absences.set(key, absences);
    return absences * viewIntervalMs;
  }

  /** Follows the lasting changes of the counts, against which later growth and the end are measured. */
  #recounted(key: string, last: Announcement, view: FleetView): Announcement {
    const grown = Math.max(last.affected, this.#lastingCount(key));
    const isComplete = this.#views.every((each) => each.isComplete(last.evidence));
    if (!isComplete || this.#views.length < viewsToStart) return { ...last, affected: grown };
    const affected = Math.min(grown, Math.max(...this.#counts(key)));
    const hiddenNow = hiddenCount(view, last.evidence);
    const hasAllNodes = (view.causes.get(key)?.affected ?? -1) >= affected;
    return { ...last, affected, hidden: hasAllNodes ? hiddenNow : Math.min(last.hidden, hiddenNow) };
  }
}

/** @param cause has the count that has lasted */
function isNews(cause: FleetCause, last: Announcement | undefined, now: number): boolean {
  if (cause.affected === 0) return false;
  if (last === undefined || last.hasEnded || levelOf(cause) > last.level) return true;
  // The longer quiet period of a cause that flaps must not hide other nodes.
  if (last.affected === 0 && last.quietMs > quiet.initialMs) return cause.message !== last.problem.message;
  if (cause.affected <= last.affected) return false;
  const hasNewOrigin = cause.origins.some((origin) => !last.origins.includes(origin));
  return hasNewOrigin || Math.abs(now - last.at) >= sameIncidentMs;
}

function announcementOf(
  cause: FleetCause,
  last: Announcement | undefined,
  view: FleetView,
  now: number,
): Announcement {
  const { message, origins, evidence, affected } = cause;
  const isFlapping = last?.hasEnded && last.problem.message === message;
  return {
    ...last,
    problem: problemSchema.parse(cause),
    at: now,
    level: levelOf(cause),
    origins: [...origins],
    evidence,
    affected,
    hidden: hiddenCount(view, evidence),
    quietMs: isFlapping ? Math.min(last.quietMs * quiet.factor, quiet.maxMs) : quiet.initialMs,
    hasEnded: false,
  };
}

function hiddenCount({ hidden }: FleetView, evidence: string): number {
  return hidden.get(evidence) ?? 0;
}
