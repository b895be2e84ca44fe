// Contents of the configuration files, starter helper and cloud-init user data that `slipway init` writes.

import { join } from 'node:path';
import { formatHostPort } from '../../../shared/net/addresses.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { sitePaths } from '../file-table.ts';
import { ports, type SiteNetwork } from '../network.ts';

/**
 * Returns discovery.yaml.
 *
 * @param isNewSite false if the site may have nodes, whose proxies may need the default heartbeat interval
 */
export function discoveryYaml(network: SiteNetwork, name?: string, isNewSite = true): string {
  const heartbeats = `
# Keep this below the idle timeout of every proxy, load balancer and NAT between the nodes and discovery.
heartbeat_interval: 45s
`;
  return `# Discovery tracks the nodes that are waiting to be provisioned.
# Relative paths are resolved from this file's directory.

${siteSetting(name)}listen_nodes: ${address(network.listenHost, ports.reports)}
listen: ${address(network.listenHost, ports.discovery)}
${commonSettings('discovery', network)}${isNewSite ? heartbeats : ''}`;
}

/** The provisioner's settings that differ between sites. An undefined one is left out. */
export interface ProvisionerChoices {
  readonly name?: string | undefined;
  readonly dataDir: string | undefined;
  /** Set if the site publishes its profiles. */
  readonly secretsDir?: string | undefined;
  /** False if the site has no unlimited token. */
  readonly hasToken?: boolean;
}

/**
 * Returns provisioner.yaml. It leaves every safeguard to the schema's defaults.
 *
 * @param helperDirectory the absolute path of the starter helper's directory, if the site has that helper
 */
export function provisionerYaml(
  network: SiteNetwork,
  helperDirectory: string | undefined,
  { name, dataDir, secretsDir, hasToken = true }: ProvisionerChoices,
): string {
  const data = dataDir === undefined ? '' : `data_dir: ${dataDir}\n`;
  const expiryFiles = [...(hasToken ? [sitePaths.token] : []), sitePaths.operatorCert, sitePaths.viewerCert];
  const serverTokens = hasToken ? '  # Give each node a signed server token.\n  ed25519: true\n' : '';
  const fallback = helperDirectory === undefined ? '' : ", or else the helper's reply";
  const profiles =
    secretsDir === undefined
      ? `profiles: ${sitePaths.profiles}`
      : `# The profiles are the revision that an admin has sent with "slipway apply".
publish: true
# A revision can read every file in this directory, and no other file.
secrets_dir: ${yamlValue(secretsDir)}`;
  return `# The provisioner gives each new node its profile${fallback}.
# Relative paths are resolved from this file's directory.

${siteSetting(name)}listen: ${address(network.listenHost, ports.provisioner)}
${commonSettings('provisioner', network)}
discovery: ${address(network.localHost, ports.discovery)}
# The address at which nodes reach discovery, for user data that an admin creates on another machine.
node_discovery: ${yamlValue(network.reportAddress)}
${data}
${profiles}
${helperSetting(helperDirectory)}
# The CAs that sign the nodes' TLS and SSH host certificates. "slipway ca show" prints what clients need.
certificates:
  ca_cert: ${sitePaths.nodeCa}
  ca_key: ${sitePaths.nodeCaKey}
  ssh_ca_key: ${sitePaths.sshCaKey}

features:
${serverTokens}  # Let profiles and the helper deliver files.
  files: true
jwt_signing_key: ${sitePaths.signingKey}
token_file: ${sitePaths.secret}
# Encrypts the stored secrets, and keeps a copy of the store from revealing short secrets in delivered files.
digest_key_file: ${sitePaths.digestKey}
# Further credentials whose coming expiry is reported.
expiry_files: [${expiryFiles.join(', ')}]
`;
}

/** The local agent's token on a site that has no unlimited one. The operator creates it. */
export const localTokenFile = 'node.jwt';

/** Returns agent.yaml for an unprivileged agent on the site's own machine. */
export function agentYaml(network: SiteNetwork, hasToken: boolean): string {
  // The provisioner dials the source address of the agent's reports, which is 127.0.0.1 for all of 127.0.0.0/8.
  const source = network.listenHost === '::1' ? '::1' : '127.0.0.1';
  const listen = network.isLoopback
    ? `# Used only without call_home.\nlisten: ${address(source, ports.agent)}\n`
    : '';
  const token = hasToken
    ? `jwt_file: ${sitePaths.token}`
    : `# To run this agent, first create a limited token with "slipway token provisioning".\njwt_file: ${localTokenFile}`;
  return `# An agent for trying the site on this machine. It needs no root and writes only below this directory.
# For other machines, run "slipway user-data", which takes the discovery address from this file.

discovery: ${yamlValue(network.reportAddress)}
${token}
# Hold a stream to discovery instead of listening, and keep it for operator commands.
call_home: true
call_home_keep_open: true
${listen}config_dir: node
state_dir: agent-state
`;
}

