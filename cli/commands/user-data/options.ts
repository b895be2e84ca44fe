// Defines the flags of `slipway user-data`.

import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseIdentity } from '../../../shared/model/identity.ts';
import { joinRuleNamePattern, joinRuleNameRule } from '../../../shared/trust/join.ts';
import { maxTokenUses } from '../../../shared/trust/provisioning-token.ts';
import { parseSpan, wholeNumberParser } from '../../options/parsers.ts';
import { addPattern, parseEphemeral, parseValidity, type Validity } from '../../options/token.ts';
import { sitePaths } from '../../site/file-table.ts';
import { siteOption } from '../../site/find.ts';
import type { PackageOptions } from './agent-packages.ts';
import { defaultPlatform, type Platform, platforms } from './carried-package.ts';
import { renderers } from './render.ts';
import type { SourceOptions } from './token-source.ts';

export interface Options extends SourceOptions, PackageOptions {
  readonly release?: string;
  readonly platform?: Platform;
  readonly name?: string;
  /** In seconds. True without a duration, and false with --no-wait. */
  readonly wait?: number | boolean;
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
  readonly format?: keyof typeof renderers;
}

const notes = `
The command signs the token itself if it can read the site's signing key. Otherwise, or with --provisioner, it requests
the token from the provisioner, which needs the admin role.

With --release, the output is a script for "ssh HOST sudo sh". It upgrades no installed package, and keeps the
settings of a node that is already configured.

Without --release or --package-url, the image must contain the agent. With --package-url, and without --package-file or
--package-sha256, this command downloads that file once to get the hashes. With the URL of SHA256SUMS, each node picks the
package that fits it.

Keep the output private: it contains the token.
`;

export function addUserDataOptions(command: Command): void {
  command
    .addOption(
      new Option(
        '--release <DIR>',
        "print a script that carries the agent's package from this release folder",
      ).conflicts(['packageUrl', 'packageFile', 'packageSha256']),
    )
    .addOption(
      new Option(
        '--platform <NAME>',
        `the package that the script carries (default: ${defaultPlatform})`,
      ).choices(platforms),
    )
    .addOption(
      new Option('--name <NAME>', "the name of the one node, instead of the machine's host name")
        .argParser(parseName)
        .conflicts(['uses', 'identity']),
    )
    .option(
      '--wait [DURATION]',
      "make the script wait for the node's result, for at most 1d (default: 2m, and on with --release)",
      parseWaitTime,
    )
    .option('--no-wait', 'end the script when the agent has started')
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
    .option('--install <PACKAGE>', 'install a missing package with apt-get or dnf (repeatable)', addPackage)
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
      new Option('--retry-for <DURATION>', 'how long a node retries each download and installation, up to 1d')
        .argParser(parseWaitTime)
        .default(15 * 60, '15m'),
    )
    .option('--output <FILE>', 'write to this file, with mode 0600, instead of standard output')
    .addOption(
      new Option(
        '--format <FORMAT>',
        'output format (default: cloud-config, or shell with --release or --wait)',
      ).choices(Object.keys(renderers)),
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
}

function parseRuleName(text: string): string {
  if (joinRuleNamePattern.test(text)) return text;
  throw new InvalidArgumentError(`Expected ${joinRuleNameRule}.`);
}

function parseName(text: string): string {
  const name = parseIdentity(text);
  if (name !== undefined) return name;
  throw new InvalidArgumentError('Expected a host name, such as web-1.example.net.');
}

function parseWaitTime(text: string): number {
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
