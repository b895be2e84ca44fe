// Announces everything that needs an operator: the listed problems, and the other causes that `slipway status` shows.

import type { FleetView, SiteAttention } from '../../model/attention.ts';
import type { SiteProblem } from '../../model/problem.ts';
import { type AnnouncerOptions, type ObservedProblem, ProblemAnnouncer } from './announcer.ts';
import { FleetAnnouncer } from './fleet-announcer.ts';

/** Methods reject with the store's error. */
export class SiteAnnouncer {
  readonly #problems: ProblemAnnouncer;
  readonly #fleet: FleetAnnouncer;
  #statusProblems: readonly ObservedProblem[] = [];
  #relatedRollouts: FleetView['relatedRollouts'] = new Map();

  constructor(options: AnnouncerOptions) {
    this.#problems = new ProblemAnnouncer(options);
    this.#fleet = new FleetAnnouncer(options);
  }

  /** The problems that have lasted long enough to be announced, and have not ended. */
  get started(): SiteProblem[] {
    return this.#problems.started;
  }

  /** Debounces this member's listed problems, with those of the latest status. It needs no store. Call it every few seconds. */
  observeProblems(listed: readonly SiteProblem[]): void {
    this.#problems.observe([...listed.map((problem) => this.#withAliases(problem)), ...this.#statusProblems]);
  }

  announceProblems(): Promise<void> {
    return this.#problems.announce();
  }

  /** Call it after each pause of `viewIntervalMs`. */
  async announceAttention({ statusProblems, fleet }: SiteAttention): Promise<void> {
    this.#statusProblems = statusProblems.map((problem) => ({ ...problem, isFromStatus: true }));
    if (fleet === undefined) return;
    this.#relatedRollouts = fleet.relatedRollouts;
    await this.#fleet.announce(fleet);
  }

  #withAliases(problem: SiteProblem): ObservedProblem {
    if (problem.kind !== 'ROLLOUT_UNRESOLVED') return problem;
    return { ...problem, aliases: this.#relatedRollouts.get(problem.subject) ?? [] };
  }
}
