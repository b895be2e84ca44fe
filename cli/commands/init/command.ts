// The `slipway init` command.

import { resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { contextNameRule, isContextName } from '../../../client/contexts.js';
import { parseIp } from '../../../shared/net/addresses.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import { UsageError } from '../../command-error.js';
import { lifetimeDays } from '../../site/certs/lifetimes.js';
import {
  contextOf,
  operatorContext,
  type SavedContext,
  type SiteContext,
  saveSiteContext,
} from '../../site/context.js';
import { createSite } from '../../site/create/create-site.js';
import { sitePaths } from '../../site/file-table.js';
import { type Host, parseHost } from '../../site/hosts.js';
import { installCommands } from '../../site/kubernetes/advice.js';
import { isOnKubernetes, isSite, layoutOf, siteFile } from '../../site/layout.js';
import { type SiteNetwork, siteNetwork } from '../../site/network.js';
import { siteRevocations } from '../../site/revocations.js';
import { installSite, type Runtime } from '../../site/runtime/runtime.js';
import { assertSystemdSite } from '../../site/runtime/systemd.js';
import { isPublishing } from '../../site/settings.js';
import type { Terminal } from '../../terminal.js';

interface Options {
  readonly host: Host;
  readonly force?: true;
  readonly publish?: true;
  readonly systemd?: true;
  readonly compose?: true;
  readonly kubernetes?: true;
  readonly context?: string | false;
}

const forceHelp = `
--force overwrites the configuration files and the helper, and renews the certificates and the token. It keeps the CAs,
the signing key and the provisioning secret, so tokens that were issued earlier stay valid. It also keeps profiles.yaml,
node_keys, data_dir, cluster, publish, secrets_dir and the operator's admin role. Each edited file is first copied to
DIR/replaced. With --publish, it switches an existing site to published profiles.
`;

/** Adds the options and the action of `slipway init DIR`. */
export function defineInit(init: Command, terminal: Terminal): void {
  init
    .requiredOption(
      '--host <HOST>',
      'the DNS name or IP address at which nodes reach this machine; 127.0.0.1 for a local trial',
      parseHostOption,
    )
    .option('--force', 'replace existing files')
    .option(
      '--publish',
      'take the profiles from "slipway apply" instead of files, and make the operator an admin',
    )
    .option(
      '--systemd',
      'also install and start the services as systemd units; needs root, and /etc/slipway as DIR',
    )
    .addOption(
      new Option('--compose', 'also write a compose file that runs the services as two containers').conflicts(
        'systemd',
      ),
    )
    .addOption(
      new Option('--kubernetes', 'prepare the site for the Helm chart; implies --publish').conflicts([
        'systemd',
        'compose',
      ]),
    )
    .option('--context <NAME>', "name of the operator's context (default: the name of DIR)", parseContextName)
    .option('--no-context', 'do not save a context')
    .addHelpText('after', forceHelp)
    .action(async (directory: string, options: Options) => {
      const { host, force, publish, systemd, kubernetes, context: wanted } = options;
      if (directory === '') throw new UsageError('DIR is empty. Pass "." for the current directory.');
      if (systemd) assertSystemdSite(directory);
      const runtime = chooseRuntime(directory, options);
      const isReplaced = isSite(directory);
      const copies = await createSite({
        directory,
        host,
        force: force === true,
        publish: publish === true || kubernetes === true,
        runtime,
        revocations: isReplaced ? siteRevocations(resolve(directory), terminal) : undefined,
        now: terminal.now(),
      });
      const site = resolve(directory);
      await installSite(site, runtime, terminal);
      const network = siteNetwork(host);
      const context = runtime === 'kubernetes' ? contextOf(site) : operatorContext(site, network);
      const saved =
        wanted === false
          ? undefined
          : await saveSiteContext(context, { directory: site, wanted, env: terminal.env });
      terminal.out(nextSteps(site, network, connectionSteps(context, saved), runtime));
      if (isReplaced)
        terminal.out(
          '\nThe settings files and the helper were replaced. Repeat your edits, then restart the services.\n',
        );
      for (const copy of copies) terminal.out(`Kept the old version as ${copy}\n`);
    });
}

/** Without an option, an existing site stays in its containers. */
function chooseRuntime(directory: string, { systemd, compose, kubernetes }: Options): Runtime {
  if (systemd) return 'systemd';
  if (kubernetes) return 'kubernetes';
  if (compose || layoutOf(directory) === 'compose') return 'compose';
  return isOnKubernetes(directory) ? 'kubernetes' : 'manual';
}

function parseHostOption(text: string): Host {
  const host = parseHost(text);
  if (host === undefined) {
    throw new InvalidArgumentError('Expected a DNS name or an IP address, without a port or brackets.');
  }
  if (parseIp(host.name)?.range() === 'unspecified') {
    throw new InvalidArgumentError(
      'Nodes cannot connect to a wildcard address. Pass an address of this machine.',
    );
  }
  return host;
}

function parseContextName(text: string): string {
  if (isContextName(text)) return text;
  throw new InvalidArgumentError(`Expected ${contextNameRule}.`);
}

/** Ends with the commands, if any, that connect the operator to the site. */
function connectionSteps(context: SiteContext, saved: SavedContext | undefined): string {
  if (saved?.kind === 'saved') {
    const intro = `Watch as the operator. The address and the certificate are saved as the context ${saved.name}`;
    return saved.isCurrent
      ? `${intro}, which is selected:\n`
      : `${intro}:\n\n  slipway context use ${saved.name}`;
  }
  return `${saved === undefined ? '' : `No context was saved: ${saved.why}.\n`}Watch as the operator. Use a separate terminal, because the services also read these variables:

  export SLIPWAY_TLS_CERT=${shellWord(context.tls_cert)}
  export SLIPWAY_TLS_KEY=${shellWord(context.tls_key)}
  export SLIPWAY_TLS_CA=${shellWord(context.tls_ca)}
  export SLIPWAY_PROVISIONER=${shellWord(context.provisioner)} SLIPWAY_DISCOVERY=${shellWord(context.discovery)}`;
}

function nextSteps(directory: string, network: SiteNetwork, connection: string, runtime: Runtime): string {
  const path = (name: string) => shellWord(siteFile(directory, name));
  const reach = runtime === 'kubernetes' ? 'has a loopback address as its host' : 'listens on loopback only';
  const otherMachines = network.isLoopback
    ? `This site ${reach}. To provision other machines, create a site with a --host that they can reach.`
    : `To provision another machine, boot it with user data that has a limited token. Add --package-url if its image lacks the agent:

  slipway user-data --site ${shellWord(directory)}

Once every agent has a node key, set "node_keys: required" in ${path(sitePaths.provisioner)}.`;
  const services = {
    compose: `Start the services:

  cd ${shellWord(directory)}
  docker compose up -d`,
    kubernetes: `Set image.registry in ${sitePaths.helmValues}, start the services, and point the site's host at the Service slipway:

  ${installCommands(directory).join('\n  ')}`,
    systemd:
      'The units slipway-discovery and slipway-provisioner are enabled and starting. Their logs are in the journal.',
    manual: `Start the services, and an agent for this machine, each in its own terminal:

  slipway discovery --config ${path(sitePaths.discovery)}
  slipway provisioner --config ${path(sitePaths.provisioner)}
  slipway agent --config ${path(sitePaths.agent)}`,
  }[runtime];
  const profiles = path(sitePaths.profiles);
  const editing = isPublishing(directory)
    ? `New machines wait until the profiles are published. Edit ${profiles} to choose what nodes receive, and publish it:

  slipway apply ${profiles}

Only an admin can publish. To add another, run "slipway operator add NAME --admin".
`
    : `Edit ${profiles} to choose what nodes receive. `;
  return `Created a site in ${directory}. Its certificates are valid for ${lifetimeDays.service / 365} years; "slipway certs renew" extends them.

${services}

${connection}
  slipway status
  slipway events
  slipway why IDENTITY

${editing}A node that matches no profile goes to ${sitePaths.helper}.
${otherMachines}
`;
}

function shellWord(text: string): string {
  return /^[\w./:-]+$/.test(text) ? text : quoteWord(text);
}
