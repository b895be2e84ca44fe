// The lease record: the boot that holds an identity, and its last known state.

import { isDeepStrictEqual } from 'node:util';
import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import type { BootId, Identity } from '../../../shared/model/identity.ts';
import type { Announcement, Reply } from '../model/announcement.ts';
import { type Boot, isSameBoot } from '../model/boot.ts';
import type { Labels, Node, NodeSource } from '../model/node.ts';
import { type Expiring, unscheduled } from './expiry.ts';

/**
 * A live node is PROVISIONING, and a node that started with a configuration is CONFIGURED. GONE is a short-lived
 * tombstone after a shutdown, which keeps delayed reports from reviving the node.
 */
export type LeasePhase = 'PROVISIONING' | 'CONFIGURED' | 'GONE';

export interface Lease extends Expiring {
  readonly identity: Identity;
  phase: LeasePhase;
  bootId: BootId;
  certificateSha256: string;
  address: string;
  latestAddress: Announcement['latestAddress'];
  source: NodeSource;
  /** The key for per-source limits. Empty for a probed node. */
  origin: string;
  component: string;
  version: string;
  labels: Labels;
  /** From the last accepted report. */
  activationFailure: ActivationFailure | undefined;
  /** The sequence of the last accepted report, or 0 if there was none. */
  sequence: bigint;
  digest: string;
  /** The last token that was verified. The reports for a bound name need none. */
  token: Announcement['token'];
  nodeKey: Announcement['nodeKey'];
  enrolled: Announcement['enrolled'];
  checkIn: Announcement['checkIn'];
  /** The sequence of the first report with this check-in. Undefined once it is acknowledged or routine. */
  unacknowledgedSequence: bigint | undefined;
  /** True once the name has been bound to the holder's key. */
  wasBound: boolean;
  /** The monotonic time until which the name stays bound to the node's key, unless a new binding arrives. */
  boundUntil: number;
  reply: Reply;
  /** Unix milliseconds. */
  firstSeen: number;
  /** Unix milliseconds. */
  lastSeen: number;
  /** Whether STARTUP and UPGRADED have been emitted. Each is emitted once per boot. */
  startedUp: boolean;
  upgraded: boolean;
  /** The event_id of the last PROVISIONED report for this identity, or empty. */
  provisionedEventId: string;
  /** After a shutdown, the address at which the next boot is expected. Otherwise empty. */
  reservedAddress: string;
  /** The previous holder of the lease and its last sequence number. */
  replaced: (Boot & { readonly sequence: bigint }) | undefined;
}

/** Creates a lease from an announcement. `now` is in Unix milliseconds. */
export function newLease(from: Announcement, phase: LeasePhase, now: number): Lease {
  return {
    identity: from.identity,
    phase,
    bootId: from.bootId,
    certificateSha256: from.certificateSha256,
    address: from.address,
    latestAddress: from.latestAddress,
    source: from.source,
    origin: from.origin,
    component: from.component,
    version: from.version,
    labels: from.labels,
    activationFailure: from.activationFailure,
    sequence: from.sequence,
    digest: from.digest,
    token: from.token,
    nodeKey: from.nodeKey,
    enrolled: from.enrolled,
    checkIn: from.checkIn,
    unacknowledgedSequence: sequenceToAcknowledge(from),
    wasBound: false,
    boundUntil: 0,
    reply: from.reply,
    firstSeen: now,
    lastSeen: now,
    startedUp: false,
    upgraded: false,
    provisionedEventId: '',
    reservedAddress: '',
    replaced: undefined,
    expiresAt: 0,
    bucket: unscheduled,
  };
}

/** Transfers the lease, in place, to another boot or to the same boot at a new address. */
export function handOver(lease: Lease, to: Announcement, phase: LeasePhase, now: number): void {
  const { bootId, certificateSha256, sequence, provisionedEventId, expiresAt, bucket } = lease;
  const { firstSeen, startedUp, upgraded, replaced } = lease;
  const bootFields = isSameBoot(lease, to)
    ? { firstSeen, startedUp, upgraded, replaced }
    : { replaced: { bootId, certificateSha256, sequence } };
  const announced = { ...to, ...reuseEqualValues(lease, to) };
  Object.assign(
    lease,
    newLease(announced, phase, now),
    { provisionedEventId, expiresAt, bucket },
    bootFields,
  );
}

