// Publishes one event when a problem starts, escalates or ends. The announced problems are stored with the members that
// see them, so that neither another member nor a restart repeats an event.

import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { ProblemKind } from '../../../../shared/attention/kinds.ts';
import { clip } from '../../../../shared/text.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import { problemKey, type SiteProblem, severities } from '../../model/problem.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { siteEntry } from '../../state/store/space.ts';

export interface AnnouncerOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly store: KeyedStore;
  /** This member's name. Empty without a cluster. */
  readonly member: string;
  readonly isLive: (member: string) => boolean;
}

export interface ObservedProblem extends SiteProblem {
  /** True if only the site's status shows it. It then has the delay of a routine kind, and never escalates. */
  readonly isFromStatus?: boolean;
  /** The subjects that have the same cause. It continues the announcement of the first one that has any. */
  readonly aliases?: readonly string[];
}

/** Times are monotonic milliseconds. */
interface Tracked {
  readonly problem: SiteProblem;
  readonly since: number;
  readonly seenAt: number;
  /** How long the problem must last before it starts. */
  readonly delayMs: number;
  /** How long the problem must be absent before it ends. */
  readonly quietMs: number;
  /** The highest recent result of {@link levelOf}, and when it was last seen. */
  readonly peak: { readonly level: number; readonly at: number };
}

const text = z.string();
export const problemSchema = z.object({
  kind: text,
  subject: text,
  severity: z.enum(severities),
  message: text,
  advice: text,
});
/** `levels` has an entry for each member that sees the problem. */
export const announcedSchema = z
  .array(z.object({ problem: problemSchema, levels: z.array(z.tuple([text, z.number()])) }))
  .catch([]);

/** A routine restart, an edit or a change that undoes itself causes these kinds briefly. */
const routineKinds: readonly string[] = [
  'DISCOVERY_UNREACHABLE',
  'LEASE_LAPSED',
  'MEMBER_DOWN',
  'MEMBERS_DIFFER',
  'ROLLOUT_UNRESOLVED',
] satisfies ProblemKind[];
export const startDelayMs = { routine: 30_000, other: 4_000 } as const;
/** The quiet period grows each time that a problem returns within `maxMs`, which damps flapping. */
export const quiet = { initialMs: 30_000, factor: 10, maxMs: 3_600_000 } as const;
/** A member's problems outlast its restart. */
const absentMemberMs = 5 * 60_000;
/** The message in a problem's event. @limit store It is truncated. */
const maxMessageBytes = 1_024;

export class ProblemAnnouncer {
  readonly #options: AnnouncerOptions;
  readonly #createdAt: number;
  readonly #current = new Map<string, Tracked>();
  readonly #ended = new Map<string, Tracked>();
  readonly #memberSeenAt = new Map<string, number>();
  /** The keys that the store had when it was last read. */
  #storedKeys: ReadonlySet<string> = new Set();

  constructor(options: AnnouncerOptions) {
    this.#options = options;
    this.#createdAt = options.clock.monotonic();
  }

