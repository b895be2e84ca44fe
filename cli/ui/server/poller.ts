// Polls the provisioner once for all open pages, and keeps the history of the charts.

import { pageSize, pagesOf } from '../../../client/pages.ts';
import type { Clock, Timer } from '../../../shared/async/clock.ts';
import { type Event, EventFilter } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { CommandError } from '../../command-error.ts';
import { extra, extraTimeoutMs } from '../../connection/extra.ts';
import type { Lists } from '../../presentation/status/attention.ts';
import { chartPeriodMs } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { History } from '../views/history.ts';
import type { Snapshot } from '../views/overview.ts';
import { chartEventTypes, pastSamples } from '../views/past-samples.ts';

type PolledApi = Pick<
  ProvisionerApi,
  | 'getStatus'
  | 'getFleetTotals'
  | 'listRefusals'
  | 'listWebhooks'
  | 'listEvents'
  | 'getFleetHealth'
  | 'listPendingMachines'
  | 'listRollouts'
  | 'listChanges'
>;

const watchedIntervalMs = 1000;
const idleIntervalMs = 5000;
/** The fleet counts as growing for this long after a new node. */
const growthWindowMs = 10_000;
const fetchedRefusals = 50;
/** The lists and the totals cost the provisioner more than its status does. */
const listIntervalMs = 4000;
/** Up to this many nodes, each poll reads them, so that all numbers on a page are from the same moment. */
const maxSmallFleet = 2000;
/** Bounds the time for which the charts' history delays the first page. */
const maxHistoryReadMs = 2000;

export class Poller {
  readonly history = new History();
  readonly #api: PolledApi;
  readonly #clock: Clock;
  readonly #onBug: (error: unknown) => void;
  readonly #listeners = new Set<() => void>();
  #latest: Snapshot | CommandError = new CommandError('connecting to the provisioner');
  /** Undefined during a poll. */
  #timer: Timer | undefined;
  #stopped = false;
  #growingUntil = 0;
  #lists: Lists = {};
  #listsDueAt = 0;
  #hasHistory = false;
  /** True until the first page's lists have been read. Those from before it opened can have any age. */
  #isOpening = false;

  constructor(api: PolledApi, clock: Clock, onBug: (error: unknown) => void) {
    this.#api = api;
    this.#clock = clock;
    this.#onBug = onBug;
  }

  /** The result of the last poll. */
  get latest(): Snapshot | CommandError {
    return this.#latest;
  }

  /** Calls the listener after each poll, until the signal is aborted. If `latest` is recent, also calls it at once. */
  subscribe(listener: () => void, signal: AbortSignal): void {
    this.#listeners.add(listener);
    signal.addEventListener('abort', () => this.#listeners.delete(listener), { once: true });
    if (this.#listeners.size === 1) {
      this.#isOpening = true;
      this.refresh();
    }
    if (!this.#isOpening || this.#latest instanceof CommandError) listener();
  }

  start(): void {
    if (this.#stopped) return;
    const intervalMs = this.#listeners.size > 0 ? watchedIntervalMs : idleIntervalMs;
    this.#timer = this.#clock.setTimer(this.#isOpening ? 0 : intervalMs, () => this.refresh());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Polls everything, because an action has changed it. */
  invalidate(): void {
    this.#listsDueAt = 0;
    this.refresh();
  }

  /** Polls now, unless a poll is in progress. */
  refresh(): void {
    if (this.#timer === undefined || this.#stopped) return;
    this.#timer.cancel();
    this.#timer = undefined;
    void this.poll()
      .catch((error: unknown) => this.#stopped || this.#onBug(error))
      .then(() => this.start());
  }

  /** Polls once, and returns the failure if there is one. */
  async poll(): Promise<CommandError | undefined> {
    const areListsDue = this.#areListsDue();
    try {
      const [status, { totals, totalsError }, webhooks] = await Promise.all([
        this.#api.getStatus({}),
        this.#fetchTotals(areListsDue),
        extra(this.#api.listWebhooks({})),
        areListsDue ? this.#refreshLists() : undefined,
      ]);
      if (!this.#hasHistory) await this.#fillHistory(status);
      const refusals =
        status.refusals && (await this.#api.listRefusals({ identity: '', limit: fetchedRefusals }));
      const now = this.#clock.now();
      const before = this.#latest instanceof CommandError ? totals : this.#latest.totals;
      if (totals.total > before.total && !this.#isOpening) this.#growingUntil = now + growthWindowMs;
      this.history.add(now, status);
      this.#latest = {
        status,
        totals,
        totalsError,
        refusals,
        webhooks,
        ...this.#lists,
        confirmedPerSecond: this.history.recentConfirmationRate,
        isGrowing: now < this.#growingUntil,
      };
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if (this.#hasHistory) this.history.add(this.#clock.now(), undefined);
      this.#listsDueAt = 0;
      this.#latest = error;
    }
    if (areListsDue || this.#latest instanceof CommandError) this.#isOpening = false;
    if (!this.#isOpening) for (const listener of this.#listeners) listener();
    return this.#latest instanceof CommandError ? this.#latest : undefined;
  }

  #areListsDue(): boolean {
    if (this.#isOpening) return true;
    if (this.#listeners.size === 0) return false;
    const isLarge = !(this.#latest instanceof CommandError) && this.#latest.totals.total > maxSmallFleet;
    return !isLarge || this.#clock.monotonic() >= this.#listsDueAt;
  }

  async #refreshLists(): Promise<void> {
    this.#listsDueAt = this.#clock.monotonic() + listIntervalMs;
    const [health, pending, rollouts, changes] = await Promise.all([
      extra(this.#api.getFleetHealth({ filter: undefined }, extraTimeoutMs)),
      extra(this.#api.listPendingMachines({}, extraTimeoutMs)),
      extra(this.#api.listRollouts({}, extraTimeoutMs)),
      extra(this.#api.listChanges(extraTimeoutMs)),
    ]);
    this.#lists = { health, pending, rollouts, changes };
  }

  /** The charts start empty if the event log cannot be read. */
  async #fillHistory(status: GetStatusResponse): Promise<void> {
    this.#hasHistory = true;
    const [now, deadline] = [this.#clock.now(), this.#clock.monotonic() + maxHistoryReadMs];
    const request = {
      filter: EventFilter.create({ types: [...chartEventTypes] }),
      pageSize,
      newestFirst: true,
    };
    const events: Event[] = [];
    const read = async () => {
      const fetch = (pageToken: string) => this.#api.listEvents({ ...request, pageToken }, extraTimeoutMs);
      for await (const page of pagesOf(fetch)) {
        events.push(...page.events);
        const oldest = events.at(-1)?.time?.getTime() ?? now;
        if (oldest < now - chartPeriodMs || this.#clock.monotonic() > deadline) return;
      }
    };
    await extra(read());
    this.history.start(pastSamples(events.reverse(), status, now));
  }

  /** Falls back to the previous totals: a member that has lost its database still has a status, which says so. */
  async #fetchTotals(isDue: boolean): Promise<Pick<Snapshot, 'totals' | 'totalsError'>> {
    const previous = this.#latest;
    if (!isDue && !(previous instanceof CommandError)) return previous;
    try {
      return { totals: await this.#api.getFleetTotals({ filter: undefined }) };
    } catch (error) {
      if (!(error instanceof CommandError) || previous instanceof CommandError) throw error;
      return { totals: previous.totals, totalsError: error.message };
    }
  }
}