/** Returns cloud-init user data that configures and starts the agent. It contains the token. */
export function userData(network: SiteNetwork, token: string): string {
  return `#cloud-config
# User data for nodes. Keep it private: it contains the site's unlimited provisioning token.
# "slipway user-data" prints user data with a limited token, and can install the agent.
#
# The image must contain the slipway-agent package. Take it from a release folder, and
# install it when you build the image: apt-get install ./slipway-agent_*.deb

write_files:
  - path: /etc/slipway/provisioning.jwt
    permissions: "0600"
    content: ${token}
  - path: /etc/slipway/agent.yaml
    permissions: "0644"
    content: |
      discovery: ${yamlValue(network.reportAddress)}
      jwt_file: /etc/slipway/provisioning.jwt
      # The node needs only outbound connections. Its stream stays open for operator commands.
      call_home: true
      call_home_keep_open: true
      # To let the site configure a daemon, add its directories and hooks under "services".
      # docs/guides/write-profiles.md#services in the Slipway package has hooks for nginx and others.

runcmd:
  - [systemctl, enable, --now, --no-block, slipway-agent.service]
`;
}

/** Returns the starter profiles. The domain .invalid is reserved, so they match no real machine. */
export function profilesYaml(isPublishing: boolean, hasHelper: boolean): string {
  const unmatched = hasHelper ? `goes to ${sitePaths.helper}` : 'waits';
  const fallback = hasHelper ? 'running the helper' : 'letting them wait';
  const effect = isPublishing ? 'Publish changes with "slipway apply"' : 'Changes apply without a restart';
  return `# Profiles decide what each node receives. The first match wins, and a node without one ${unmatched}.
# ${effect}. Try them with: slipway profiles render web-1.example.invalid
# See docs/guides/write-profiles.md in the Slipway package.

profiles:
  # These examples match no real machine. Replace example.invalid with your domain.
  - name: web
    match: { identity: "web-*.example.invalid" }
    # An absolute path must be within the paths of one of the agent's services, or its allowed_paths.
    certificate: { directory: /etc/nginx/tls }
    files:
      - path: /etc/nginx/conf.d/site.conf
        content: |
          server {
            listen 443 ssl;
            ssl_certificate /etc/nginx/tls/cert.pem;
            ssl_certificate_key /etc/nginx/tls/key.pem;
            return 200 "This is {{ identity }}.";
          }
  - name: db
    match: { identity: "db-*.example.invalid" }
    # A relative path is resolved from the agent's config_dir.
    files: [{ path: role, content: "database\\n" }]
  # To refuse all other nodes instead of ${fallback}:
  # - { name: others, match: { identity: "*" }, refuse: not in the inventory }
`;
}

/** The starter helper. */
export const helperScript = String.raw`#!/bin/sh
# The provisioner runs this helper for each node that matches no profile. It reads one line of JSON (identity,
# inventory and token claims) from standard input and prints a JSON reply. Any language works.
# See docs/guides/write-a-helper.md in the Slipway package.
set -eu

# The identity is the first field and never contains a quote. Use a JSON parser to read other fields.
read -r input || true
identity=${'$'}{input#*'"identity":"'}
identity=${'$'}{identity%%'"'*}

# A relative path is resolved from the agent's config_dir. An absolute path must be within its allowed_paths.
printf '{
  "files": [
    { "path": "hello.txt", "mode": "0644", "content": "%s was provisioned by Slipway.\\n" }
  ]
}\n' "$identity"
`;

function siteSetting(name: string | undefined): string {
  if (name === undefined) return '';
  return `# The site's name. It selects the provisioner's store, so it cannot change.\nsite: ${yamlValue(name)}\n`;
}

function helperSetting(directory: string | undefined): string {
  if (directory === undefined) return '';
  return `# Runs for nodes that match no profile.
# This is a command line, so the path is absolute. Update it if you move the directory.
helper: ${yamlValue(quoteWord(join(directory, sitePaths.helper)))}
`;
}

function commonSettings(service: 'discovery' | 'provisioner', network: SiteNetwork): string {
  return `monitor_host: ${yamlValue(network.listenHost)}

tls:
  cert: ${sitePaths[`${service}Cert`]}
  key: ${sitePaths[`${service}Key`]}
  ca: ${sitePaths.siteCa}
jwt_verify_cert: ${sitePaths.publicKey}
revoked_tokens: ${sitePaths.revokedTokens}
# Changes the CAs that nodes trust. "slipway ca rotate" and "slipway certs renew" write it.
ca_statements: ${sitePaths.caStatements}

# Networks from which nodes are accepted. An empty list accepts every address except loopback.
node_networks: ${yamlValue(network.nodeNetworks)}
# A short interval makes retries quick. Use the default, 1m, for a large fleet.
interval: 10s
`;
}

function address(host: string, port: number): string {
  return yamlValue(formatHostPort(host, port));
}

/** JSON is valid YAML, and it quotes IPv6 addresses and unusual paths safely. */
function yamlValue(value: string | readonly string[]): string {
  return JSON.stringify(value);
}
