// Closes enrolment if the keyed store may have gone back in time, and so may have lost bindings and spent uses. The
// store names the event log that it belongs to, and the log gets a new ID after a restore or a failover. A lost
// store looks like a new one, so a site can also require that an empty store is opened once.

import * as z from 'zod';
import { repeat } from '../../../../shared/async/repeat.ts';
import { emptyStoreAdvice, isOfEnrolledNode } from '../../../../shared/model/empty-store.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import { type EnrolmentClosure, isEmptyStore } from '../../model/binding.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import { isRestoredSince, noLogId } from '../../model/restored.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, siteEntry } from '../../state/store/space.ts';
import { maxPendingMachines } from './key-refusals.ts';

export interface EnrolmentSwitchOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly store: KeyedStore;
  readonly logId: () => string;
  /** If false, the first enrolment opens an empty store. */
  readonly closesEmptyStore?: boolean | undefined;
  readonly refusals: Pick<SiteRefusals, 'list'>;
}

/** An invalid entry closes enrolment. */
export const enrolmentSchema = z
  .object({ logId: z.string(), wasRestored: z.boolean().optional() })
  .catch({ logId: noLogId });

/** Another member may open enrolment. */
const refreshMs = 5_000;

const warnings: Readonly<Record<EnrolmentClosure, string>> = {
  NEW: `no new node can enrol, because the store is new. ${emptyStoreAdvice.NEW}`,
  LOST: `no new node can enrol, because the store is new and replaces a lost one: nodes report that they are enrolled. ${emptyStoreAdvice.LOST}`,
  RESTORED:
    'no new node can enrol, because the store was restored or failed over and may have lost bindings; run "slipway identity open", which first shows what differs',
};

export class EnrolmentSwitch {
  readonly #options: EnrolmentSwitchOptions;
  readonly #entry: Entry<z.infer<typeof enrolmentSchema>>;
  /** The log that the store last named. Undefined until the first enrolment. */
  #openFor: string | undefined;
  #isEmpty = false;
  #wasRestored = false;
  #hasSeenEnrolledNode = false;
  #warnedOf: EnrolmentClosure | undefined;

  constructor(options: EnrolmentSwitchOptions) {
    this.#options = options;
    this.#entry = siteEntry(options.store, 'enrolment', enrolmentSchema);
  }

  /** Why enrolment is closed, as of the last read of the store. Undefined if it is open. */
  get closure(): EnrolmentClosure | undefined {
    if (this.#isEmpty && this.#options.closesEmptyStore) return this.#hasSeenEnrolledNode ? 'LOST' : 'NEW';
    return isRestoredSince(this.#openFor, this.#options.logId()) ? 'RESTORED' : undefined;
  }

  get isClosed(): boolean {
    return this.closure !== undefined;
  }

  /** True if the store has ever been restored or lost, so that it can lack nodes that are enrolled. */
  get mayLackNodes(): boolean {
    return this.#wasRestored || this.closure === 'RESTORED' || this.closure === 'LOST';
  }

  /** Call it for the events of every member, so that all members give the same advice. */
  sighted(event: NodeEvent): void {
    // If another machine has claimed its name first, an enrolled node appears only in a conflict.
    const isNewcomerEnrolled = event.type === 'CONFLICT' && event.isNewcomerEnrolled;
    if (event.node.enrolled || isNewcomerEnrolled) this.#hasSeenEnrolledNode = true;
  }

  /** Keeps {@link closure} current. */
  watch(): void {
    void repeat(this.#options, { everyMs: refreshMs }, async () => {
      // The enrolments and the database's metrics report a failing store.
      await this.#read().catch(() => {});
      if (this.closure === 'NEW') await this.#checkRefusals();
    });
  }

  /** Returns true if a new node may enrol. @throws the store's error */
  async allows(): Promise<boolean> {
    // A process that has seen the entry writes it back, so that a restore of an empty store is noticed.
    while (!(await this.#read()) && !this.#options.closesEmptyStore)
      await this.#entry.create({ logId: this.#openFor ?? this.#options.logId() });
    return !this.isClosed;
  }

  /** Returns true if the store is closed as a new one. It reads the store only with `closesEmptyStore`. @throws the store's error */
  async isUnopened(): Promise<boolean> {
    if (!this.#options.closesEmptyStore) return false;
    await this.#read();
    return isEmptyStore(this.closure);
  }

  /** Returns true from a restore or a failover until a person opens the site. @throws the store's error */
  async isRestored(): Promise<boolean> {
    await this.#read();
    return this.closure === 'RESTORED';
  }

  /** Opens a store that has never been opened if `isSafe` agrees, without first logging that it is closed. @throws the store's error */
  async openIfSafe(isSafe: () => Promise<boolean>): Promise<void> {
    if (!this.#options.closesEmptyStore || (await this.#entry.get()) !== undefined) return;
    if (await isSafe()) await this.#entry.create({ logId: this.#options.logId() });
  }

  /** Returns false if enrolment was already open. @throws the store's error */
  async open(): Promise<boolean> {
    await this.#read();
    const wasClosed = this.isClosed;
    while (this.isClosed) {
      const opened = { logId: this.#options.logId(), ...(this.mayLackNodes && { wasRestored: true }) };
      await this.#entry.update((current) => ({ ...current, ...opened }));
      await this.#read();
    }
    return wasClosed;
  }

  /** An enrolled node whose token has expired is never sighted, because discovery refuses its reports. */
  async #checkRefusals(): Promise<void> {
    const query = { identity: '', limit: maxPendingMachines, pending: true };
    const { refusals } = await this.#options.refusals.list(query);
    if (refusals.some(isOfEnrolledNode)) this.#hasSeenEnrolledNode = true;
  }

  /** Returns false if the store has no entry. */
  async #read(): Promise<boolean> {
    const { log } = this.#options;
    const entry = await this.#entry.get();
    if (entry !== undefined) this.#openFor = entry.logId;
    this.#isEmpty = entry === undefined;
    this.#wasRestored = entry?.wasRestored === true;
    const { closure } = this;
    if (closure !== undefined && closure !== this.#warnedOf)
      log.warn({ event: 'enrolment_closed' }, warnings[closure]);
    this.#warnedOf = closure;
    return entry !== undefined;
  }
}
