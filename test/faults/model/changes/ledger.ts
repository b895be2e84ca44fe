// Records what was asked of the site, and what reached its nodes. The rules judge the product from this record alone.
// Times are monotonic milliseconds.

import type { ChangeOptions } from '../../../../services/provisioner/updates/changes/change.ts';
import type { Clock } from '../../../../shared/async/clock.ts';
import type { DirectoryDisk } from '../../simulation/directory-disk.ts';
import { type Content, contentOf, paths, type Revision } from './content.ts';
import type { Situation } from './situations.ts';

/** What the admin has seen before applying a change. */
export interface Review {
  readonly at: number;
  /** The nodes to update, including the machines in their first configuration. */
  readonly selected: readonly string[];
  /** The waiting machines that the revision would configure. */
  readonly admitted: readonly string[];
  /** The nodes whose disks had the revision's content at that time. */
  readonly upToDate: readonly string[];
  /** False if the admin's program does not send the review with the change. */
  readonly isSent: boolean;
}

/** A change as its admin has asked for it. An automatic undo has the options of the change that it undoes. */
export interface Intent {
  readonly id: string;
  readonly at: number;
  readonly revision: Revision;
  readonly revisionId: string;
  readonly options: ChangeOptions;
  /** Undefined for an undo. */
  readonly review?: Review;
  /** Undefined without a filter. */
  readonly scope?: readonly string[] | undefined;
  /** True if the admin has gone back to the revision by its ID. */
  readonly isUndo?: boolean;
  readonly undo?: { readonly of: string; readonly isAutomatic: boolean } | undefined;
  /** For an undo: the changes that the site names as withdrawn. */
  withdraws?: readonly string[] | undefined;
  /** When the site acknowledged a stop. It is infinite while the stop has no answer. */
  stoppedAt?: number;
  wasTakenOver?: boolean;
  endedAt?: number;
  /** Why its rollout has stopped. */
  stopReason?: string | undefined;
}

export interface Published {
  readonly intent: Intent;
  readonly at: number;
}

/** A configuration that was sent to a node. */
export interface Delivery {
  readonly identity: string;
  readonly runId: string;
  readonly content: Content;
  readonly at: number;
  /** Undefined for a first configuration. */
  readonly update: { readonly change: Intent; readonly revisionId: string } | undefined;
  /** For a first configuration: the change whose publication has given the waiting machine this content. */
  readonly admittedBy: Intent | undefined;
  /** A rejected payload counts as a hook that has failed. */
  hook?: { readonly hasPassed: boolean; readonly at: number };
  /** When the site emitted the event about the failed hook. */
  reportedAt?: number;
  /** True once the site has the result of the update. */
  hasEnded?: boolean;
}

/** A node that a change's rollout could not reach. */
export interface Absence {
  readonly identity: string;
  readonly change: Intent;
}

/** Something other than content that can keep a change from its nodes. A pause counts until its end. */
export interface Disturbance {
  readonly kind: 'PAUSE' | 'SECRET' | 'RESTORE' | 'UNANSWERED';
  until: number;
}

/** Every member uses a publication or a secret after this long. */
export const reloadMs = 3_000;
/** Every member knows the result of a hook after this long, unless a process is down. */
export const resultLagMs = 3_000;

export class Ledger {
  readonly intents = new Map<string, Intent>();
  /** The changes that the site has stored and kept, oldest first. */
  readonly accepted: Intent[] = [];
  /** Oldest first. */
  readonly publications: Published[] = [];
  readonly deliveries: Delivery[] = [];
  readonly disturbances: Disturbance[] = [];
  readonly absences: Absence[] = [];
  /** By machine: when it first booted, when the site first deferred it, and when the site confirmed it. */
  readonly bootedAt = new Map<string, number>();
  readonly deferredAt = new Map<string, number>();
  readonly confirmedAt = new Map<string, number>();
  /** By machine: the outcome of its last run. */
  readonly lastOutcomes = new Map<string, string>();
  /** By machine: until when it is switched off, which is infinite if it has gone. */
  readonly offUntil = new Map<string, number>();
  readonly disks = new Map<string, DirectoryDisk>();
  /** The latest value is last. */
  readonly secrets: { readonly value: string; readonly at: number }[] = [];
  /** The file in the helper's replies, which is undefined while its backend is down. */
  helperText: string | undefined = 'helper 0';
  readonly reached = new Set<Situation>();
  readonly violations: string[] = [];
  readonly lines: string[] = [];
  readonly #clock: () => Clock;

  constructor(clock: () => Clock) {
    this.#clock = clock;
  }

  get now(): number {
    return this.#clock().monotonic();
  }

