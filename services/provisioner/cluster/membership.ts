// This provisioner's membership of its cluster: joins, sends heartbeats, takes its share of the partitions and leaves.

import { randomBytes } from 'node:crypto';
import { sleep } from '../../../shared/async/clock.ts';
import { messageOf } from '../../../shared/errors.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import type { ClusterView, Member, MemberInfo, Ownership } from '../model/member.ts';
import { allPartitions, partitionOf } from '../model/partition.ts';
import type { Runtime } from '../model/runtime.ts';
import type { Heartbeat, OwnershipStore } from '../state/store/ownership-store.ts';
import { Lease } from './lease.ts';
import { LeaseLength } from './lease-length.ts';
import { type PartitionHandler, Partitions } from './partitions.ts';
import { candidatesOf, shareOf } from './placement.ts';

export interface MembershipOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly store: OwnershipStore;
  readonly name: string;
  readonly instance: string;
  /** Ignored if the store is not shared. */
  readonly leaseMs: number;
}

export interface MemberWork extends PartitionHandler {
  /** Returns false if this member cannot provision nodes, so that other members should take its partitions. */
  canWork(): boolean;
  leaseChanged(isValid: boolean): void;
}

const heartbeatsPerLease = 6;

/** A member keeps its partitions for this long while it cannot work, so that a restart of discovery moves none. */
export const standbyAfterMs = 15_000;

export class Membership implements Ownership {
  readonly #options: MembershipOptions;
  readonly #leaseMs: number;
  readonly #lease: Lease;
  readonly #leaseLength: LeaseLength;
  readonly #listeners = new Set<() => void>();
  #self: MemberInfo;
  #joined: { readonly work: MemberWork; readonly partitions: Partitions } | undefined;
  #view: ClusterView = { members: [], owners: new Map() };
  #viewAt: number | undefined;
  #share = { candidates: '', wanted: new Set<number>() };
  #sequence = 0;
  #lastWorkedAt = Number.NEGATIVE_INFINITY;
  #isActive = false;
  #error = '';
  #lapses = 0;
  #isLeaving = false;
  #hasLeft = false;
  #isClosed = false;
  /** Aborted to send the next heartbeat at once. */
  #wake = new AbortController();
  #loop: Promise<void> = Promise.resolve();

  constructor(options: MembershipOptions) {
    const { store, name, instance, leaseMs, clock } = options;
    this.#options = options;
    this.#leaseMs = store.isShared ? leaseMs : Number.POSITIVE_INFINITY;
    this.#lease = new Lease(clock, (isValid) => this.#leaseChanged(isValid));
    this.#leaseLength = new LeaseLength(clock, this.#leaseMs);
    const peerToken = randomBytes(32).toString('hex');
    this.#self = { name, instance, address: '', version: productVersion(), peerToken };
  }

  /** False if there can be no other member. */
  get isShared(): boolean {
    return this.#options.store.isShared;
  }

  /** The current length of the lease, which exceeds the configured one while heartbeats are slow. */
  get leaseMs(): number {
    return this.#leaseLength.ms;
  }

  get self(): MemberInfo {
    return this.#self;
  }

  /** The state as of the last successful heartbeat. */
  get view(): ClusterView {
    return this.#view;
  }

  /** When {@link view} was read, in Unix milliseconds. */
  get viewAt(): number | undefined {
    return this.#viewAt;
  }

  get hasLease(): boolean {
    return this.#lease.isValid;
  }

  /** True from joining a cluster until {@link leave} has freed this member's partitions. */
  get isHandoverPending(): boolean {
    return this.isShared && this.#joined !== undefined && !this.#hasLeft;
  }

  /** How often the lease has lapsed. */
  get lapses(): number {
    return this.#lapses;
  }

  /** The partitions that this member works on while it has its lease. */
  get partitions(): readonly number[] {
    return this.#joined?.partitions.owned ?? [];
  }

  /** Why this member starts no runs; undefined if it has its lease. */
  get suspendedReason(): string | undefined {
    if (this.hasLease) return undefined;
    return `no runs start without a cluster lease: ${this.#error || 'no heartbeat was acknowledged in time'}`;
  }

  owns(key: string): boolean {
    return this.hasLease && this.isAssigned(partitionOf(key));
  }

  /** Like {@link owns}, but stays true while the lease has lapsed and is not known to be revoked. */
  isAssigned(partition: number): boolean {
    return this.#joined?.partitions.isOwned(partition) ?? false;
  }

  /** Returns the key's owner according to {@link view}. */
  ownerOf(key: string): Member | undefined {
    const name = this.#view.owners.get(partitionOf(key));
    return this.#view.members.find((member) => member.name === name);
  }

