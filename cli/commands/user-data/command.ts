// The `slipway user-data` command, which prints everything that a new machine needs to be provisioned.

import { accessSync, chmodSync, constants, existsSync, lstatSync, realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { expandHome } from '../../../shared/files/home.js';
import { readOrEmpty } from '../../../shared/files/text-file.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { formatUnixTime } from '../../../shared/trust/claims.js';
import { joinRuleNamePattern, joinRuleNameRule } from '../../../shared/trust/join.js';
import {
  defaultValiditySeconds,
  type LimitedTokenTerms,
} from '../../../shared/trust/mint-provisioning-token.js';
import { maxTokenUses, readProvisioningToken } from '../../../shared/trust/provisioning-token.js';
import { CommandError, UsageError } from '../../command-error.js';
import { addConnectionOptions } from '../../connection/options.js';
import { assertDistinctPaths, writeAtomically } from '../../files/write.js';
import { parseSpan, wholeNumberParser } from '../../options/parsers.js';
import {
  addPattern,
  parseEphemeral,
  parseValidity,
  userDataNotice,
  type Validity,
} from '../../options/token.js';
import { sitePaths } from '../../site/file-table.js';
import { siteOption } from '../../site/find.js';
import type { Terminal } from '../../terminal.js';
import { agentPackagesOf, type PackageOptions } from './agent-packages.js';
import { agentSettings, agentSettingsPath } from './agent-settings.js';
import { renderers } from './render.js';
import { readSshKeys } from './ssh-keys.js';
import { type SourceOptions, type TokenSource, withTokenSource } from './token-source.js';

interface Options extends SourceOptions, PackageOptions {
  readonly join?: string;
  readonly uses?: number;
  readonly validity?: Validity;
  readonly identity?: readonly string[];
  readonly requireApproval?: true;
  /** In seconds. */
  readonly ephemeral?: number;
  readonly agentConfig?: string;
  readonly install?: readonly string[];
  readonly managed?: true;
  readonly sshAuthorizedKey?: readonly string[];
  /** In seconds. */
  readonly retryFor: number;
  readonly output?: string;
  readonly format: keyof typeof renderers;
}

/** Amazon EC2's limit, the lowest among the large clouds. */
const portableBytes = 16 * 1024;

const notes = `
The command signs the token itself if it can read the site's signing key. Otherwise, or with --provisioner, it requests
the token from the provisioner, which needs the admin role.

Without --package-url, the image must contain the agent. With it, and without --package-file or --package-sha256, this
command downloads that file once to get the hashes. With the URL of SHA256SUMS, each node picks the package that fits it.
Keep the output private: it contains the token.
`;

export function defineUserData(command: Command, terminal: Terminal): void {
  command
    .option('--join <RULE>', 'enrol only machines with a JWT that satisfies this join rule', parseRuleName)
    .option(
      '--uses <N>',
      'enrol at most N nodes (default: 1, or any number with --join)',
      wholeNumberParser(1, maxTokenUses),
    )
    .option(
      '--validity <DURATION>',
      'validity of the token, such as 30d, or "never" (default: 1d, or never with --join)',
      parseValidity,
    )
    .option('--identity <PATTERN>', 'accept only identities that match this glob (repeatable)', addPattern)
    .option('--require-approval', 'make each new node wait for "slipway identity approve"')
    .option('--ephemeral <DURATION>', 'forget each node after this much silence, 1m to 365d', parseEphemeral)
    .option('--agent-config <FILE>', "YAML settings to add to the node's agent.yaml, such as services")
    .option(
      '--managed',
      "let the site set the node's services, addresses and agent version, which gives it root",
    )
    .option(
      '--ssh-authorized-key <FILE>',
      'authorize the public keys in this file (repeatable)',
      (path: string, before: readonly string[] = []) => [...before, path],
    )
    .option('--install <PACKAGE>', 'install a package with apt-get or dnf (repeatable)', addPackage)
    .option(
      '--package-url <URL>',
      'where nodes download the agent: its SHA256SUMS, or one .deb, .rpm or .tar.gz',
      parseUrl,
    )
    .option('--package-file <FILE>', 'a local copy of that file, to take the hashes from')
    .addOption(
      new Option('--package-sha256 <HEX>', "that package's SHA-256")
        .argParser(parseHash)
        .conflicts('packageFile'),
    )
    .addOption(
      new Option('--retry-for <DURATION>', 'how long a node retries each download and installation')
        .argParser(parseRetryTime)
        .default(15 * 60, '15m'),
    )
    .option('--output <FILE>', 'write to this file, with mode 0600, instead of standard output')
    .addOption(
      new Option('--format <FORMAT>', 'output format')
        .choices(Object.keys(renderers))
        .default('cloud-config'),
    )
    .addOption(siteOption().conflicts(['context', 'provisioner']))
    .addOption(
      new Option(
        '--signing-key <FILE>',
        `the key that signs the token (default: the site's ${sitePaths.signingKey})`,
      ).conflicts('provisioner'),
    )
    .addOption(
      new Option('--ca <FILE>', "the CA certificate to pin (default: the provisioner's tls.ca)").conflicts(
        'provisioner',
      ),
    )
    .addHelpText('after', notes);
  addConnectionOptions(command, 'provisioner').action((options: Options) =>
    withTokenSource(options, terminal, (source) => printUserData(options, source, terminal)),
  );
}

async function printUserData(options: Options, source: TokenSource, terminal: Terminal): Promise<void> {
  const { env } = terminal;
  const notify = (line: string) => terminal.err(`${printable(line)}\n`);
  const expand = (path: string | undefined) => path && expandHome(path, env);
  const agent = agentSettings(source.discovery, expand(options.agentConfig), options.managed ?? false);
  if (options.join !== undefined && agent.config.join_command === undefined)
    throw new UsageError(
      '--join needs the command that prints the JWT; set join_command in the file for --agent-config',
    );
  const terms = termsOf(options);
  const keyFiles = (options.sshAuthorizedKey ?? []).map((path) => expandHome(path, env));
  const sshKeys = [...new Set(keyFiles.flatMap(readSshKeys))];
  const agentPackages = await agentPackagesOf(options, env);
  const output = expand(options.output) ?? '-';
  for (const input of [options.agentConfig, options.packageFile, ...source.inputs, ...keyFiles])
    assertDistinctPaths([expand(input), output]);
  if (output !== '-') checkOutput(output, source.directory);

  // The provisioner lists each token that it issues, so everything that can fail comes first.
  const token = await source.issue(terms);

  const files = [
    { path: agent.config.jwt_file, content: token },
    { path: agentSettingsPath, content: agent.text },
  ];
  const text = renderers[options.format]({
    files,
    sshKeys,
    packages: options.install ?? [],
    agentPackages,
    proxy: agent.config.proxy,
    cloudInitTimeoutMs: agent.config.cloud_init_timeout,
    retrySeconds: options.retryFor,
  });
  if (output === '-') terminal.out(text);
  else await writePrivately(output, text);

  const { expiresAt, fingerprint, identities = [] } = readProvisioningToken(token);
  const expiry = expiresAt === undefined ? 'with no expiry' : `until ${formatUnixTime(expiresAt)}`;
  const nodes = terms.uses === undefined ? 'any number of nodes' : `at most ${count(terms.uses, 'node')}`;
  notify(`The token enrols ${nodes} in ${source.name}, ${expiry}.`);
  if (options.join !== undefined)
    notify(
      `Each node needs a JWT that satisfies the rule ${options.join}, and a name in ${identities.join(', ')}.`,
    );
  notify(`Its fingerprint is ${fingerprint}.`);
  const offered = agentPackages.flatMap(({ name }) => (name ? `${name.architecture} ${name.format}` : []));
  if (offered.length > 0)
    notify(
      `Nodes install version ${agentPackages[0]?.name?.version} of the agent from: ${offered.join(', ')}.`,
    );
  for (const warning of agent.warnings) notify(`warning: ${warning}`);
  if (agent.config.discovery.every((address) => /^(?:127\.|\[::1\]|(?:.*\.)?localhost:)/.test(address)))
    notify(`warning: other machines cannot reach discovery at ${agent.config.discovery.join(', ')}`);
  if (options.ephemeral !== undefined && options.validity === undefined && expiresAt !== undefined)
    notify('warning: the token expires in a day, and then no machine can join or return; pass --validity');
  if (Buffer.byteLength(text) > portableBytes)
    notify('warning: the user data exceeds 16 KiB, which some clouds reject');
}

/** A join token enrols nothing by itself, so it needs no default limits. */
function termsOf(options: Options): LimitedTokenTerms {
  const defaults = options.join === undefined ? { uses: 1, seconds: defaultValiditySeconds } : {};
  return {
    uses: options.uses ?? defaults.uses,
    validitySeconds: (options.validity ?? defaults).seconds,
    identities: options.identity ?? [],
    requiresApproval: options.requireApproval ?? false,
    ephemeralSeconds: options.ephemeral,
    joinRule: options.join,
  };
}

/** @throws UsageError if the file belongs to the site; CommandError if it cannot be written */
function checkOutput(path: string, site: string | undefined): void {
  const isInSite = site !== undefined && isWithin(resolve(path), resolve(site));
  if (isInSite && existsSync(path) && !readOrEmpty(path).includes(userDataNotice))
    throw new UsageError(`--output ${path} would replace one of the site's files; choose another name`);
  try {
    const existing = statSync(path, { throwIfNoEntry: false });
    if (existing?.isFile() === false) throw new Error('it is not a regular file');
    // The new content is staged beside the file that a link leads to.
    accessSync(dirname(existing === undefined ? path : realpathSync(path)), constants.W_OK);
  } catch (cause) {
    throw new CommandError(`cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** A replaced file would keep its group's access, so its mode changes before it receives the token. */
async function writePrivately(path: string, text: string): Promise<void> {
  ignoreErrors(() => lstatSync(path).isFile() && chmodSync(path, 0o600));
  await writeAtomically({ path, text, isPrivate: true }, true);
  // The path may be a symbolic link, which is only now known to be safe to follow.
  chmodSync(path, 0o600);
}

function parseRuleName(text: string): string {
  if (joinRuleNamePattern.test(text)) return text;
  throw new InvalidArgumentError(`Expected ${joinRuleNameRule}.`);
}

function parseRetryTime(text: string): number {
  const seconds = Math.ceil(parseSpan(text) / 1000);
  if (seconds <= 86_400) return seconds;
  throw new InvalidArgumentError('Expected at most 1d.');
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