  get current(): Intent | undefined {
    return this.publications.at(-1)?.intent;
  }

  /** The updates that have reached Configure, and have no result yet. */
  get running(): Delivery[] {
    return this.deliveries.filter(({ update, hasEnded }) => update !== undefined && !hasEnded);
  }

  onDisk(identity: string): Content {
    const disk = this.disks.get(identity);
    return { config: disk?.read(paths.config), password: disk?.read(paths.password) };
  }

  /** Returns what a revision gives a node with today's secret. */
  wanted(revision: Revision, identity: string): Content {
    return contentOf(revision, identity, this.secrets.at(-1)?.value ?? '');
  }

  deliveriesTo(identity: string): Delivery[] {
    return this.deliveries.filter((each) => each.identity === identity);
  }

  deliveriesOf(change: Intent): Delivery[] {
    return this.deliveries.filter(({ update }) => update?.change === change);
  }

  /** Returns the first configurations that have failed with the content that the change gave waiting machines. */
  failedMachinesOf(change: Intent): Delivery[] {
    return this.deliveries.filter(
      ({ admittedBy, hook }) => admittedBy === change && hook?.hasPassed === false,
    );
  }

  publishedAt(change: Intent): number | undefined {
    return this.publications.find(({ intent }) => intent === change)?.at;
  }

  /** Returns true if the machine has been switched on at all times since then. */
  isOnSince(identity: string, at: number): boolean {
    return (this.offUntil.get(identity) ?? Number.NEGATIVE_INFINITY) < at;
  }

  /** Returns the nodes whose last hook has failed in an update to the revision. */
  failedWith(revisionId: string): string[] {
    return [...this.disks.keys()].filter((identity) => {
      const last = this.deliveriesTo(identity).findLast(({ hook }) => hook !== undefined);
      return last?.hook?.hasPassed === false && last.update?.revisionId === revisionId;
    });
  }

  /** Like {@link failedWith}, but without the results that are still on their way. A change has awaited its own. */
  knownToFailWith(revisionId: string, change: Intent): string[] {
    return this.failedWith(revisionId).filter((identity) => {
      const { update, hook } = this.deliveriesTo(identity).findLast((each) => each.hook !== undefined) ?? {};
      return update?.change === change || (hook?.at ?? 0) <= this.now - resultLagMs;
    });
  }

  /** Returns true if a hook has failed in an update to the revision, even if another revision has repaired that. */
  hasEverFailed(revisionId: string | undefined): boolean {
    return [...this.disks.keys()]
      .flatMap((identity) => this.deliveriesTo(identity))
      .some(
        ({ hook, update }) =>
          hook?.hasPassed === false && update !== undefined && update.revisionId === revisionId,
      );
  }

  isDisturbedSince(at: number, kind?: Disturbance['kind']): boolean {
    return this.disturbances.some((each) => each.until >= at && (kind ?? each.kind) === each.kind);
  }

  /**
   * Returns the publications that an undo withdraws: those after the last one of its revision. The site may go back to
   * an earlier one of that revision if the last one was itself withdrawn.
   */
  withdrawnBy(undo: Intent): Published[] {
    const position = this.accepted.indexOf(undo);
    const earlier = this.publications.filter(
      ({ intent }) => position < 0 || this.accepted.indexOf(intent) < position,
    );
    const undone = earlier.findLastIndex(({ intent }) => intent.revisionId === this.#undoneRevision(undo));
    const isPassedOver = ({ id }: Intent, index: number) =>
      earlier.some(({ intent }) => intent.withdraws?.includes(id)) &&
      earlier.slice(0, index).some(({ intent }) => undo.withdraws?.includes(intent.id));
    const target = earlier
      .slice(0, undone)
      .findLastIndex(
        ({ intent }, index) => intent.revisionId === undo.revisionId && !isPassedOver(intent, index),
      );
    return earlier.slice(target + 1).filter(({ intent }) => intent.revisionId !== undo.revisionId);
  }

  #undoneRevision({ undo }: Intent): string | undefined {
    return this.intents.get(undo?.of ?? '')?.revisionId;
  }

  note(line: string): void {
    this.lines.push(`${(this.now / 1_000).toFixed(1).padStart(7)} s: ${line}`);
  }

  /** Records a violation unless the condition holds. */
  require(condition: boolean, violation: string): void {
    if (condition) return;
    this.violations.push(violation);
    this.note(`VIOLATION: ${violation}`);
  }

  reach(situation: Situation, condition = true): void {
    if (condition) this.reached.add(situation);
  }
}

/** Returns the name of a change in a history. */
export function nameOf({ id }: Pick<Intent, 'id'>): string {
  return `change ${id.slice(0, 8)}`;
}
