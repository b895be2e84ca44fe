// Defines the agent's settings and their defaults.

import { z } from 'zod';
import { parseProxyUrl } from '../../shared/agent/call-home/connect-proxy.js';
import { identityField, labelsField } from '../../shared/agent/fields.js';
import {
  maxServices,
  serviceNamePattern,
  serviceNameRule,
} from '../../shared/agent/state/managed-settings.js';
import { logFields } from '../../shared/config/common.js';
import type { ConfigFile } from '../../shared/config/config-file.js';
import { expectedButGot } from '../../shared/config/describe.js';
import {
  duration,
  flag,
  hostPorts,
  listenAddress,
  listOf,
  oneOrList,
  path,
  secret,
  text,
} from '../../shared/config/fields.js';
import type { DeepReadonly } from '../../shared/config/freeze.js';
import { type ConfigSource, type Loaded, loadConfig } from '../../shared/config/load.js';
import { rule } from '../../shared/config/rule.js';
import { rolePatterns } from '../../shared/config/tls-settings.js';
import { isWithin } from '../../shared/model/file-rules.js';
import { AddressError } from '../../shared/net/addresses.js';
import { proxyVariableFor } from '../../shared/net/proxy-variables.js';
import { defaultPorts } from '../../shared/net/typed-address.js';

/** Accepts IPv4 and IPv6 connections. */
export const defaultListen = '[::]:7430';

const allowedDirectory = path().refine(
  (directory) => !/\*|\/~(?:\/|$)/.test(directory),
  'expected a directory without "*" or an inner "~", which are not expanded; its subdirectories are included',
);

// Read as a secret, so that an error never shows the password.
const proxy = secret().transform((url, context) => {
  try {
    return parseProxyUrl(url.reveal());
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    context.addIssue({ code: 'custom', message: error.message });
    return z.NEVER;
  }
});

const hook = text('a shell command (put true and false in quotes)').meta({ format: 'shell' }).optional();

const service = z.object({
  /** The directories that hold the service's files. A configuration may write to them. */
  paths: oneOrList(allowedDirectory),
  activate: hook,
  check: hook,
  rollback: hook,
  deactivate: hook,
});

const services = z
  .record(z.string(), service, { error: ({ input }) => expectedButGot('a map of services by name', input) })
  .superRefine((map, context) => {
    const names = Object.keys(map);
    if (names.length > maxServices) context.addIssue(`expected at most ${maxServices} services`);
    for (const name of names.filter((each) => !serviceNamePattern.test(each)))
      context.addIssue(expectedButGot(serviceNameRule, name));
  });

