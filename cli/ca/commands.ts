// The `slipway ca` commands, which show, create and replace a site's CAs.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { loadCertificateSettings } from '../../services/provisioner/config.js';
import {
  parseSshAuthority,
  sshPublicKeyOf,
} from '../../services/provisioner/credentials/certificates/ssh-authority.js';
import { VaultSigner } from '../../services/provisioner/credentials/certificates/vault-signer.js';
import type { CertificateSettings } from '../../services/provisioner/model/certificate-settings.js';
import { messageOf } from '../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.js';
import { isSelfSigned, parseCertificates } from '../../shared/tls/certificate-chain.js';
import { createSiteAuthority } from '../certs/development.js';
import { CommandError } from '../command-error.js';
import { createAuthorities } from '../init/authorities.js';
import { siteFile } from '../site/files.js';
import { findSite, type SiteChoice } from '../site/find.js';
import { sitePaths, systemDirectory } from '../site/layout.js';
import type { Terminal } from '../terminal.js';
import { defineStatus } from './status.js';
import { defineTrust } from './trust.js';

interface Options extends SiteChoice {
  readonly ssh?: true;
  readonly config?: string;
}

export function defineCa(ca: Command, terminal: Terminal): void {
  ca.command('show')
    .description("Print the root certificate of the node CA, or the SSH host CA's line for known_hosts")
    .option('--ssh', 'print the line for known_hosts')
    .option(
      '--site <DIR>',
      `the site (default: the current directory, the current context's, or ${systemDirectory})`,
    )
    .addOption(new Option('--context <NAME>', 'use the site that saved this context').conflicts('site'))
    .addOption(
      new Option(
        '--config <FILE>',
        "the provisioner's configuration (default: SLIPWAY_CONFIG, or the site's)",
      ).conflicts(['site', 'context']),
    )
    .action(async ({ ssh, ...options }: Options) => {
      const settings = loadCertificateSettings({
        file: configFileOf(options, terminal.env),
        env: terminal.env,
      });
      const text = await (ssh ? knownHostsLine(settings) : rootOf(settings)).catch((cause: unknown) => {
        throw new CommandError(`cannot show the ${ssh ? 'SSH host' : 'node'} CA: ${messageOf(cause)}`, {
          cause,
        });
      });
      terminal.out(text);
    });
  ca.command('create')
    .description("Create a site CA, a node CA and an SSH host CA, with which to replace a site's")
    .argument('<DIR>', 'a new or empty directory')
    .action(async (directory: string) => {
      if (existsSync(directory) && readdirSync(directory).length > 0)
        throw new CommandError(`${directory} is not empty; choose a new directory`);
      await createAuthorities(directory, terminal.now());
      await createSiteAuthority({ directory, now: terminal.now() });
      for (const name of readdirSync(directory).sort()) terminal.out(`Created ${join(directory, name)}\n`);
    });
  defineTrust(ca, terminal);
  defineStatus(ca, terminal);
}

/** Returns undefined if the environment has the settings or names their file, as in a container. */
function configFileOf({ config, ...choice }: Options, env: Terminal['env']): string | undefined {
  const isInEnvironment = Object.keys(env).some((name) => /^SLIPWAY_(?:CONFIG$|CERTIFICATES_)/.test(name));
  if (config !== undefined || (isInEnvironment && (choice.site ?? choice.context) === undefined))
    return config;
  return siteFile(findSite(choice, env), sitePaths.provisioner);
}

async function knownHostsLine({ ssh_ca_key: path }: CertificateSettings): Promise<string> {
  if (path === undefined) throw new Error('certificates.ssh_ca_key is not set');
  return `@cert-authority * ${sshPublicKeyOf(parseSshAuthority(readTextFile(path, maxFileBytes.tls)))}\n`;
}

async function rootOf({ ca_cert: path, vault }: CertificateSettings): Promise<string> {
  if ((path ?? vault.url) === undefined)
    throw new Error('neither certificates.ca_cert nor certificates.vault.url is set');
  const chain = path
    ? parseCertificates(readTextFile(path, maxFileBytes.tls))
    : await new VaultSigner(vault).authorities();
  const roots = new Set(chain.filter(isSelfSigned).map(String));
  if (roots.size === 0) throw new Error(`${path ?? vault.url} has no root certificate`);
  return [...roots].join('');
}
