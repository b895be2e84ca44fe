// Watches every instance of the configured discovery services, once each.

import type { AcknowledgedCheckIn } from '../../../../shared/model/check-in.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { ProvisionedEvent, SightedNode } from '../../model/node-event.ts';
import type { RevocationKind } from '../../model/revocation.ts';
import { ServiceWatches, type ServiceWatchesOptions } from './service-watches.ts';
import type { Watch, WatchStatus } from './watch.ts';

export interface SightingsOptions extends Omit<ServiceWatchesOptions, 'discovery' | 'isWatched'> {
  /** host:port of each service. A name may resolve to several instances. */
  readonly discoveries: readonly string[];
}

/** The services that enforce a revocation, and the others with the cause. */
export interface RevocationReach {
  readonly enforcedBy: string[];
  readonly unconfirmed: string[];
}

const discoverTimeoutMs = 10_000;
const acknowledgeTimeoutMs = 10_000;
/** Shorter than the timeout of a call between members. */
const revokeTimeoutMs = 2_000;

export class Sightings {
  readonly #services: readonly ServiceWatches[];
  readonly #log: Logger;

  constructor(options: SightingsOptions) {
    this.#log = options.log;
    const isWatched = (epoch: string) => this.#watches.some((watch) => watch.followedEpoch === epoch);
    this.#services = [...new Set(options.discoveries)].map(
      (discovery) => new ServiceWatches({ ...options, discovery, isWatched }),
    );
  }

  /** Number of connected watches. */
  get connected(): number {
    return this.#watches.filter((watch) => watch.isConnected).length;
  }

  /** The status of each instance's watch, in configuration order. */
  get statuses(): readonly WatchStatus[] {
    return this.#services.flatMap((service) => service.statuses);
  }

  /** Returns since when an instance of the event's discovery service has been up, in Unix milliseconds. It can be infinite. */
  upSince({ node, discoveryStartedAt = Number.POSITIVE_INFINITY }: ProvisionedEvent): number {
    const instances = this.statuses.filter(({ discovery }) => discovery === node.discovery);
    const watched = instances.filter(({ connected }) => connected).map(({ since }) => since);
    // A watch that has never failed began with this provisioner, and shows nothing about the time before.
    const hasFailed = instances.some(({ epoch, lastError }) => epoch === node.epoch && lastError !== '');
    return Math.min(...watched, hasFailed ? Number.POSITIVE_INFINITY : discoveryStartedAt);
  }

  /** A human-readable reason why no watch is connected; undefined if any is. */
  get disconnectedReason(): string | undefined {
    if (this.connected > 0) return undefined;
    const reasons = this.statuses.map(
      ({ discovery, lastError }) => `${discovery}: ${lastError === '' ? 'not connected yet' : lastError}`,
    );
    return `no discovery service is watched (${[...new Set(reasons)].join('; ')})`;
  }

  start(): void {
    for (const service of this.#services) service.start();
  }

  /** Requests a discovery cycle from every connected instance. Failures are logged. */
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

  /** Acknowledges each node's check-in to the process that received it. Makes one attempt, in the background. */
  acknowledge(nodes: readonly SightedNode[]): void {
    for (const watch of this.#watches) {
      const { discovery, epoch } = watch.status;
      const checkIns = nodes.filter((node) => node.epoch === epoch).map(acknowledgementOf);
      watch
        .acknowledge(checkIns, acknowledgeTimeoutMs)
        .catch((err: unknown) =>
          this.#log.debug(
            { event: 'check_ins_not_acknowledged', discovery, err },
            'cannot acknowledge check-ins; the nodes repeat them',
          ),
        );
    }
  }

  /** Sends every instance the hashes that it lacks, from an append-only list. Never rejects. */
  async sendRevocations(kind: RevocationKind, hashes: readonly string[]): Promise<RevocationReach> {
    const reach: RevocationReach = { enforcedBy: [], unconfirmed: [] };
    const sending = this.statuses.map(async ({ discovery, address = discovery, lastError }) => {
      const watch = this.#watches.find(
        (each) => each.discovery === discovery && each.status.address === address,
      );
      const why = watch ? await watch.sendRevocations(kind, hashes, revokeTimeoutMs) : lastError;
      if (why === undefined) reach.enforcedBy.push(`discovery ${address}`);
      else reach.unconfirmed.push(`discovery ${address}: ${why}`);
    });
    await Promise.all(sending);
    return reach;
  }

  /** Stops the watches and waits for them to end. */
  async stop(): Promise<void> {
    await Promise.all(this.#services.map((service) => service.stop()));
  }

  get #watches(): readonly Watch[] {
    return this.#services.flatMap((service) => service.watches);
  }
}

function acknowledgementOf({
  identity,
  bootId,
  unacknowledgedSequence = 0n,
}: SightedNode): AcknowledgedCheckIn {
  return { identity, bootId, sequence: unacknowledgedSequence };
}
