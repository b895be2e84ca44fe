// Makes closing a channel abort its TCP connects. grpc-js leaves them to the kernel, so a machine without power would
// keep the process alive for two minutes. The resolver API is experimental; test/integration/client.test.ts checks this.

import { setMaxListeners } from 'node:events';
import { type ChannelOptions, experimental } from '@grpc/grpc-js';

/** The plus sign keeps other channels from mistaking a host name for this scheme. */
const scheme = 'slipway+dns';

/** Wraps the DNS resolver and adds a `signal` to each address, which grpc-js passes to `net.connect`. */
class AbortingResolver implements experimental.Resolver {
  readonly #dns: experimental.Resolver;
  #connects = new AbortController();

  constructor(
    target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const withSignal: experimental.ResolverListener = (result, ...rest) => {
      if (!result.ok) return listener(result, ...rest);
      const { signal } = this.#connects;
      setMaxListeners(0, signal);
      const value = result.value.map(({ addresses }) => ({
        addresses: addresses.map((address) => ({ ...address, signal })),
      }));
      return listener({ ok: true, value }, ...rest);
    };
    this.#dns = experimental.createResolver({ ...target, scheme: 'dns' }, withSignal, options);
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#dns.updateResolution();
  }

  /** grpc-js also calls this when a channel becomes idle, and uses the resolver again afterwards. */
  destroy(): void {
    this.#dns.destroy();
    this.#connects.abort();
    this.#connects = new AbortController();
  }
}

/** Returns the channel target for HOST:PORT. */
export function abortableTarget(address: string): string {
  experimental.registerResolver(scheme, AbortingResolver);
  return `${scheme}:${address}`;
}
