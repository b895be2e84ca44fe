// Keeps one watch for each address that the name of a discovery service resolves to, and follows DNS changes.

import { repeat } from '../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { formatHostPort, parseHostPort, parseIp } from '../../../../shared/net/addresses.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import { Watch, type WatchOptions, type WatchStatus } from './watch.ts';

export interface ServiceWatchesOptions extends Omit<WatchOptions, 'address'> {
  /** Resolves a host name. If it is undefined, `connect` receives the name unresolved. */
  readonly lookup: ((host: string) => Promise<readonly string[]>) | undefined;
  readonly log: Logger;
}

export const lookupIntervalMs = 5_000;

/** The addresses of one name in `discovery`. @limit runs The others are not watched, with a warning. */
export const maxAddresses = 64;

/** Some DNS servers answer with a subset, so a connected instance is dropped only after this many answers omit it. */
const maxOmissions = 3;

interface Instance {
  readonly watch: Watch;
  readonly isIpv6: boolean;
  readonly ended: Promise<void>;
  omissions: number;
}

export class ServiceWatches {
  readonly #options: ServiceWatchesOptions;
  readonly #instances = new Map<string, Instance>();
  readonly #stop = new AbortController();
  /** Reported while the name has no address. */
  #unresolved: WatchStatus;
  #isTruncated = false;

  constructor(options: ServiceWatchesOptions) {
    this.#options = options;
    this.#unresolved = {
      discovery: options.discovery,
      connected: false,
      since: options.clock.now(),
      epoch: '',
      revision: 0n,
      intervalMs: undefined,
      skipped: 0,
      lastError: '',
    };
  }

  get watches(): readonly Watch[] {
    return [...this.#instances.values()].map(({ watch }) => watch);
  }

  /** One status for each instance. Empty if every instance is watched through another configured address. */
  get statuses(): readonly WatchStatus[] {
    if (this.#instances.size === 0) return [this.#unresolved];
    return [...this.#instances.values()]
      .filter((instance) => !instance.watch.isDuplicate && !this.#isUnusedFamily(instance))
      .map(({ watch }) => watch.status);
  }

  start(): void {
    const { discovery, lookup } = this.#options;
    const { host, port } = parseHostPort(discovery);
    if (lookup === undefined || parseIp(host) !== undefined) this.#add(discovery);
    else void this.#follow(() => lookup(host), port);
  }

  /** Does not wait for a lookup in progress, which cannot be cancelled. */
  async stop(): Promise<void> {
    this.#stop.abort();
    const instances = [...this.#instances.values()];
    for (const { watch } of instances) watch.stop();
    await Promise.all(instances.map(({ ended }) => ended));
  }

  #follow(lookup: () => Promise<readonly string[]>, port: number): Promise<void> {
    const { signal } = this.#stop;
    const everyMs = () => (this.watches.some(({ status }) => status.connected) ? lookupIntervalMs : 1_000);
    return repeat({ clock: this.#options.clock, signal }, { everyMs }, async () => {
      const answer = await lookup().catch((error: unknown) => messageOf(error));
      if (signal.aborted) return;
      const ips = typeof answer === 'string' ? [] : answer.flatMap((ip) => parseIp(ip)?.toString() ?? []);
      if (ips.length > 0) this.#update(new Set(ips.map((ip) => formatHostPort(ip, port))));
      else this.#lookupFailed(typeof answer === 'string' ? answer : 'it has no usable address');
    });
  }

  /** A failed lookup keeps the known addresses, so that a DNS outage interrupts no watch. */
  #lookupFailed(cause: string): void {
    if (this.#instances.size > 0) return;
    const { discovery, listener } = this.#options;
    const lastError = `Name resolution failed: ${cause}`;
    this.#unresolved = { ...this.#unresolved, lastError };
    listener.lost(discovery, lastError, false);
  }

  #update(addresses: ReadonlySet<string>): void {
    const { discovery, log } = this.#options;
    for (const [address, instance] of this.#instances) {
      instance.omissions = addresses.has(address) ? 0 : instance.omissions + 1;
      if (instance.omissions >= (instance.watch.status.connected ? maxOmissions : 1)) this.#remove(address);
    }
    for (const address of [...addresses].sort()) {
      if (!this.#instances.has(address) && this.#instances.size < maxAddresses) this.#add(address);
    }
    const isTruncated = addresses.size > maxAddresses;
    if (isTruncated && !this.#isTruncated) {
      log.warn(
        { event: 'discovery_addresses_truncated', discovery, addresses: addresses.size },
        `the name of a discovery service has more than ${maxAddresses} addresses; the others are not watched`,
      );
    }
    this.#isTruncated = isTruncated;
  }

  #add(address: string): void {
    const { listener } = this.#options;
    const lost: typeof listener.lost = (...reported) => {
      const instance = this.#instances.get(address);
      if (instance !== undefined && !this.#isUnusedFamily(instance)) listener.lost(...reported);
    };
    const watch = new Watch({ ...this.#options, address, listener: { ...listener, lost } });
    this.#instances.set(address, {
      watch,
      isIpv6: address.startsWith('['),
      omissions: 0,
      ended: watch.run(),
    });
  }

  #remove(address: string): void {
    const { discovery, listener, log } = this.#options;
    this.#instances.get(address)?.watch.stop();
    this.#instances.delete(address);
    log.info(
      { event: 'discovery_removed', discovery, address },
      'stopped watching a discovery instance, because the name no longer resolves to it',
    );
    listener.removed?.(discovery, address);
  }

  /**
   * Returns true if no address of the instance's IP version has ever answered, while one of the other version is
   * working or being tried. That is normal for a name such as `localhost`, so it is not reported as a failure.
   */
  #isUnusedFamily({ isIpv6 }: Instance): boolean {
    const all = [...this.#instances.values()];
    if (all.some((each) => each.isIpv6 === isIpv6 && each.watch.status.epoch !== '')) return false;
    return all.some(
      ({ isIpv6: other, watch }) =>
        other !== isIpv6 &&
        (watch.status.epoch !== '' || (watch.status.lastError === '' && this.#hasFailed(isIpv6))),
    );
  }

  #hasFailed(isIpv6: boolean): boolean {
    return [...this.#instances.values()].some(
      (each) => each.isIpv6 === isIpv6 && each.watch.status.lastError !== '',
    );
  }
}
