// The call-home state of the boot that holds an identity's lease.

import type { Identity } from '../../../shared/model/identity.ts';
import type { Boot } from '../model/boot.ts';
import type { Sighting } from '../model/node-event.ts';
import type { NodeStream } from './node-stream.ts';

/** Times are monotonic milliseconds. */
export interface Caller extends Boot {
  readonly identity: Identity;
  /** Undefined if the node holds no stream. It may still have a place in a pool. */
  stream: NodeStream | undefined;
  /** Counts accepted reports, each of which proves that the boot is alive. */
  reports: number;
  /** If the node holds no stream: the latest time at which a live node calls again. */
  dueAt: number;
  /** When the node got its place. */
  placedAt: number;
  /** When the node got its place, or last had a tunnel. */
  usedAt: number;
  /** A provisioner has declared that it does not need the node before this time. */
  idleUntil: number;
  /** A provisioner has tried to reach the configured node, which may therefore hold a stream until this time. */
  wantedUntil: number;
  /** When a provisioner last asked for the node. */
  wantedAt: number;
  /** True if the node's last report asked for a renewal. */
  needsRenewal: boolean;
  /** True if the node was wanted, and has found no place or has lost its place since its last report. */
  lacksPlace: boolean;
  /** Ticks skip the node until this time, unless it reports or its lease has an event. */
  dormantUntil: number;
  /** True if the node is configured, and so gives its place to any node that waits to be provisioned. */
  isConfigured: boolean;
  /** True if the node repeats its report to protect its name, and may hold a spare place for that. */
  isRepeating: boolean;
  /** The sighting to emit when the node next holds a stream. */
  withheld: Sighting['type'] | undefined;
  /** True if watchers have received a sighting of this boot. */
  offered: boolean;
  /** True if the boot has reported SHUTDOWN. */
  stopping: boolean;
}

export function newCaller(
  { identity, bootId, certificateSha256 }: Boot & { readonly identity: Identity },
  dueAt: number,
): Caller {
  return {
    identity,
    bootId,
    certificateSha256,
    stream: undefined,
    reports: 0,
    dueAt,
    placedAt: 0,
    usedAt: 0,
    idleUntil: 0,
    wantedUntil: 0,
    wantedAt: 0,
    needsRenewal: false,
    lacksPlace: false,
    dormantUntil: 0,
    isConfigured: false,
    isRepeating: false,
    withheld: undefined,
    offered: false,
    stopping: false,
  };
}