/** Updates the lease from an announcement by its holder. */
export function refresh(lease: Lease, from: Announcement, now: number): void {
  const { version, component, labels, activationFailure } = reuseEqualValues(lease, from);
  lease.lastSeen = now;
  lease.version = version;
  if (from.source === 'PROBED') return;
  if (!hasSameCheckIn(lease, from)) {
    lease.checkIn = from.checkIn;
    lease.unacknowledgedSequence = sequenceToAcknowledge(from);
  }
  lease.source = 'REPORTED';
  lease.origin = from.origin;
  lease.latestAddress = from.latestAddress;
  lease.component = component;
  lease.labels = labels;
  lease.activationFailure = activationFailure;
  lease.sequence = from.sequence;
  lease.digest = from.digest;
  lease.token = from.token ?? lease.token;
  lease.enrolled = from.enrolled;
  lease.reply = from.reply;
}

/** Returns true if a report has exactly the lease's check-in and failure. */
export function hasSameCheckIn(
  lease: Lease,
  report: Pick<Announcement, 'checkIn' | 'activationFailure'>,
): boolean {
  const isSameFailure = lease.activationFailure?.runId === report.activationFailure?.runId;
  return isSameFailure && isDeepStrictEqual(lease.checkIn, report.checkIn);
}

function sequenceToAcknowledge({ checkIn, sequence }: Announcement): bigint | undefined {
  return checkIn === undefined || checkIn.routine ? undefined : sequence;
}

/**
 * Returns the announced values, reusing the lease's own objects if they are equal. Each report allocates new
 * strings, which every buffered event would otherwise retain.
 */
function reuseEqualValues(
  lease: Lease,
  from: Announcement,
): Pick<Lease, 'version' | 'component' | 'labels' | 'activationFailure'> {
  const isSameFailure = lease.activationFailure?.runId === from.activationFailure?.runId;
  return {
    version: lease.version === from.version ? lease.version : from.version,
    component: lease.component === from.component ? lease.component : from.component,
    labels: sameLabels(lease.labels, from.labels) ? lease.labels : from.labels,
    activationFailure: isSameFailure ? lease.activationFailure : from.activationFailure,
  };
}

function sameLabels(left: Labels, right: Labels): boolean {
  const keys = Object.keys(left);
  return keys.length === Object.keys(right).length && keys.every((key) => left[key] === right[key]);
}

/** Returns an immutable snapshot of the lease's node. */
export function nodeOf(lease: Lease): Node {
  const node = {
    identity: lease.identity,
    address: lease.address,
    bootId: lease.bootId,
    version: lease.version,
    component: lease.component,
    certificateSha256: lease.certificateSha256,
    labels: lease.labels,
    firstSeen: lease.firstSeen,
    lastSeen: lease.lastSeen,
    source: lease.source,
    activationFailure: lease.activationFailure,
    nodeKey: lease.nodeKey,
    enrolled: lease.enrolled,
  };
  // Events retain their snapshots, so those of other nodes do not get the extra properties.
  const { checkIn, latestAddress, unacknowledgedSequence, reply } = lease;
  if (checkIn === undefined) return latestAddress === undefined ? node : { ...node, latestAddress };
  const hasEphemeralToken = lease.token?.ephemeralSeconds !== undefined;
  const checkInIntervalMs = reply.expectedInMs ?? reply.nextReportMs;
  return { ...node, latestAddress, checkIn, checkInIntervalMs, unacknowledgedSequence, hasEphemeralToken };
}

/** Describes a node that holds no lease. `now` is in Unix milliseconds. */
export function announcedNode(from: Announcement, now: number): Node {
  return {
    identity: from.identity,
    address: from.address,
    bootId: from.bootId,
    version: from.version,
    component: from.component,
    certificateSha256: from.certificateSha256,
    labels: from.labels,
    firstSeen: now,
    lastSeen: now,
    source: from.source,
    nodeKey: from.nodeKey,
    enrolled: from.enrolled,
  };
}
