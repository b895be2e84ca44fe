// A host: the scheduling state of one node, from admission until it is released.

import type { Timer } from '../../../../shared/async/clock.ts';
import type { BootId, Identity } from '../../../../shared/model/identity.ts';
import type { HostEvent, SightedNode } from '../../model/node-event.ts';
import type { Fetched, RunInProgress } from '../run/run.ts';
import { Boots } from './boots.ts';

/** The end of a hold or a backoff. */
export interface Deadline {
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly timer: Timer;
}

export type HostStateData =
  | { readonly kind: 'QUEUED' }
  /** `boot` is the boot that the run started with; Identify may have returned a different one. */
  | { readonly kind: 'RUNNING'; readonly run: RunInProgress; readonly boot: BootId }
  | { readonly kind: 'HELD'; readonly end: Deadline }
  | { readonly kind: 'BACKING_OFF'; readonly end: Deadline };

/** An operator's pending request for a host. */
export type OperatorRequest =
  /** Run the host. The request lasts until a run ends without requeueing the host. */
  | {
      readonly kind: 'PROVISION';
      /** Override a fence that is far ahead of the clock. */
      readonly force: boolean;
      /** True if the operator supplied an address and the node answered there. */
      readonly addressOverridden: boolean;
    }
  /** Release the host when its run ends. */
  | { readonly kind: 'RELEASE' };

export interface Host {
  readonly identity: Identity;
  readonly boots: Boots;
  /** The node's latest sighting. */
  node: SightedNode;
  /** Monotonic milliseconds. */
  readonly admittedAt: number;
  /** When the host entered its current state, in monotonic milliseconds. */
  since: number;
  /** Monotonic milliseconds. */
  lastSightedAt: number;
  /** Monotonic milliseconds; kept when the host goes back to the head of the queue. */
  queuedAt: number;
  /** Sequence number assigned when the host is dequeued. It orders hosts that go back to the head of the queue. */
  dequeueOrder: number;
  /** Set if the node has gone, or has started with a configuration, since its last sighting. */
  left: 'GONE' | 'CONFIGURED' | undefined;
  /** Data that earlier runs fetched from the current boot. */
  fetched: Fetched | undefined;
  /** The agent's version; empty if it has not been fetched from the current boot. */
  version: string;
  /** True if the current boot has been provisioned. */
  provisioned: boolean;
  request: OperatorRequest | undefined;
  state: HostStateData;
}

/** Creates a host in the QUEUED state. `now` is in monotonic milliseconds. */
export function newHost(node: SightedNode, now: number): Host {
  return {
    identity: node.identity,
    boots: new Boots(node.bootId),
    node,
    admittedAt: now,
    since: now,
    lastSightedAt: now,
    queuedAt: now,
    dequeueOrder: 0,
    left: undefined,
    fetched: undefined,
    version: '',
    provisioned: false,
    request: undefined,
    state: { kind: 'QUEUED' },
  };
}

/** Returns the node's address without the port. The queue uses it as the key for fair scheduling. */
export function sourceOf(node: SightedNode): string {
  const colon = node.address.lastIndexOf(':');
  return colon < 0 ? node.address : node.address.slice(0, colon);
}

/** Updates a host from a node event without changing its state. */
export function recordEvent(host: Host, event: HostEvent, now: number): void {
  switch (event.type) {
    case 'SHUTDOWN':
    case 'EXPIRED':
      host.left = 'GONE';
      return;
    case 'PROVISIONED':
      host.left = 'CONFIGURED';
      break;
    case 'STARTUP':
    case 'SIGHTED':
    case 'UPGRADED':
      host.left = undefined;
      host.lastSightedAt = now;
  }
  const node = keepOverriddenAddress(host, event.node);
  if (host.boots.current !== node.bootId) {
    host.boots.add(node.bootId);
    clearBootData(host);
  }
  host.node = node;
}

/** Updates a host from an operator's Identify call, which overrides earlier sightings. The state does not change. */
export function recordIdentified(host: Host, node: SightedNode, now: number): void {
  if (host.boots.current !== node.bootId) clearBootData(host);
  host.boots.makeCurrent(node.bootId);
  host.left = undefined;
  host.lastSightedAt = now;
  host.provisioned = false;
  host.node = node;
}

function clearBootData(host: Host): void {
  host.fetched = undefined;
  host.version = '';
  host.provisioned = false;
  if (host.request?.kind === 'PROVISION') host.request = { ...host.request, addressOverridden: false };
}

/** An operator-supplied address overrides sighted addresses for the same boot until the request has been run. */
function keepOverriddenAddress({ node: known, request }: Host, node: SightedNode): SightedNode {
  const sameBoot = node.bootId === known.bootId && node.certificateSha256 === known.certificateSha256;
  const keeps = sameBoot && request?.kind === 'PROVISION' && request.addressOverridden;
  return keeps ? { ...node, address: known.address } : node;
}

/**
 * Records the boot that the active run's Identify call returned. Identify is authoritative, and the sighting of that
 * boot may arrive later.
 *
 * @returns the boot that the run is working on, or the current boot if the host is not running
 */
export function learnBootOfRun(host: Host): BootId {
  if (host.state.kind !== 'RUNNING') return host.node.bootId;
  const { run, boot } = host.state;
  const identified = run.bootId;
  if (identified === undefined || identified === boot) return boot;
  if (host.boots.relation(identified) === 'NEW') {
    const current = host.boots.current === boot;
    host.boots.insertAfter(boot, identified);
    if (current) host.node = { ...host.node, bootId: identified };
  }
  return identified;
}
