// Prepares a stack with the settings that `slipway init` writes: TLS, node keys, call-home, profiles and certificates.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import type { StackOptions } from '../../../cli/demo/launch/configuration.ts';
import { Stack } from '../../../cli/demo/launch/stack.ts';
import { createAuthorities } from '../../../cli/site/certs/authorities.ts';
import { discoveryYaml, helperScript, provisionerYaml } from '../../../cli/site/create/templates.ts';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { siteNetwork } from '../../../cli/site/network.ts';
import { formatStatements } from '../../../shared/trust/ca-statement.ts';

const routeFlags = {
  'call-home': ['--call-home-keep-open'],
  /** A configured node closes its stream, and is reached at its next check-in. */
  'check-in': ['--call-home'],
  dialled: [],
} as const;

export type NodeRoute = keyof typeof routeFlags;

export interface InitStackOptions extends Omit<StackOptions, 'helper' | 'tls' | 'features' | 'nodeKeys'> {
  /** Serves the nodes that match no profile. Default: the starter helper. */
  readonly helper?: string;
  /** Default: the {@link webProfile}, or none if `helper` is set. */
  readonly profiles?: readonly object[];
  /** Default: call-home. */
  readonly route?: NodeRoute;
}

/** Gives every node a file, a TLS certificate and an SSH host certificate. `profileProblems` checks the result. */
export const webProfile = {
  name: 'web',
  match: { identity: '*' },
  certificate: { directory: '/etc/nginx/tls' },
  ssh_host_certificate: true,
  files: [{ path: '/etc/nginx/site.conf', content: 'server_name {{ identity }};\n' }],
};

/** One process simulates many nodes on shared cores, so a healthy node can be slow to answer. */
export const generousTimeouts = { identify_timeout: '30s', rpc_timeout: '30s' };

/** The settings for which a stack has its own addresses and credentials. */
const stackSettings = [
  'listen',
  'listen_nodes',
  'discovery',
  'tls',
  'jwt_verify_cert',
  'jwt_signing_key',
  'token_file',
];

/** Returns the flags that make mock nodes behave like the agents of a new site. */
export function agentFlags(route: NodeRoute = 'call-home'): string[] {
  return [...routeFlags[route]];
}

/** Takes the settings from the templates of `slipway init`, so that the tests follow any change to them. */
export async function prepareInitStack(options: InitStackOptions): Promise<Stack> {
  const { directory, route, profiles = options.helper === undefined ? [webProfile] : [] } = options;
  await createAuthorities(directory, new Date());
  writeFileSync(join(directory, sitePaths.helper), helperScript, { mode: 0o755 });
  writeFileSync(join(directory, sitePaths.digestKey), randomBytes(32).toString('hex'), { mode: 0o600 });
  writeFileSync(join(directory, sitePaths.revokedTokens), '');
  writeFileSync(join(directory, sitePaths.caStatements), formatStatements([]));
  writeFileSync(join(directory, sitePaths.profiles), stringify({ profiles }), { mode: 0o600 });

  const network = siteNetwork({ kind: 'IP', name: '127.0.0.1' });
  const { helper, ...provisioner } = settingsOf(provisionerYaml(network, directory, { dataDir: undefined }));
  return await Stack.prepare({
    helper: String(helper),
    ...options,
    tls: 'required',
    nodeKeys: true,
    discovery: { ...settingsOf(discoveryYaml(network)), ...options.discovery },
    provisioner: { ...provisioner, ...generousTimeouts, ...options.provisioner },
    swarm: [...agentFlags(route), ...(options.swarm ?? [])],
  });
}

function settingsOf(yaml: string): Record<string, unknown> {
  return Object.fromEntries(Object.entries(parse(yaml)).filter(([key]) => !stackSettings.includes(key)));
}
