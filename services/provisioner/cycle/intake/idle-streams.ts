// Tells discovery which call-home nodes the scheduler does not need for now, so that their streams give way to nodes
// that are waiting for a place.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import type { EventSink } from '../../model/event.ts';
import type { NodeEvent, SightedNode } from '../../model/node-event.ts';
import type { Tunnels } from '../node-client/tunnels.ts';
import type { HostView } from '../queue/host-reader.ts';

export interface IdleStreamsOptions {
  readonly tunnels: Pick<Tunnels, 'release'>;
  readonly hostOf: (identity: Identity) => HostView | undefined;
  /** The time until a released host is sighted again. */
  readonly intervalMs: () => number;
  readonly clock: Clock;
}

export class IdleStreams implements EventSink {
  readonly #options: IdleStreamsOptions;

  constructor(options: IdleStreamsOptions) {
    this.#options = options;
  }

  /** Releases the stream at the end of a run, unless the host is queued again. */
  publish(event: Parameters<EventSink['publish']>[0]): void {
    // A skipped node has not had its turn.
    if (event.type !== 'RUN_FINISHED' || event.outcome === 'SKIPPED_STALE') return;
    const { tunnels, hostOf, intervalMs } = this.#options;
    const host = hostOf(event.identity);
    if (host === undefined || !isCallHome(host.node.address)) return;
    const { node } = host;
    // The host changes its state after this event. A boot that was sighted during the run may then be queued.
    queueMicrotask(() => {
      const state = hostOf(node.identity)?.state;
      if (state !== 'QUEUED' && state !== 'RUNNING') tunnels.release(node, event.nextStateMs ?? intervalMs());
    });
  }

  /** Cancels the release of a stream, because an operator has ended the host's wait. */
  needed(node: SightedNode): void {
    if (isCallHome(node.address)) this.#options.tunnels.release(node, 0);
  }

  /** Releases the stream of a machine that may not use its name. */
  unwanted(event: NodeEvent): void {
    if (holdsStream(event)) this.#options.tunnels.release(event.node, this.#options.intervalMs());
  }

  /** Releases the stream of a sighted host that is backing off or held. Call it after the scheduler has the event. */
  sighted(event: NodeEvent): void {
    if (!holdsStream(event)) return;
    const { node } = event;
    const { tunnels, hostOf, clock } = this.#options;
    const until = hostOf(node.identity)?.until;
    if (until !== undefined && until > clock.now()) tunnels.release(node, until - clock.now());
  }
}

function holdsStream({ type, node }: NodeEvent): boolean {
  return isCallHome(node.address) && (type === 'STARTUP' || type === 'SIGHTED' || type === 'UPGRADED');
}