  /** The problems that have lasted long enough to be announced, and have not ended. */
  get started(): SiteProblem[] {
    return [...this.#current.values()].filter(hasStarted).map((each) => each.problem);
  }

  /** Debounces the current problems. Call it every few seconds. If several have one key, the first counts. */
  observe(problems: readonly ObservedProblem[]): void {
    const now = this.#options.clock.monotonic();
    for (const [key, { seenAt }] of this.#ended) if (now - seenAt > quiet.maxMs) this.#ended.delete(key);
    const isStoreUnwritable = problems.some(({ kind }) => kind === 'STORE_UNWRITABLE');
    const seen = new Set<string>();
    for (const observed of problems) {
      const found = { ...observed, subject: this.#subjectOf(observed) };
      const key = problemKey(found);
      if (seen.has(key)) continue;
      // A log that is dropping events would drop this announcement too, so it waits for the store.
      if (found.kind === 'EVENTS_LOST' && isStoreUnwritable && !this.#storedKeys.has(key)) continue;
      seen.add(key);
      this.#current.set(key, this.#track(key, found, now));
    }
    for (const [key, tracked] of this.#current) {
      if (now - tracked.seenAt <= (hasStarted(tracked) ? tracked.quietMs : 0)) continue;
      this.#current.delete(key);
      if (hasStarted(tracked)) this.#ended.set(key, tracked);
    }
  }

  /** Stores and publishes the changes. After a conflict, the next call retries them. @throws the store's error */
  async announce(): Promise<void> {
    const { store, events, member } = this.#options;
    const entry = siteEntry(store, 'problems', announcedSchema);
    const { value: before = [], version } = (await entry.read()) ?? {};
    const announced = new Map(before.map((each) => [problemKey(each.problem), each]));
    this.#storedKeys = new Set(announced.keys());
    const changes: ProvisioningEvent[] = [];
    for (const [key, tracked] of this.#current) {
      const { problem, peak } = tracked;
      const levels = announced.get(key)?.levels ?? [];
      if (!hasStarted(tracked) || levels.some(([, level]) => level >= peak.level)) continue;
      announced.set(key, { ...announced.get(key), problem, levels });
      changes.push({ type: 'PROBLEM_STARTED', ...problem, members: [member].filter(Boolean) });
    }
    const after: typeof before = [];
    for (const [key, stored] of announced) {
      const { problem, levels } = stored;
      const seenBy = new Map(levels.filter(([name]) => this.#mayStillSee(name)));
      const own = this.#current.get(key);
      if (own) {
        // A level that this member has yet to announce must not be stored.
        const limit = hasStarted(own) ? own.peak.level : Math.max(...levels.map(([, level]) => level));
        seenBy.set(member, Math.max(Math.min(own.peak.level, limit), seenBy.get(member) ?? 0));
      }
      if (seenBy.size > 0) after.push({ ...stored, levels: [...seenBy].sort() });
      else
        changes.push({ type: 'PROBLEM_ENDED', ...problem, members: levels.flatMap(([name]) => name || []) });
    }
    if (isDeepStrictEqual(before, after)) return;
    if (await entry.write(after, version)) for (const event of changes) events.publish(event);
  }

  #track(key: string, found: ObservedProblem, now: number): Tracked {
    const known = this.#current.get(key);
    // The status is polled less often, so it can still show the early stage of a listed problem that has just gone.
    if (found.isFromStatus && known && hasStarted(known)) return { ...known, seenAt: now };
    const problem = problemSchema.parse({ ...found, message: clip(found.message, maxMessageBytes) });
    const last = this.#ended.get(key);
    const quietMs = last ? Math.min(last.quietMs * quiet.factor, quiet.maxMs) : quiet.initialMs;
    const level = levelOf(found);
    const keepsPeak = known && known.peak.level > level && now - known.peak.at < quiet.maxMs;
    const peak = keepsPeak ? known.peak : { level, at: now };
    return { since: now, quietMs, ...known, problem, peak, delayMs: startDelayOf(found), seenAt: now };
  }

  #subjectOf({ kind, subject, aliases = [] }: ObservedProblem): string {
    const isTracked = (key: string) => this.#current.has(key) || this.#storedKeys.has(key);
    return aliases.find((alias) => isTracked(problemKey({ kind, subject: alias }))) ?? subject;
  }

  #mayStillSee(name: string): boolean {
    const { member, isLive, clock } = this.#options;
    const now = clock.monotonic();
    // A new process needs time to find the problems of its predecessor again.
    if (name === member) return now - this.#createdAt < quiet.initialMs;
    if (isLive(name)) this.#memberSeenAt.set(name, now);
    return now - (this.#memberSeenAt.get(name) ?? this.#createdAt) < absentMemberMs;
  }
}

function hasStarted({ since, seenAt, delayMs }: Tracked): boolean {
  return seenAt - since >= delayMs;
}

function startDelayOf({ kind, isFromStatus }: ObservedProblem): number {
  return startDelayMs[isFromStatus || routineKinds.includes(kind) ? 'routine' : 'other'];
}

/** A problem escalates with each higher severity, and at 10, 100 and 1,000 nodes and so on. */
export function levelOf({ severity, affected = 1 }: SiteProblem): number {
  return severities.indexOf(severity) + Math.floor(Math.log10(affected));
}
