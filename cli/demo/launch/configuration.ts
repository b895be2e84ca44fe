// Builds the configuration files and flags for a stack's processes from one set of options.

import { join } from 'node:path';
import type { Trust, TrustOptions } from './trust.ts';

export interface StackOptions {
  /** Folder for configuration, logs and state. Created if missing. */
  readonly directory: string;
  readonly nodes: number;
  /** Command line of the helper. Without one, `provisioner` must set up profiles. */
  readonly helper?: string;
  /** Default: insecure. */
  readonly tls?: 'required' | 'insecure';
  /** `tls.groups` of both services. Default: the system's. */
  readonly groups?: readonly string[];
  /** The provisioner's features. Default: `jwt` and `ed25519` if TLS is required, otherwise none. */
  readonly features?: StackFeatures;
  /** Requires node keys. Needs TLS. */
  readonly nodeKeys?: boolean;
  /** Variations of the generated credentials. */
  readonly credentials?: TrustOptions;
  /** The environment of the processes. Default: that of this process. */
  readonly env?: NodeJS.ProcessEnv;
  /** Settings that override the stack's defaults, here and in `provisioner`. */
  readonly discovery?: Readonly<Record<string, unknown>>;
  readonly provisioner?: Readonly<Record<string, unknown>>;
  /** Extra mock-node flags, which override the stack's defaults. */
  readonly swarm?: readonly string[];
}

/** The provisioner's `features` setting. */
export interface StackFeatures {
  readonly jwt?: boolean;
  readonly ed25519?: boolean;
  readonly pki?: boolean;
}

export const portNames = [
  'nodes',
  'consumers',
  'discoveryMonitor',
  'provisioner',
  'provisionerMonitor',
  'swarm',
  'swarmMonitor',
] as const;

export type Ports = Readonly<Record<(typeof portNames)[number], number>>;

/** The inputs from which the configuration is built. */
export interface Layout {
  readonly options: StackOptions;
  readonly ports: Ports;
  /** Set if {@link needsTrust} returns true. */
  readonly trust: Trust | undefined;
}

/** Creating a certificate takes 3 ms, so the nodes of a larger swarm share one. */
const maxUniqueCertificates = 500;

/** Returns whether the stack needs certificates, keys and a token. */
export function needsTrust(options: StackOptions): boolean {
  return isEncrypted(options) || Object.values(featuresOf(options)).includes(true);
}

/** Returns the folder in which the simulated nodes keep their state. */
export function nodesDirectory(directory: string): string {
  return join(directory, 'nodes');
}

export function discoveryConfig({ options, ports, trust }: Layout): Record<string, unknown> {
  return {
    site: 'demo',
    listen: `127.0.0.1:${ports.consumers}`,
    listen_nodes: `127.0.0.1:${ports.nodes}`,
    monitor_host: '127.0.0.1',
    monitor_port: ports.discoveryMonitor,
    tls: tlsConfig('discovery', options, trust),
    ...(trust && checksTokens(options) && { jwt_verify_cert: trust.verificationKey }),
    trust_advertised_host: true,
    node_networks: ['127.0.0.0/8'],
    ...options.discovery,
  };
}

export function provisionerConfig({ options, ports, trust }: Layout): Record<string, unknown> {
  const features = featuresOf(options);
  return {
    site: 'demo',
    listen: `127.0.0.1:${ports.provisioner}`,
    monitor_host: '127.0.0.1',
    monitor_port: ports.provisionerMonitor,
    tls: tlsConfig('provisioner', options, trust),
    features: { jwt: false, ...features },
    ...(trust && { token_file: trust.secret }),
    ...(trust && checksTokens(options) && { jwt_verify_cert: trust.verificationKey }),
    ...(trust && features.ed25519 && { jwt_signing_key: trust.signingKey }),
    discovery: [`127.0.0.1:${ports.consumers}`],
    node_networks: ['127.0.0.0/8'],
    ...(!options.nodeKeys && { node_keys: 'off' }),
    helper: options.helper,
    data_dir: join(options.directory, 'provisioner-data'),
    ...options.provisioner,
  };
}

export function swarmFlags({ options, ports, trust }: Layout): string[] {
  const sharesCertificate = isEncrypted(options) && options.nodes > maxUniqueCertificates;
  return [
    ...['--nodes', String(options.nodes)],
    ...['--listen', `0.0.0.0:${ports.swarm}`],
    ...['--addresses', 'loopback'],
    ...['--discovery', `127.0.0.1:${ports.nodes}`],
    ...['--dir', nodesDirectory(options.directory)],
    ...(isEncrypted(options) ? [] : ['--tls-mode', 'insecure']),
    ...(trust ? ['--jwt-file', trust.provisioningToken] : []),
    ...nodeKeyFlags(options),
    ...(sharesCertificate ? ['--share-certificate'] : []),
    ...['--monitor-host', '127.0.0.1'],
    ...['--monitor-port', String(ports.swarmMonitor)],
    ...(options.swarm ?? []),
  ];
}

/** Returns the flags that give mock nodes a node key only if the stack uses node keys. */
export function nodeKeyFlags({ nodeKeys }: Pick<StackOptions, 'nodeKeys'>): string[] {
  return nodeKeys ? [] : ['--no-node-key'];
}

function isEncrypted({ tls }: StackOptions): boolean {
  return tls === 'required';
}

function featuresOf(options: StackOptions): StackFeatures {
  return options.features ?? (isEncrypted(options) ? { jwt: true, ed25519: true } : {});
}

function checksTokens(options: StackOptions): boolean {
  const { jwt, ed25519 } = featuresOf(options);
  return jwt === true || ed25519 === true;
}

function tlsConfig(
  service: 'discovery' | 'provisioner',
  options: StackOptions,
  trust: Trust | undefined,
): object {
  if (trust === undefined || !isEncrypted(options)) return { mode: 'insecure' };
  return {
    cert: join(trust.certificates, `${service}.pem`),
    key: join(trust.certificates, `${service}-key.pem`),
    ca: join(trust.certificates, 'ca.pem'),
    ...(options.groups && { groups: options.groups }),
  };
}
