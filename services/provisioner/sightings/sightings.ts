// Manages one watch for each configured discovery service.

import type { Logger } from '../../../shared/telemetry/logger.js';
import { Watch, type WatchOptions, type WatchStatus } from './watch.js';

export interface SightingsOptions extends Omit<WatchOptions, 'discovery'> {
  /** host:port of each service. */
  readonly discoveries: readonly string[];
  readonly log: Logger;
}

const discoverTimeoutMs = 10_000;

export class Sightings {
  readonly #watches: readonly Watch[];
  readonly #log: Logger;
  #ended: Promise<unknown> = Promise.resolve();

  constructor(options: SightingsOptions) {
    this.#log = options.log;
    this.#watches = options.discoveries.map((discovery) => new Watch({ ...options, discovery }));
  }

  /** Number of connected watches. */
  get connected(): number {
    return this.#watches.filter((watch) => watch.disconnectedReason === undefined).length;
  }

  /** The status of each watch, in configuration order. */
  get statuses(): readonly WatchStatus[] {
    return this.#watches.map((watch) => watch.status);
  }

  /** A human-readable reason why no watch is connected; undefined if any is. */
  get disconnectedReason(): string | undefined {
    if (this.connected > 0) return undefined;
    const reasons = this.#watches.map(
      ({ discovery, disconnectedReason }) => `${discovery}: ${disconnectedReason}`,
    );
    return `no discovery service is watched (${reasons.join('; ')})`;
  }

  start(): void {
    this.#ended = Promise.all(this.#watches.map((watch) => watch.run()));
  }

  /** Requests a discovery cycle from every connected service. Failures are logged. */
  async discover(): Promise<void> {
    await Promise.all(
      this.#watches.map(async (watch) => {
        try {
          await watch.discover(discoverTimeoutMs);
        } catch (error) {
          this.#log.warn(
            { event: 'discovery_cycle_failed', discovery: watch.discovery, err: error },
            'cannot request a discovery cycle',
          );
        }
      }),
    );
  }

  /** Stops the watches and waits for them to end. */
  async stop(): Promise<void> {
    for (const watch of this.#watches) watch.stop();
    await this.#ended;
  }
}
