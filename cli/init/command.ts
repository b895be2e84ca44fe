// The `slipway init` command.

import { join, resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { formatHostPort, parseIp } from '../../shared/net/addresses.js';
import { type Host, parseHost } from '../certs/hosts.js';
import { UsageError } from '../command-error.js';
import { quoteWord } from '../launch/quote.js';
import type { Terminal } from '../terminal.js';
import { createSite, tokenValidityDays, validityDays } from './create-site.js';
import { ports, type SiteNetwork, siteNetwork, sitePaths } from './layout.js';

const forceHelp = `
--force overwrites the configuration files and the helper, and renews the certificates and the token. It keeps the CA,
the signing key and the provisioning secret, so tokens that were issued earlier stay valid.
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
    .addHelpText('after', forceHelp)
    .action(async (directory: string, { host, force }: { host: Host; force?: true }) => {
      if (directory === '') throw new UsageError('DIR is empty. Pass "." for the current directory.');
      await createSite({ directory, host, force: force === true, now: terminal.now() });
      terminal.out(nextSteps(resolve(directory), siteNetwork(host)));
    });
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

function nextSteps(directory: string, network: SiteNetwork): string {
  const path = (...names: string[]) => shellWord(join(directory, ...names));
  const local = (port: number) => shellWord(formatHostPort(network.localHost, port));
  const otherMachines = network.isLoopback
    ? 'This site listens on loopback only. To provision other machines, create a site with a --host that they can reach.'
    : `To provision another machine, boot an image that contains the agent package with ${path(sitePaths.userData)} as its user data.`;
  return `Created a site in ${directory}. Its certificates are valid for ${validityDays} days, and its token for ${tokenValidityDays} days.

Start the services, and an agent for this machine, each in its own terminal:

  slipway discovery --config ${path(sitePaths.discovery)}
  slipway provisioner --config ${path(sitePaths.provisioner)}
  slipway agent --config ${path(sitePaths.agent)}

Watch as the operator. Use a separate terminal, because the services also read these variables:

  export SLIPWAY_TLS_CERT=${path(sitePaths.certificates, 'operator.pem')}
  export SLIPWAY_TLS_KEY=${path(sitePaths.certificates, 'operator-key.pem')}
  export SLIPWAY_TLS_CA=${path(sitePaths.certificates, 'ca.pem')}
  export SLIPWAY_PROVISIONER=${local(ports.provisioner)} SLIPWAY_DISCOVERY=${local(ports.discovery)}
  slipway status
  slipway events
  slipway why IDENTITY

Edit ${path(sitePaths.helper)} to choose what nodes receive.
${otherMachines}
`;
}

function shellWord(text: string): string {
  return /^[\w./:-]+$/.test(text) ? text : quoteWord(text);
}
