// Read-only snapshots of hosts, with times converted to Unix milliseconds.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { SightedNode } from '../../model/node-event.ts';
import type { RunProgress } from '../run/progress.ts';
import type { HostState } from './admission.ts';
import type { Host } from './host.ts';
import type { Hosts } from './hosts.ts';
import type { StalenessPolicy } from './staleness.ts';

/** A host's active run. */
export interface RunView {
  readonly runId: RunId;
  readonly fence: bigint;
  readonly progress: RunProgress;
}

export interface HostView {
  readonly identity: Identity;
  readonly state: HostState;
  readonly since: number;
  /** When the hold or backoff ends; undefined in other states. */
  readonly until: number | undefined;
  /** The node's latest sighting. */
  readonly node: SightedNode;
  /** The agent's version; empty if it has not been fetched from this boot. */
  readonly version: string;
  readonly admittedAt: number;
  readonly lastSightedAt: number;
  /** True if the last sighting is too old for a run to start and no operator request is pending. */
  readonly isStale: boolean;
  /** Set if the state is RUNNING. */
  readonly run: RunView | undefined;
}

export interface HostQuery {
  /** The page starts after this identity; empty for the first page. */
  readonly after: string;
  readonly prefix: string;
  /** The states to include; undefined for all. */
  readonly states: ReadonlySet<HostState> | undefined;
  readonly size: number;
}

export interface HostPage {
  /** Ordered by identity. */
  readonly hosts: readonly HostView[];
  readonly more: boolean;
}

export interface HostReaderOptions {
  readonly hosts: Hosts;
  readonly staleness: StalenessPolicy;
  readonly clock: Clock;
}

export class HostReader {
  readonly #options: HostReaderOptions;

  constructor(options: HostReaderOptions) {
    this.#options = options;
  }

  get(identity: Identity): HostView | undefined {
    const host = this.#options.hosts.get(identity);
    return host && this.view(host);
  }

  page({ after, prefix, states, size }: HostQuery): HostPage {
    const { hosts } = this.#options;
    const found: HostView[] = [];
    for (const host of hosts.from(after > prefix ? after : prefix)) {
      if (!host.identity.startsWith(prefix)) break;
      if (host.identity === after) continue;
      if (states !== undefined && !states.has(host.state.kind)) continue;
      if (found.length === size) return { hosts: found, more: true };
      found.push(this.view(host));
    }
    return { hosts: found, more: false };
  }

  /** Returns the 1-based position of each given node that is queued. Scans the queue at most once. */
  queuePositions(identities: ReadonlySet<Identity>): ReadonlyMap<Identity, number> {
    const queuePositions = new Map<Identity, number>();
    if (identities.size === 0) return queuePositions;
    let position = 0;
    for (const { identity } of this.#options.hosts.queuedInOrder()) {
      position += 1;
      if (!identities.has(identity)) continue;
      queuePositions.set(identity, position);
      if (queuePositions.size === identities.size) break;
    }
    return queuePositions;
  }

  view(host: Host): HostView {
    const { identity, node, state, lastSightedAt } = host;
    return {
      identity,
      state: state.kind,
      since: this.#toWallClock(host.since),
      until: 'end' in state ? this.#toWallClock(state.end.at) : undefined,
      node,
      version: host.fetched?.inventory?.value.version ?? host.version,
      admittedAt: this.#toWallClock(host.admittedAt),
      lastSightedAt: this.#toWallClock(lastSightedAt),
      isStale: host.request === undefined && this.#options.staleness.isStale(lastSightedAt),
      run: state.kind === 'RUNNING' ? this.#runView(state.run) : undefined,
    };
  }

  /** Converts monotonic milliseconds to Unix milliseconds. */
  #toWallClock(monotonic: number): number {
    const { clock } = this.#options;
    return clock.now() - (clock.monotonic() - monotonic);
  }

  #runView({ runId, fence, progress }: RunView): RunView {
    const { step, wait, lastError } = progress;
    const shifted = wait && {
      ...wait,
      since: this.#toWallClock(wait.since),
      ...('until' in wait && { until: this.#toWallClock(wait.until) }),
    };
    return { runId, fence, progress: { step, wait: shifted, lastError } };
  }
}
