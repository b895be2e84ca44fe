// Defines the agent's settings and their defaults.

import * as z from 'zod';
import { parseProxyUrl } from '../../shared/agent/call-home/connect-proxy.ts';
import { identityField, labelsField } from '../../shared/agent/fields.ts';
import {
  maxServices,
  serviceNamePattern,
  serviceNameRule,
} from '../../shared/agent/state/managed-settings.ts';
import { logFields } from '../../shared/config/common.ts';
import type { ConfigFile } from '../../shared/config/config-file.ts';
import { expectedButGot } from '../../shared/config/describe.ts';
import {
  duration,
  flag,
  hostPorts,
  listenAddress,
  listOf,
  oneOrList,
  path,
  secret,
  secretPath,
  text,
} from '../../shared/config/fields.ts';
import type { DeepReadonly } from '../../shared/config/freeze.ts';
import { type ConfigSource, type Loaded, loadConfig } from '../../shared/config/load.ts';
import { rule } from '../../shared/config/rule.ts';
import { rolePatterns } from '../../shared/config/tls-settings.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { AddressError } from '../../shared/net/addresses.ts';
import { proxyVariableFor } from '../../shared/net/proxy-variables.ts';
import { defaultPorts } from '../../shared/net/typed-address.ts';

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
  paths: oneOrList(allowedDirectory).describe(
    "The directories that hold the service's files. A configuration may write to them.",
  ),
  activate: hook.describe('Makes the service load its files, and starts it if necessary.'),
  check: hook.describe('Verifies the service. It runs again every second until it exits with 0.'),
  rollback: hook.describe('Runs in a [rollback](agent.md#services), in place of `activate` or `deactivate`.'),
  deactivate: hook.describe(
    'Stops the service [if it is dropped or its addition is undone](agent.md#services).',
  ),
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
    discovery: hostPorts(defaultPorts.reports).describe(
      "One or more addresses of discovery's node listener (port 7410), tried in turn. The agent stays " +
        'with the one that answers.',
    ),
    jwt_file: secretPath()
      .default('/etc/slipway/provisioning.jwt')
      .describe('The provisioning token. The agent does not start without it, unless the node is enrolled.'),
    ca: path()
      .optional()
      .describe(
        "The site's CA certificates. Required if the token does not pin the CA, and used instead of the " +
          'pin if set.',
      ),
    provisioner_names: rolePatterns('provisioner').describe(
      'Patterns for the certificate names that identify a provisioner, as in `tls.roles.provisioner`.',
    ),
    identity: identityField.optional().meta({
      description: "The node's name.",
      defaultText: "the machine's FQDN",
    }),
    accept_machine: text(
      'the code that "slipway agent status" prints, or any',
      /^(?:machine-[\da-f]{12}|any)$/,
    )
      .optional()
      .describe(
        'Runs the node of a [copied disk](agent.md#copied-disks) on the machine with this code, which ' +
          '`slipway agent status` prints. One start with it is enough. `any` accepts every machine, and so every clone.',
      ),
    listen: listenAddress()
      .default(defaultListen)
      .describe(
        'The address that the provisioner calls. The default accepts IPv4 and IPv6, or IPv4 alone if ' +
          'the machine has no IPv6.',
      ),
    call_home: flag()
      .default(false)
      .describe(
        'Hold a stream to discovery instead of listening, so that the node needs only outbound ' +
          'connections. `listen` and `advertise_host` are then ignored.',
      ),
    call_home_keep_open: flag()
      .default(false)
      .describe(
        'With `call_home`, keep the stream after the node is configured, so that operator commands can ' +
          'reach it.',
      ),
    proxy: proxy
      .optional()
      .describe(
        'With `call_home`, an HTTP proxy: `http://[USER:PASSWORD@]HOST:PORT`. It must allow CONNECT to ' +
          'discovery. Downloads of the agent use it too, but apt-get and dnf do not. To download from an ' +
          'http URL, the agent needs CONNECT only if the proxy does not forward plain HTTP requests. ' +
          'Proxy environment variables are ignored.',
      ),
    advertise_host: text('a host name or an IP address', /^[\w.:-]{1,253}$/)
      .optional()
      .describe(
        "The host that the provisioner dials instead of the report's source address. Needs " +
          '`trust_advertised_host` in discovery.',
      ),
    labels: labelsField
      .default({})
      .describe(
        'Up to 16 text values, with names of up to 63 characters and values of up to 255. They are sent ' +
          'to discovery and included in the facts.',
      ),
    config_dir: secretPath()
      .default('/etc/slipway/node')
      .describe(
        'Receives the standard files, such as `server.conf`, keys and certificates, and helper files ' +
          'with relative paths.',
      ),
    state_dir: secretPath()
      .default('/var/lib/slipway-agent')
      .describe(
        "Holds the agent's state, its node key (`node-key.json`), staged files, backups, originals and " +
          'hook output. It must not be writable by all users.',
      ),
    tpm_tcti: text('a TCTI, such as device:/dev/tpmrm0')
      .default('device:/dev/tpmrm0')
      .describe('How `tpm2-tools` reaches the TPM. The variable `TPM2TOOLS_TCTI` is not used.'),
    join_command: hook.describe(
      'A shell command that prints a JWT for the audience in `SLIPWAY_JOIN_AUDIENCE`. It runs only ' +
        'while the node enrols under a join rule.',
    ),
    facts_dir: path().optional().describe('A directory of JSON and YAML files to merge into the facts.'),
    allowed_paths: listOf(allowedDirectory)
      .default([])
      .describe(
        'The directories in which `files` and `ssldir` may be written, besides `config_dir`. Keep the ' +
          "agent's own settings, `jwt_file` and `ca` outside them, because those decide which CA the node " +
          'trusts. The agent warns if `jwt_file` or `ca` is inside.',
      ),
    hooks: z
      .object({
        activate: hook.describe('Runs once after the files are installed.'),
        check: hook.describe(
          'Runs last in an activation or a rollback, and again every second until it exits with 0.',
        ),
        rollback: hook.describe(
          'Runs once after a failed activation, when the previous files are back. If unset, ' +
            '`hooks.activate` runs instead, provided that an activation has succeeded before.',
        ),
        deactivate: hook.describe(
          "Runs once if the disk boots under another name, to stop what uses the former node's " +
            'credentials. If it is unset and a credential was removed, `hooks.rollback` runs instead, ' +
            'or else `hooks.activate`.',
        ),
        upgrade: hook.describe('Installs a release. Without it, the node reports that it is not upgradable.'),
        timeout: duration({ min: '100ms', max: '1d' })
          .prefault('90s')
          .describe(
            "The time limit for each hook, including a service's. For a check, it covers all attempts.",
          ),
      })
      .prefault({}),
    managed: flag()
      .default(false)
      .describe(
        "Accept services, discovery's addresses and upgrades from the site, which gives the site root " +
          'on this node.',
      ),
    services: services
      .default({})
      .describe(
        "Up to 64 services by name. A service's hooks run only if a configuration [touches](agent.md#services) it. " +
          'Services run in the order of this map.',
      ),
    cloud_init_timeout: duration({ min: '0s', max: '1d' })
      .prefault('15m')
      .describe('How long the start waits for cloud-init to finish, under systemd. `0s` turns the wait off.'),
    exit_after_upgrade: flag()
      .default(false)
      .describe(
        'Exit with 75 after an upgrade instead of restarting within the process, so that the service ' +
          'manager starts the new program. The systemd unit sets it.',
      ),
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