  /** Calls `listener` whenever the view, the lease or the owned partitions may have changed. Returns its remover. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Joins the cluster. If a crashed process still holds the name, waits until its lease expires.
   *
   * @param address host:port at which other members can call this one
   * @throws StartError if a live instance has the same name, or the store fails
   */
  async join(address: string, work: MemberWork): Promise<void> {
    this.#self = { ...this.#self, address };
    await this.#register();
    const partitions = new Partitions(work, this.#options.log, () => {
      this.#wake.abort();
      this.#notify();
    });
    this.#joined = { work, partitions };
    await this.#beat(work, partitions);
    if (this.isShared) this.#loop = this.#keepBeating(work, partitions);
  }

  /** Stops work on all partitions. Each is released when its runs have ended and its state is stored. */
  beginLeaving(): void {
    this.#isLeaving = true;
    this.#joined?.partitions.drain(new Set());
    this.#wake.abort();
  }

  /**
   * Stores the remaining state, frees the partitions and removes this member. Call it after the runs have ended. If
   * the member has no lease or still has runs, its partitions move when the lease expires instead.
   *
   * @throws StoreError
   */
  async leave(): Promise<void> {
    this.beginLeaving();
    const work = this.#joined?.work;
    if (work === undefined || !this.hasLease || work.busy().size > 0) return;
    await work.flush();
    await this.close();
    await this.#options.store.leave(this.#self);
    this.#hasLeft = true;
  }

  /** Removes a member that is down. Returns false if there is none with this name. @throws StoreError */
  forget(name: string): Promise<boolean> {
    return this.#options.store.forget(name);
  }

  /** Stops the heartbeats. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#lease.end();
    this.#wake.abort();
    await this.#loop;
  }

  async #register(): Promise<void> {
    const { clock } = this.#options;
    let seen: Member | undefined;
    for (;;) {
      const view = await this.#send('STANDBY', [], []).catch((cause: unknown) => {
        throw new StartError(`cannot join the cluster: ${messageOf(cause)}`, { cause });
      });
      const rival = this.#rivalIn(view);
      if (rival === undefined) return this.#setView(view);
      if (rival.instance === seen?.instance && rival.sequence > seen.sequence) {
        throw new StartError(`${nameTaken(rival)}; give each provisioner its own cluster.name`);
      }
      seen = rival;
      await sleep(clock, this.#leaseMs / heartbeatsPerLease);
    }
  }

  async #keepBeating(work: MemberWork, partitions: Partitions): Promise<void> {
    const { clock } = this.#options;
    let sentAt = clock.monotonic();
    while (!this.#isClosed) {
      const waitMs = sentAt + this.#leaseMs / heartbeatsPerLease - clock.monotonic();
      await sleep(clock, waitMs, this.#wake.signal).catch(() => {});
      if (this.#isClosed) return;
      if (this.#wake.signal.aborted) this.#wake = new AbortController();
      sentAt = clock.monotonic();
      await this.#beat(work, partitions);
    }
  }

  async #beat(work: MemberWork, partitions: Partitions): Promise<void> {
    const sentAt = this.#options.clock.monotonic();
    const renew = this.#lease.beginRenewal(this.leaseMs);
    const claim = partitions.toClaim(this.#wanted());
    let view: ClusterView;
    try {
      view = await this.#send(this.#state(work), claim, partitions.toRelease);
    } catch (error) {
      this.#error = messageOf(error);
      return;
    }
    if (this.#isClosed) return;
    if (this.#leaseLength.renewed(sentAt)) this.#logLeaseLength();
    this.#setView(view);
    const rival = this.#rivalIn(view);
    this.#error = rival === undefined ? '' : nameTaken(rival);
    const leased = allPartitions.filter((partition) => view.owners.get(partition) === this.#self.name);
    const wanted = this.#wanted();
    // Revoked partitions must be stopped before the lease is valid again.
    partitions.update(new Set(rival === undefined ? leased : []), wanted);
    if (rival === undefined) renew();
    else this.#lease.end();
    const isFree = (partition: number) => !view.owners.has(partition) && !claim.includes(partition);
    if (rival === undefined && partitions.toClaim(wanted).some(isFree)) this.#wake.abort();
    this.#notify();
  }

  #send(
    state: Heartbeat['state'],
    claim: readonly number[],
    release: readonly number[],
  ): Promise<ClusterView> {
    this.#sequence += 1;
    const beat = { member: this.#self, sequence: this.#sequence, leaseMs: this.leaseMs };
    return this.#options.store.heartbeat({ ...beat, state, claim, release });
  }

  #state(work: MemberWork): Heartbeat['state'] {
    if (this.#isLeaving) return 'LEAVING';
    const now = this.#options.clock.monotonic();
    if (work.canWork()) this.#lastWorkedAt = now;
    const isActive = now - this.#lastWorkedAt < standbyAfterMs;
    if (this.#isActive && !isActive) {
      this.#options.log.warn(
        { event: 'member_standby' },
        'this member cannot provision nodes, and leaves its partitions to any member that can; check its helper, credentials and discovery',
      );
    }
    this.#isActive = isActive;
    return isActive ? 'ACTIVE' : 'STANDBY';
  }

  #wanted(): ReadonlySet<number> {
    const names = this.#isLeaving ? [] : candidatesOf(this.#view.members);
    const candidates = names.join();
    if (candidates !== this.#share.candidates) {
      this.#share = { candidates, wanted: shareOf(this.#self.name, names) };
    }
    return this.#share.wanted;
  }

  #setView(view: ClusterView): void {
    this.#view = view;
    this.#viewAt = this.#options.clock.now();
  }

  /** Returns the other instance that holds this member's name, if there is one. */
  #rivalIn({ members }: ClusterView): Member | undefined {
    return members.find(({ name, instance }) => name === this.#self.name && instance !== this.#self.instance);
  }

  #leaseChanged(isValid: boolean): void {
    const { log } = this.#options;
    if (!isValid && !this.#isClosed) {
      this.#lapses += 1;
      log.warn({ event: 'lease_lapsed' }, this.suspendedReason ?? '');
    } else if (isValid && this.#lapses > 0) {
      log.info({ event: 'lease_renewed' }, 'the cluster lease is valid again');
    }
    this.#joined?.work.leaseChanged(isValid);
    this.#notify();
  }

  #logLeaseLength(): void {
    const { log } = this.#options;
    const fields = { event: 'lease_resized', lease_ms: this.leaseMs };
    if (this.leaseMs === this.#leaseMs) log.info(fields, 'the lease has its configured length again');
    else
      log.warn(fields, 'the lease is longer than cluster.lease, because this member or the database is slow');
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

function nameTaken({ name, address }: Member): string {
  return `cluster.name "${name}" is in use by a running provisioner at ${address}`;
}
