// Fetches the site CAs that each discovery instance has loaded.

import type { ChannelCredentials } from '@grpc/grpc-js';
import { messageOf } from '../../../../shared/errors.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import type { SiteCas } from '../../../../shared/tls/site-cas.ts';
import type { TlsFiles } from '../../../../shared/tls/tls-files.ts';
import { keysOf } from '../../../../shared/trust/ca-statement.ts';
import { DiscoveryClient } from './discovery-client.ts';
import { presentedCertificates } from './presented-certificates.ts';
import type { WatchStatus } from './watch.ts';

type Instance = Pick<WatchStatus, 'discovery' | 'address'>;

export interface DiscoveryCasOptions {
  readonly watches: () => readonly Instance[];
  readonly credentials: ChannelCredentials;
  /** Undefined if tls.mode is insecure. */
  readonly files: Pick<TlsFiles, 'current'> | undefined;
}

/** See ServiceAuthorities in authorities.proto. */
export interface InstanceCas extends SiteCas {
  readonly address: string;
  readonly state: 'REPORTED' | 'UNREACHABLE';
  readonly error?: string;
}

/** Shorter than the timeout of a call between members. */
const timeoutMs = 2_000;

export class DiscoveryCas {
  readonly #options: DiscoveryCasOptions;

  constructor(options: DiscoveryCasOptions) {
    this.#options = options;
  }

  /** Includes the instances that are not connected. Never rejects. */
  list(): Promise<InstanceCas[]> {
    return Promise.all(this.#options.watches().map((instance) => this.#fetch(instance)));
  }

  /** Uses a new connection, which also shows that both sides accept each other's current certificate. */
  async #fetch(instance: Instance): Promise<InstanceCas> {
    const { discovery, address = discovery } = instance;
    const deadline = AbortSignal.timeout(timeoutMs);
    const client = new DiscoveryClient(address, this.#options.credentials, discovery);
    try {
      return { ...(await client.siteCas(timeoutMs)), address, state: 'REPORTED' };
    } catch (error) {
      const issuers = await this.#presentedIssuers(instance, deadline);
      return {
        address,
        issuers,
        trusted: [],
        state: 'UNREACHABLE',
        error: describeCallFailure(messageOf(error)),
      };
    } finally {
      client.close();
    }
  }

  async #presentedIssuers(instance: Instance, deadline: AbortSignal): Promise<string[]> {
    const own = this.#options.files?.current;
    if (own === undefined) return [];
    const chain = await presentedCertificates(instance, own, deadline).catch(() => []);
    return keysOf(chain.slice(1));
  }
}
