// Announces everything that needs an operator: the listed problems, and the other causes that `slipway status` shows.

import type { FleetView, SiteAttention } from '../../model/attention.ts';
import type { SiteProblem } from '../../model/problem.ts';
import { type AnnouncerOptions, type ObservedProblem, ProblemAnnouncer } from './announcer.ts';
import { FleetAnnouncer } from './fleet-announcer.ts';

/** Methods reject with the store's error. */
export class SiteAnnouncer {
  readonly #problems: ProblemAnnouncer;
  readonly #fleet: FleetAnnouncer;
  #faults: SiteAttention['faults'] = [];
  #relatedRollouts: FleetView['relatedRollouts'] = new Map();

  constructor(options: AnnouncerOptions) {
    this.#problems = new ProblemAnnouncer(options);
    this.#fleet = new FleetAnnouncer(options);
  }

  /** The problems and faults that have lasted long enough to be announced, and have not ended. */
  get started(): SiteProblem[] {
    return this.#problems.started;
  }

  /** Debounces this member's listed problems, with the latest faults. It needs no store. Call it every few seconds. */
  observeProblems(listed: readonly SiteProblem[]): void {
    // A fault shares the announcement of the problem that it can become.
    const faults = this.#faults.map((fault) => ({
      ...fault,
      isFault: true,
      cannotStart: fault.isExplained,
    }));
    this.#problems.observe([...listed.map((problem) => this.#withAliases(problem)), ...faults]);
  }

  announceProblems(): Promise<void> {
    return this.#problems.announce();
  }

  /** Call it after each pause of `viewIntervalMs`. */
  async announceAttention({ faults, fleet }: SiteAttention): Promise<void> {
    this.#faults = faults;
    if (fleet === undefined) return;
    this.#relatedRollouts = fleet.relatedRollouts;
    await this.#fleet.announce(fleet);
  }

  #withAliases(problem: SiteProblem): ObservedProblem {
    if (problem.kind !== 'ROLLOUT_UNRESOLVED') return problem;
    return { ...problem, aliases: this.#relatedRollouts.get(problem.subject) ?? [] };
  }
}
