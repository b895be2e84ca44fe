// The `slipway ca` commands, which show, create and replace a site's CAs.

import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { SettingsError } from '../../../client/settings-error.ts';
import { loadCertificateSettings } from '../../../services/provisioner/config.ts';
import type { CertificateSettings } from '../../../services/provisioner/offline/authorities.ts';
import {
  parseSshAuthority,
  sshPublicKeyOf,
  VaultSigner,
} from '../../../services/provisioner/offline/authorities.ts';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { isSelfSigned, parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { CommandError } from '../../command-error.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { nameCas, readRotations } from '../../site/ca/rotation.ts';
import { sshKeysOf } from '../../site/ca/rotation-files.ts';
import { createAuthorities } from '../../site/certs/authorities.ts';
import { createSiteAuthority } from '../../site/certs/development.ts';
import { sitePaths } from '../../site/file-table.ts';
import { findSite, type SiteChoice, siteAt, siteOption } from '../../site/find.ts';
import { siteFile } from '../../site/layout.ts';
import type { Terminal } from '../../terminal.ts';
import { fetchCas } from './loaded.ts';
import { defineRotate } from './rotate.ts';
import { defineStatus } from './status.ts';
import { defineTrust } from './trust.ts';

interface Options extends SiteChoice, ConnectionOptions {
  /** The pattern of the hosts. */
  readonly ssh?: string;
  readonly config?: string;
}

/** The pattern of `ca show --ssh`, in characters. @limit commands The command fails. */
const maxHostPatternLength = 1_024;
/** A name or an address with wildcards, or [HOST]:PORT. A leading "-" is the next flag, after a forgotten pattern. */
const hostPattern = /^!?(?!-)[\w.*?:%[\]-]+$/;

export function defineCa(ca: Command, terminal: Terminal): void {
  const show = ca
    .command('show')
    .description("Print the root certificate of the node CA, or the SSH host CA's line for known_hosts")
    .option(
      '--ssh <HOST_PATTERN>',
      "print the line for known_hosts, which trusts the CA for these hosts, such as '*.example.net'",
      parseHostPattern,
    )
    .addOption(siteOption().conflicts(['context', 'provisioner']))
    .addOption(
      new Option(
        '--config <FILE>',
        "the provisioner's configuration (default: SLIPWAY_CONFIG, or the site's)",
      ).conflicts(['site', 'context', 'provisioner']),
    )
    .addHelpText(
      'after',
      "\nWithout the site's files, or with --provisioner, it asks the provisioner. During a rotation, it prints both CAs.",
    );
  addConnectionOptions(show, 'provisioner').action(async (options: Options) => {
    terminal.out(await trustedText(options, terminal));
  });
  defineRotate(ca, terminal);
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

/** Accepts only what stays one field of one line in known_hosts. Negated patterns alone match no host. */
function parseHostPattern(text: string): string {
  const patterns = text.split(',');
  const isValid = text.length <= maxHostPatternLength && patterns.every((each) => hostPattern.test(each));
  if (isValid && patterns.some((each) => !each.startsWith('!'))) return text;
  throw new InvalidArgumentError(
    `Expected the hosts that the CA may certify, such as '*.example.net' or '*.example.net,10.0.*', without spaces and in at most ${maxHostPatternLength} characters.`,
  );
}

/** Prefers the site's files, which need no running service. */
async function trustedText(options: Options, terminal: Terminal): Promise<string> {
  if (options.provisioner !== undefined) return fromProvisioner(options, terminal);
  let hasSite = false;
  try {
    const file = configFileOf(options, terminal);
    hasSite = true;
    return await fromFiles(file, options, terminal);
  } catch (error) {
    if ((options.site ?? options.config) !== undefined) throw error;
    return fromProvisioner(options, terminal).catch((remote: unknown) => {
      const hasNoContext = remote instanceof SettingsError && remote.reason === 'CERTIFICATE_REQUIRED';
      throw hasSite || hasNoContext ? error : remote;
    });
  }
}

async function fromFiles(file: string | undefined, { ssh }: Options, { env }: Terminal): Promise<string> {
  const settings = loadCertificateSettings({ file, env });
  return await (ssh ? sshLinesOf(settings, ssh) : rootOf(settings)).catch((cause: unknown) => {
    throw new CommandError(`cannot show the ${ssh ? 'SSH host' : 'node'} CA: ${messageOf(cause)}`, { cause });
  });
}

async function fromProvisioner(options: Options, terminal: Terminal): Promise<string> {
  const kind = options.ssh ? 'ssh' : 'node';
  const loaded = await fetchCas(options, terminal, { omitNode: kind === 'ssh', compareMembers: false });
  const trusted = loaded[kind]?.trusted ?? [];
  if (trusted.length === 0) throw new CommandError(`the provisioner has no ${nameCas([kind])} to show`);
  return options.ssh ? knownHostsLines(trusted, options.ssh) : trusted.join('');
}

function knownHostsLines(keys: readonly string[], hosts: string): string {
  return keys.map((key) => `@cert-authority ${hosts} ${key}\n`).join('');
}

/** Returns undefined if the environment has the settings or names their file, as in a container. */
function configFileOf({ config, ...choice }: Options, terminal: Terminal): string | undefined {
  const isInEnvironment = Object.keys(terminal.env).some((name) =>
    /^SLIPWAY_(?:CONFIG$|CERTIFICATES_)/.test(name),
  );
  if (config !== undefined || (isInEnvironment && (choice.site ?? choice.context) === undefined))
    return config;
  return siteFile(findSite(choice, terminal), sitePaths.provisioner);
}

async function sshLinesOf({ ssh_ca_key: path }: CertificateSettings, hosts: string): Promise<string> {
  if (path === undefined) throw new Error('certificates.ssh_ca_key is not set');
  const key = sshPublicKeyOf(parseSshAuthority(readTextFile(path, maxFileBytes.tls)));
  const site = ignoreErrors(() => siteAt(dirname(path)));
  const both = site === undefined ? [] : sshKeysOf(readRotations(site).at(-1));
  return knownHostsLines(both.includes(key) ? both : [key], hosts);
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
