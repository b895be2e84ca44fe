// Applies operator requests to the scheduler: provision a host now, or release it.

import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { EventOf } from '../../model/event.ts';
import type { SightedNode } from '../../model/node-event.ts';
import type { OutcomeKind } from '../../model/outcome.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { HostState } from './admission.ts';
import { type Host, newHost, type OperatorRequest, recordIdentified } from './host.ts';
import type { Hosts } from './hosts.ts';

export interface OperatorRequestsOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly hosts: Hosts;
  /** Returns why the scheduler is not admitting nodes or starting runs; undefined if it is. */
  readonly blockedReason: () => 'PAUSED' | 'STOPPING' | undefined;
  /** Called after a host has been queued. */
  readonly queued: () => void;
}

/** Why a host cannot be queued now. */
export type RejectReason = 'PAUSED' | 'STOPPING' | 'QUEUE_FULL';

export interface ProvisionParams {
  readonly identity: Identity;
  /** Identifies the operator. */
  readonly by: string;
  /** Override a fence that is far ahead of the clock. */
  readonly force: boolean;
  /** The node, if it has just answered Identify in provisioning mode. */
  readonly identified?: SightedNode;
  /** True if the operator supplied the address in `identified`. */
  readonly addressOverridden?: boolean;
}

export interface ReleaseResult {
  readonly previous: HostState;
  /** The active run, if there is one. The host is then released when the run ends. */
  readonly run: { readonly runId: RunId; readonly outcome: Promise<OutcomeKind> } | undefined;
}

export class OperatorRequests {
  readonly #options: OperatorRequestsOptions;

  constructor(options: OperatorRequestsOptions) {
    this.#options = options;
  }

  /** Returns why the host cannot be queued now. A full queue does not reject a queued or running host. */
  rejectReason(identity: Identity): RejectReason | undefined {
    const { hosts, blockedReason } = this.#options;
    const kind = hosts.get(identity)?.state.kind;
    const blocked = blockedReason();
    if (blocked !== undefined) return blocked;
    return kind === 'QUEUED' || kind === 'RUNNING' || hosts.hasCapacity ? undefined : 'QUEUE_FULL';
  }

  /**
   * Queues a host, admitting it or ending its hold or backoff as needed. A queued host keeps its position, and a
   * running host is left alone. The count of consecutive failures is not reset.
   *
   * @returns NOT_IDENTIFIED if the node is unknown or held, and the caller must call Identify first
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

  /** Releases a host, so that its next sighting admits it again. Returns undefined if the host is unknown. */
  release(identity: Identity, by: string): ReleaseResult | undefined {
    const { hosts } = this.#options;
    const host = hosts.get(identity);
    if (host === undefined) return undefined;
    this.#publish(host, { action: 'RELEASE', by });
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

  #admit(request: ProvisionParams): 'NOT_IDENTIFIED' | 'DONE' {
    const { hosts, clock, queued } = this.#options;
    if (request.identified === undefined) return 'NOT_IDENTIFIED';
    const host = newHost(request.identified, clock.monotonic());
    this.#record(host, request);
    hosts.admit(host, 'OPERATOR');
    queued();
    return 'DONE';
  }

  #record(host: Host, { by, force, identified, addressOverridden = false }: ProvisionParams): void {
    const before: OperatorRequest | undefined = host.request;
    if (identified !== undefined) recordIdentified(host, identified, this.#options.clock.monotonic());
    this.#publish(host, { action: 'PROVISION', by, force });
    const known = before?.kind === 'PROVISION' ? before : { force: false, addressOverridden: false };
    const isOverridden = identified === undefined ? known.addressOverridden : addressOverridden;
    host.request = { kind: 'PROVISION', force: force || known.force, addressOverridden: isOverridden };
  }

  #publish(
    { identity, node }: Host,
    command: Pick<EventOf<'OPERATOR_COMMAND'>, 'action' | 'by' | 'force'>,
  ): void {
    const { address, bootId } = node;
    this.#options.events.publish({ type: 'OPERATOR_COMMAND', identity, ...command, address, bootId });
  }
}
