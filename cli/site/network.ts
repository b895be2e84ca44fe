// Derives the network addresses of a site created by `slipway init`.

import { isIPv6 } from 'node:net';
import { formatHostPort, parseIp } from '../../shared/net/addresses.ts';
import type { Host } from './hosts.ts';

/** The default ports of the services. */
export const ports = { reports: 7410, discovery: 7412, provisioner: 7420, agent: 7430 } as const;

export interface SiteNetwork {
  /** True if the site serves only this machine. */
  readonly isLoopback: boolean;
  /** The `host:port` to which nodes send their reports. */
  readonly reportAddress: string;
  /** The IP address on which the services listen. */
  readonly listenHost: string;
  /** The IP address at which clients on this machine reach the services. */
  readonly localHost: string;
  /** The `node_networks` setting. An empty list admits every address except loopback. */
  readonly nodeNetworks: readonly string[];
}

const loopbackNetworks = ['127.0.0.0/8', '::1/128'];

/** Derives the site's addresses from the host at which nodes reach it. */
export function siteNetwork({ kind, name }: Host): SiteNetwork {
  const reportAddress = formatHostPort(name, ports.reports);
  if (parseIp(name)?.range() === 'loopback' || /(^|\.)localhost$/.test(name)) {
    const localHost = kind === 'IP' ? name : '127.0.0.1';
    return {
      isLoopback: true,
      reportAddress,
      listenHost: localHost,
      localHost,
      nodeNetworks: loopbackNetworks,
    };
  }
  return {
    isLoopback: false,
    reportAddress,
    listenHost: isIPv6(name) ? '::' : '0.0.0.0',
    localHost: '127.0.0.1',
    // Many distributions resolve the machine's own name to a loopback address, so a local agent reports from one.
    nodeNetworks: kind === 'DNS' ? ['0.0.0.0/0', '::/0', ...loopbackNetworks] : [],
  };
}
