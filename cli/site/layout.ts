// File names and network addresses of a site created by `slipway init`.

import { isIPv6 } from 'node:net';
import { formatHostPort, parseIp } from '../../shared/net/addresses.js';
import type { Host } from './hosts.js';

/** Paths relative to the site directory. */
export const sitePaths = {
  certificates: 'certs',
  signingKey: 'site.seed',
  publicKey: 'site.public',
  secret: 'provisioning.secret',
  digestKey: 'digest.key',
  token: 'provisioning.jwt',
  revokedTokens: 'revoked-tokens.txt',
  discovery: 'discovery.yaml',
  provisioner: 'provisioner.yaml',
  agent: 'agent.yaml',
  helper: 'helper.sh',
  userData: 'cloud-init.yaml',
} as const;

/** Never replaced, so unlike the {@link sitePaths} it may exist before `init` runs. */
export const profilesFile = 'profiles.yaml';

/** Like the profiles, it is never replaced. */
export const caStatementsFile = 'ca-statements.json';

/** The directory in certs/ with the public certificates of colleagues, and those whose key was replaced. */
export const issuedDirectory = 'operators';

/** The directory from which the systemd units read their settings. */
export const systemDirectory = '/etc/slipway';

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