export const agentSchema = z
  .object({
    /** Discovery's listeners for nodes, tried in turn. */
    discovery: hostPorts(defaultPorts.reports),
    /** The provisioning token. */
    jwt_file: path().default('/etc/slipway/provisioning.jwt'),
    /** The site's CA certificates. Required if the token does not pin the CA. */
    ca: path().optional(),
    /** Patterns for the certificate names that identify a provisioner. */
    provisioner_names: rolePatterns('provisioner'),
    /** The node's name. Default: the machine's FQDN. */
    identity: identityField.optional(),
    listen: listenAddress().default(defaultListen),
    /** Hold a stream to discovery instead of listening, so that the node needs only outbound connections. */
    call_home: flag().default(false),
    /** Keep the stream after the node is configured, so that operator commands can reach it. */
    call_home_keep_open: flag().default(false),
    /** The HTTP CONNECT proxy through which the node calls home. */
    proxy: proxy.optional(),
    /** The host that the provisioner should dial, if discovery has trust_advertised_host set. */
    advertise_host: text('a host name or an IP address', /^[\w.:-]{1,253}$/).optional(),
    labels: labelsField.default({}),
    /** Receives server.conf, keys, certificates and policies. */
    config_dir: path().default('/etc/slipway/node'),
    /** Holds the agent's own state, staged files and backups. */
    state_dir: path().default('/var/lib/slipway-agent'),
    /** How tpm2-tools reaches the TPM. */
    tpm_tcti: text('a TCTI, such as device:/dev/tpmrm0').default('device:/dev/tpmrm0'),
    /** Prints a JWT for the audience in SLIPWAY_JOIN_AUDIENCE, if a join rule of the site covers the node's name. */
    join_command: hook,
    /** Holds JSON and YAML files that are merged into the facts. */
    facts_dir: path().optional(),
    /** Directories that a configuration may write to, besides config_dir. */
    allowed_paths: listOf(allowedDirectory).default([]),
    hooks: z
      .object({
        /** Runs once after the files are installed. */
        activate: hook,
        /** Retried after activate until it exits with 0. */
        check: hook,
        /** Runs once after a failed activation, when the previous files are back. Default: activate, if it has succeeded before. */
        rollback: hook,
        /** Stops the workload if the disk boots under another name. Default: rollback, or else activate. */
        deactivate: hook,
        /** Installs a release. */
        upgrade: hook,
        /** The time limit for each hook. For check it covers all attempts together. */
        timeout: duration({ min: '100ms', max: '1d' }).prefault('90s'),
      })
      .prefault({}),
    /** Accept services, discovery's addresses and upgrades from the site, which gives the site root on this node. */
    managed: flag().default(false),
    /** Hooks that run only if a file below their paths has changed, in this order. */
    services: services.default({}),
    /** How long the start waits for cloud-init to finish. 0s turns the wait off. */
    cloud_init_timeout: duration({ min: '0s', max: '1d' }).prefault('15m'),
    /** Exit with code 75 after an upgrade, so that the service manager starts the new program. */
    exit_after_upgrade: flag().default(false),
    ...logFields(),
  })
  .check(
    rule<Readonly<{ config_dir: string; state_dir: string }>>(['config_dir', 'state_dir'], (config) =>
      isWithin(config.config_dir, config.state_dir)
        ? 'must be outside state_dir, which a configuration cannot write to'
        : undefined,
    ),
    rule<Readonly<{ proxy?: unknown; call_home: boolean }>>(['proxy', 'call_home'], (config) =>
      config.proxy !== undefined && !config.call_home
        ? 'needs call_home: true, because the provisioner cannot dial a node through its proxy'
        : undefined,
    ),
  );

export type AgentConfig = DeepReadonly<z.output<typeof agentSchema>>;

/**
 * @param file replaces the file that `source` names
 * @throws ConfigError with every problem
 */
export function loadAgentConfig(source: ConfigSource, file?: ConfigFile): Loaded<AgentConfig> {
  const warn = (config: AgentConfig) => [...hookWarnings(config), ...proxyWarnings(config, source.env)];
  return loadConfig({ schema: agentSchema, service: 'agent', source, file, warn });
}

function proxyWarnings({ discovery, proxy }: AgentConfig, env: NodeJS.ProcessEnv): string[] {
  if (proxy !== undefined) return [];
  const urls = discovery.map((address) => `https://${address}`).filter((url) => URL.canParse(url));
  const [name] = urls.flatMap((url) => proxyVariableFor(new URL(url), env) ?? []);
  if (name === undefined) return [];
  return [`${name} is ignored; set proxy and call_home to use a proxy, or list discovery's host in NO_PROXY`];
}

function hookWarnings({ hooks, services }: AgentConfig): string[] {
  const within = (parent: string, commands: object) =>
    Object.entries(commands).map(([name, command]) => [`${parent}.${name}`, command]);
  return Object.entries(services)
    .flatMap(([name, commands]) => within(`services.${name}`, commands))
    .concat(within('hooks', hooks))
    .filter(([, command]) => typeof command === 'string' && ignoresFailures(command))
    .map(
      ([name]) =>
        `${name} has several lines, and only a failure of the last one counts; start it with "set -e", or join the commands with &&`,
    );
}

/** Matches a line that continues on the next one, opens a block, or handles its own failure. */
const guardedLine = /(?:\\|&&|\||[{(]|\b(?:then|else|do))$|\|\||^(?:set|export|exit)\b|^\w+=[^\s`(]*$/;

function ignoresFailures(command: string): boolean {
  if (/(?:^|;)\s*set\s[^\n;#]*(?:(?<=\s)-[a-z]*e|-o\s+errexit)/m.test(command)) return false;
  const lines = command
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  // The words that close a block are not commands.
  const last = lines.findLastIndex((line) => !/^(?:fi|done|esac|[})])$/.test(line));
  return lines.slice(0, last).some((line) => !guardedLine.test(line));
}
