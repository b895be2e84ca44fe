// The `slipway user-data` command, which prints everything that a new machine needs to be provisioned.

import { join } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { expandHome } from '../../shared/files/home.js';
import { printable } from '../../shared/telemetry/printable.js';
import { count } from '../../shared/text.js';
import { formatUnixTime } from '../../shared/trust/claims.js';
import { mintProvisioningToken } from '../../shared/trust/mint-provisioning-token.js';
import { maxTokenUses, readProvisioningToken } from '../../shared/trust/provisioning-token.js';
import { UsageError } from '../command-error.js';
import { siteFile } from '../site/files.js';
import { findSite, type SiteChoice, siteOption } from '../site/find.js';
import { sitePaths, systemDirectory } from '../site/layout.js';
import type { Terminal } from '../terminal.js';
import { wholeNumberParser } from '../text/option-parsers.js';
import { readAuthorityPin } from '../token/authority-hash.js';
import {
  addPattern,
  assertReadable,
  parseValidity,
  readSigningKey,
  type Validity,
} from '../token/provisioning.js';
import { agentSettings } from './agent-settings.js';
import { packageHash } from './package-hash.js';
import { renderers, type UserData } from './render.js';
import { readSite } from './site.js';

interface Options extends SiteChoice {
  readonly uses: number;
  readonly validity?: Validity;
  readonly identity?: readonly string[];
  readonly requireApproval?: true;
  readonly agentConfig?: string;
  readonly install?: readonly string[];
  readonly packageUrl?: URL;
  readonly packageFile?: string;
  readonly packageSha256?: string;
  readonly format: keyof typeof renderers;
  readonly signingKey?: string;
  readonly ca?: string;
}

/** Amazon EC2's limit, the lowest among the large clouds. */
const portableBytes = 16 * 1024;

const notes = `
Without --package-url, the image must contain the agent. With it, and without --package-file or --package-sha256, this
command downloads the package once to compute its hash. Keep the output private: it contains the token.
`;

export function defineUserData(command: Command, terminal: Terminal): void {
  command
    .option('--uses <N>', 'enrol at most N nodes', wholeNumberParser(1, maxTokenUses), 1)
    .option(
      '--validity <DURATION>',
      'validity of the token, such as 30d, or "never" (default: 1d)',
      parseValidity,
    )
    .option('--identity <PATTERN>', 'accept only identities that match this glob (repeatable)', addPattern)
    .option('--require-approval', 'make each new node wait for "slipway identity approve"')
    .option('--agent-config <FILE>', "YAML settings to add to the node's agent.yaml, such as services")
    .option('--install <PACKAGE>', 'install a package with apt-get or dnf (repeatable)', addPackage)
    .option('--package-url <URL>', "where nodes download the agent's .deb or .tar.gz", parseUrl)
    .option('--package-file <FILE>', 'a local copy of that package, to take its SHA-256 from')
    .addOption(
      new Option('--package-sha256 <HEX>', "that package's SHA-256")
        .argParser(parseHash)
        .conflicts('packageFile'),
    )
    .addOption(
      new Option('--format <FORMAT>', 'output format')
        .choices(Object.keys(renderers))
        .default('cloud-config'),
    )
    .addOption(siteOption())
    .addOption(new Option('--context <NAME>', 'use the site that saved this context').conflicts('site'))
    .option(
      '--signing-key <FILE>',
      `the key that signs the token (default: the site's ${sitePaths.signingKey})`,
    )
    .option('--ca <FILE>', "the CA certificate to pin (default: the provisioner's tls.ca)")
    .addHelpText('after', notes)
    .action((options: Options) => printUserData(options, terminal));
}

async function printUserData(options: Options, terminal: Terminal): Promise<void> {
  const { env } = terminal;
  const notify = (line: string) => terminal.err(`${printable(line)}\n`);
  const site = findSite(options, env);
  const { secret, ca, cert } = readSite(site, env);
  const agent = agentSettings(site, options.agentConfig && expandHome(options.agentConfig, env));
  const signingKey = await readSigningKey(
    options.signingKey ?? siteFile(site, sitePaths.signingKey),
    terminal,
  );
  const pin = await readAuthorityPin(options.ca ?? ca, terminal, options.ca === undefined ? cert : undefined);
  const agentPackage = await agentPackageOf(options, env);

  const now = Math.floor(terminal.now().getTime() / 1000);
  const { seconds } = options.validity ?? parseValidity('1d');
  const token = await mintProvisioningToken(
    {
      secret,
      ...pin,
      ...(seconds !== undefined && { expiresAt: now + seconds }),
      ...(options.identity && { identities: options.identity }),
      maxUses: options.uses,
      requiresApproval: options.requireApproval ?? false,
    },
    signingKey,
    now,
  );
  assertReadable(token);

  const files = [
    { path: agent.config.jwt_file, content: token },
    { path: join(systemDirectory, sitePaths.agent), content: agent.text },
  ];
  const text = renderers[options.format]({ files, packages: options.install ?? [], agentPackage });
  terminal.out(text);

  const expiry = seconds === undefined ? 'with no expiry' : `until ${formatUnixTime(now + seconds)}`;
  notify(`The token enrols at most ${count(options.uses, 'node')} in the site ${site}, ${expiry}.`);
  notify(`Its fingerprint is ${readProvisioningToken(token).fingerprint}.`);
  for (const warning of agent.warnings) notify(`warning: ${warning}`);
  if (agent.config.discovery.every((address) => /^(?:127\.|\[::1\]|(?:.*\.)?localhost:)/.test(address)))
    notify(`warning: other machines cannot reach discovery at ${agent.config.discovery.join(', ')}`);
  if (Buffer.byteLength(text) > portableBytes)
    notify('warning: the user data exceeds 16 KiB, which some clouds reject');
}

async function agentPackageOf(options: Options, env: Terminal['env']): Promise<UserData['agentPackage']> {
  const { packageUrl: url, packageFile: file, packageSha256: sha256 } = options;
  if (url !== undefined)
    return { url, sha256: sha256 ?? (await packageHash(file === undefined ? url : expandHome(file, env))) };
  if ((file ?? sha256) !== undefined)
    throw new UsageError('--package-file and --package-sha256 need --package-url');
  return undefined;
}

/** apt-get takes a leading "-" for an option, and a trailing one for a removal. */
function addPackage(name: string, before: readonly string[] = []): string[] {
  if (/^[a-z0-9][\w.+:=~-]{0,254}(?<!-)$/i.test(name)) return [...before, name];
  throw new InvalidArgumentError(
    'Expected one package name, such as nginx or nginx=1.22.1-9. Repeat the flag for more.',
  );
}

function parseUrl(text: string): URL {
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
  throw new InvalidArgumentError('Expected an http:// or https:// URL.');
}

function parseHash(text: string): string {
  if (/^[0-9a-f]{64}$/i.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError('Expected 64 hexadecimal digits.');
}
