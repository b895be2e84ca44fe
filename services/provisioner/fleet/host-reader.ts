// The hosts as others may look at them: what is so at this moment, with all times in Unix milliseconds. Nothing that is
// given out changes the fleet.

import type { Clock } from '../../../shared/async/clock.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { SightedNode } from '../model/node-event.js';
import type { RunProgress } from '../run/progress.js';
import type { HostState } from './admission.js';
import type { Counters } from './counters.js';
import type { Host } from './host.js';
import type { Hosts } from './hosts.js';
import type { StalenessPolicy } from './staleness.js';

/** The run that works on a host. */
export interface RunView {
  readonly runId: RunId;
  readonly fence: bigint;
  readonly progress: RunProgress;
}

/** A host as it stands. */
export interface HostView {
  readonly identity: Identity;
  readonly state: HostState;
  readonly since: number;
  /** When the state ends by itself; undefined where it does not. */
  readonly until: number | undefined;
  /** As last sighted. */
  readonly node: SightedNode;
  /** Of the agent's release; empty where it was not fetched in this boot. */
  readonly version: string;
  readonly admittedAt: number;
  readonly lastSightedAt: number;
  /** True where that was too long ago for a run to start, and no operator wants one. */
  readonly isStale: boolean;
  /** Set where it is RUNNING. */
  readonly run: RunView | undefined;
}

export interface HostQuery {
  /** The identity that the page begins behind; empty for the first. */
  readonly after: string;
  readonly prefix: string;
  /** States, of which one must match; undefined for all. */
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
  readonly counters: Counters;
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

  /** Known or not, as far as it is remembered. */
  failuresInRow(identity: Identity): number {
    return this.#options.counters.failuresInRow(identity);
  }

  /** The versions from which its last upgrades in a row started, as far as is remembered. */
  upgradedFrom(identity: Identity): readonly string[] {
    return this.#options.counters.upgradedFrom(identity);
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

  /** The places in the queue of those of the nodes that are in it, 1 for the next. One walk, whoever is asked for. */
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

  /** The moment of the clock that jumps at which the other one showed this. */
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
