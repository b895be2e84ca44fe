// What operators want of hosts: that one is run now, or forgotten (design, section 10). What the fleet does by itself is
// the table of admission's matter; how a node is met first, that of who asks here.

import type { Clock } from '../../../shared/async/clock.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { SightedNode } from '../model/node-event.js';
import type { OutcomeKind } from '../model/outcome.js';
import type { HostState } from './admission.js';
import type { Counters } from './counters.js';
import { type Host, newHost, type OperatorRequest, recordIdentified } from './host.js';
import type { Hosts } from './hosts.js';

export interface OperatorRequestsOptions {
  readonly hosts: Hosts;
  readonly counters: Counters;
  readonly clock: Clock;
  /** Why nothing is admitted or started now; undefined where it is. */
  readonly blockedReason: () => 'PAUSED' | 'STOPPING' | undefined;
  /** Told when a host got into line. */
  readonly queued: () => void;
}

/** Why a host cannot be queued now. */
export type RejectReason = 'PAUSED' | 'STOPPING' | 'QUEUE_FULL';

export interface ProvisionParams {
  readonly identity: Identity;
  /** Overtake a fence that is far ahead of the clock. */
  readonly force: boolean;
  /** The node as it has answered just now, in provisioning mode; undefined where it was not asked. */
  readonly identified?: SightedNode;
  /** True where `met` is at an address that the operator gave. */
  readonly addressOverridden?: boolean;
}

export interface ReleaseResult {
  readonly previous: HostState;
  /** The run that works on it; undefined where none does. The host is released when it has ended. */
  readonly run: { readonly runId: RunId; readonly outcome: Promise<OutcomeKind> } | undefined;
}

export class OperatorRequests {
  readonly #options: OperatorRequestsOptions;

  constructor(options: OperatorRequestsOptions) {
    this.#options = options;
  }

  /** @returns why a host cannot be queued now, undefined where it can, or a run works on it */
  rejectReason(identity: Identity): RejectReason | undefined {
    const { hosts, blockedReason } = this.#options;
    const kind = hosts.get(identity)?.state.kind;
    const why = blockedReason();
    if (why !== undefined) return why;
    return kind === 'QUEUED' || kind === 'RUNNING' || hosts.hasCapacity ? undefined : 'QUEUE_FULL';
  }

  /**
   * Has a host run as soon as its turn comes: admits it, or ends its hold or backing off. One that waits keeps its turn,
   * and one that is run is left alone. Its failures in a row are still counted.
   *
   * @returns NOT_IDENTIFIED where the node has to be asked first: it is not known, or was provisioned
   */
  provision(request: ProvisionParams): RejectReason | 'NOT_IDENTIFIED' | 'DONE' {
    const { hosts } = this.#options;
    const host = hosts.get(request.identity);
    const rejectReason = this.rejectReason(request.identity);
    if (rejectReason !== undefined) return rejectReason;
    if (host === undefined) return this.#admit(request);
    switch (host.state.kind) {
      case 'RUNNING':
        return 'DONE';
      case 'QUEUED':
        this.#record(host, request);
        return 'DONE';
      case 'HELD':
        if (request.identified === undefined) return 'NOT_IDENTIFIED';
        break;
      case 'BACKING_OFF':
    }
    this.#record(host, request);
    hosts.requeue(host, 'OPERATOR');
    this.#options.queued();
    return 'DONE';
  }

  /** Forgets a host, so that its next sighting admits it. @returns undefined where it is not known */
  release(identity: Identity): ReleaseResult | undefined {
    const { hosts } = this.#options;
    const host = hosts.get(identity);
    if (host === undefined) return undefined;
    this.#options.counters.endActivationBackoff(identity);
    const previous = host.state.kind;
    if (host.state.kind !== 'RUNNING') {
      hosts.release(host, 'OPERATOR');
      return { previous, run: undefined };
    }
    const { run } = host.state;
    host.request = { kind: 'RELEASE' };
    run.interrupt('RELEASED');
    return { previous, run: { runId: run.runId, outcome: run.finished.then(({ outcome }) => outcome.kind) } };
  }

  /** A node that an operator has put back into provisioning mode comes back for no fault of its own. */
  expectReturn(identity: Identity): void {
    this.#options.counters.expectReturn(identity);
  }

  #admit(request: ProvisionParams): 'NOT_IDENTIFIED' | 'DONE' {
    const { hosts, clock, queued } = this.#options;
    if (request.identified === undefined) return 'NOT_IDENTIFIED';
    const host = newHost(request.identified, clock.monotonic());
    this.#record(host, request);
    hosts.admit(host, 'OPERATOR');
    queued();
    return 'DONE';
  }

  #record(host: Host, { force, identified, addressOverridden = false }: ProvisionParams): void {
    const { clock, counters } = this.#options;
    const before: OperatorRequest | undefined = host.request;
    counters.endActivationBackoff(host.identity);
    if (identified !== undefined) {
      recordIdentified(host, identified, clock.monotonic());
      counters.expectReturn(host.identity);
    }
    const known = before?.kind === 'PROVISION' ? before : { force: false, addressOverridden: false };
    const isOverridden = identified === undefined ? known.addressOverridden : addressOverridden;
    host.request = { kind: 'PROVISION', force: force || known.force, addressOverridden: isOverridden };
  }
}
