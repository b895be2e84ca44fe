// The `slipway user-data` command, which prints everything that a new machine needs to be provisioned.

import { accessSync, chmodSync, constants, existsSync, lstatSync, realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { readOrEmpty } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { formatUnixTime } from '../../../shared/trust/claims.ts';
import {
  defaultValiditySeconds,
  type LimitedTokenTerms,
} from '../../../shared/trust/mint-provisioning-token.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { addConnectionOptions } from '../../connection/options.ts';
import { assertDistinctPaths, writeAtomically } from '../../files/write.ts';
import { userDataNotice } from '../../options/token.ts';
import type { Terminal } from '../../terminal.ts';
import { agentPackagesOf } from './agent-packages.ts';
import { agentSettings, agentSettingsPath } from './agent-settings.ts';
import { type CarriedPackage, defaultPlatform, packageLines, readCarriedPackage } from './carried-package.ts';
import { addUserDataOptions, type Options } from './options.ts';
import { render, type renderers } from './render.ts';
import { readSshKeys } from './ssh-keys.ts';
import { type TokenSource, withTokenSource } from './token-source.ts';

const defaultWaitSeconds = 120;

export function defineUserData(command: Command, terminal: Terminal): void {
  addUserDataOptions(command);
  command.exitOverride((error) => {
    // The unknown word may be a misspelt --release.
    if (['commander.unknownOption', 'commander.excessArguments'].includes(error.code))
      terminal.beginScript?.();
    throw error;
  });
  addConnectionOptions(command, 'provisioner').action((options: Options) =>
    withTokenSource(options, terminal, (source) => printUserData(options, source, terminal)),
  );
}

async function printUserData(options: Options, source: TokenSource, terminal: Terminal): Promise<void> {
  const { env } = terminal;
  const notify = (line: string) => terminal.err(`${printable(line)}\n`);
  const expand = (path: string | undefined) => path && expandHome(path, env);
  const output = expand(options.output) ?? '-';
  const waitSeconds = waitSecondsOf(options);
  const format = formatOf(options, waitSeconds);
  if (options.release !== undefined && output === '-' && terminal.columns !== undefined)
    throw new UsageError(
      'the script contains the agent\'s package, and is too long for a terminal. Pipe it to "ssh HOST sudo sh", or pass --output',
    );
  const agent = agentSettings(source.discovery, expand(options.agentConfig), {
    ...(options.managed && { managed: true }),
    ...(options.name !== undefined && { identity: options.name }),
  });
  if (options.join !== undefined && agent.config.join_command === undefined)
    throw new UsageError(
      '--join needs the command that prints the JWT; set join_command in the file for --agent-config',
    );
  const terms = termsOf(options);
  const keyFiles = (options.sshAuthorizedKey ?? []).map((path) => expandHome(path, env));
  const sshKeys = [...new Set(keyFiles.flatMap(readSshKeys))];
  const agentPackages = await agentPackagesOf(options, env);
  const carried = await carriedPackageOf(options, env);
  for (const input of [options.agentConfig, options.packageFile, ...source.inputs, ...keyFiles])
    assertDistinctPaths([expand(input), output]);
  if (output !== '-') checkOutput(output, source.directory);

  // The provisioner lists each token that it issues, so everything that can fail comes first.
  const token = await source.issue(terms);

  const files = [
    { path: agent.config.jwt_file, content: token },
    { path: agentSettingsPath, content: agent.text },
  ];
  const { text, isTooLarge } = render(format, {
    files,
    sshKeys,
    packages: options.install ?? [],
    agentPackages,
    carried,
    discovery: agent.config.discovery[0] ?? '',
    proxy: agent.config.proxy,
    cloudInitTimeoutMs: agent.config.cloud_init_timeout,
    retrySeconds: options.retryFor,
    waitSeconds,
  });
  if (output === '-') terminal.out(text);
  else await writePrivately(output, withPackage(text, carried));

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
  if (isTooLarge) notify('warning: the user data exceeds 16 KiB, which some clouds reject');
  // This comes last, because the command ends if the reader closes its output meanwhile.
  if (output === '-' && carried !== undefined) await printPackage(carried, terminal);
}

async function printPackage(carried: CarriedPackage, terminal: Terminal): Promise<void> {
  for (const line of packageLines(carried)) {
    terminal.out(line);
    await terminal.drained();
  }
}

function withPackage(text: string, carried: CarriedPackage | undefined): Iterable<string> {
  return {
    *[Symbol.iterator](): Generator<string> {
      yield text;
      if (carried !== undefined) yield* packageLines(carried);
    },
  };
}

function waitSecondsOf({ wait, release }: Options): number | undefined {
  if (typeof wait === 'number') return wait;
  const waitsByDefault = release !== undefined;
  return (wait ?? waitsByDefault) ? defaultWaitSeconds : undefined;
}

/** The agent starts only after cloud-init, so a cloud-config document cannot wait for it. */
function formatOf({ format, release }: Options, waitSeconds: number | undefined): keyof typeof renderers {
  if (release === undefined && waitSeconds === undefined) return format ?? 'cloud-config';
  if (format !== 'cloud-config') return 'shell';
  throw new UsageError(
    '--release and --wait are for a script on a running server; cloud-config needs --package-url instead',
  );
}

async function carriedPackageOf(
  { release, platform }: Options,
  env: Terminal['env'],
): Promise<CarriedPackage | undefined> {
  if (release !== undefined)
    return await readCarriedPackage(expandHome(release, env), platform ?? defaultPlatform);
  if (platform !== undefined) throw new UsageError('--platform needs --release');
  return undefined;
}

/** A join token enrols nothing by itself, so it needs no default limits. */
function termsOf(options: Options): LimitedTokenTerms {
  const defaults = options.join === undefined ? { uses: 1, seconds: defaultValiditySeconds } : {};
  return {
    uses: options.uses ?? defaults.uses,
    validitySeconds: (options.validity ?? defaults).seconds,
    identities: options.name === undefined ? (options.identity ?? []) : [options.name],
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
async function writePrivately(path: string, text: Iterable<string>): Promise<void> {
  ignoreErrors(() => lstatSync(path).isFile() && chmodSync(path, 0o600));
  await writeAtomically({ path, text, isPrivate: true }, true);
  // The path may be a symbolic link, which is only now known to be safe to follow.
  chmodSync(path, 0o600);
}
