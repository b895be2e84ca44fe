// Chooses what signs the token of user data: the site's files on this machine, or the provisioner.

import { accessSync, constants } from 'node:fs';
import { ignoreErrors } from '../../../shared/errors.ts';
import { TokenServiceService } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { type LimitedTokenTerms, mintLimitedToken } from '../../../shared/trust/mint-provisioning-token.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { withTokens } from '../../connection/connect.ts';
import { type ConnectionOptions, resolveTarget } from '../../connection/options.ts';
import type { TokenConnection } from '../../connection/tokens.ts';
import { readAuthorityPin } from '../../options/authority-hash.ts';
import { assertReadable, readSigningKey } from '../../options/token.ts';
import { sitePaths } from '../../site/file-table.ts';
import { findSite, type SiteChoice } from '../../site/find.ts';
import { reportGrants } from '../../site/grants.ts';
import { siteFile } from '../../site/layout.ts';
import { connectionTo } from '../../site/own-connection.ts';
import { readReportAddress } from '../../site/settings.ts';
import type { Terminal } from '../../terminal.ts';
import { readSite, type SiteSettings } from './site.ts';

export interface SourceOptions extends SiteChoice, ConnectionOptions {
  readonly signingKey?: string;
  readonly ca?: string;
}

export interface TokenSource {
  /** Names the site in messages. */
  readonly name: string;
  /** The site's directory, or a copy of it, if there is one on this machine. */
  readonly directory: string | undefined;
  /** The files that it reads, which the output must not replace. */
  readonly inputs: readonly string[];
  /** Returns the `discovery` setting for nodes. @throws UsageError if the site has none */
  discovery(): unknown;
  /** Returns the token in compact form. */
  issue(terms: LimitedTokenTerms): Promise<string>;
}

/**
 * Uses the site's files if an option names one of them, or if the signing key is readable here, which it is not in a
 * git checkout. Otherwise uses the provisioner, if a connection is configured.
 */
export async function withTokenSource(
  options: SourceOptions,
  terminal: Terminal,
  use: (source: TokenSource) => Promise<void>,
): Promise<void> {
  const quiet = { env: terminal.env, err: () => {} };
  const directory = ignoreErrors(() => findSite(options, quiet));
  const hasKey = directory !== undefined && isReadable(siteFile(directory, sitePaths.signingKey));
  const canConnect = () => ignoreErrors(() => resolveTarget('provisioner', options, quiet)) !== undefined;
  const isRemote = options.provisioner !== undefined || (!namesFiles(options) && !hasKey && canConnect());
  if (!isRemote) return await use(await localSource(options, terminal));
  await withTokens(options, terminal, async (connection) => use(await remoteSource(connection, directory)));
}

function namesFiles({ site, signingKey, ca }: SourceOptions): boolean {
  return (site ?? signingKey ?? ca) !== undefined;
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

async function localSource(options: SourceOptions, terminal: Terminal): Promise<TokenSource> {
  const directory = siteOf(options, terminal);
  const site = readSite(directory, terminal.env);
  const { secret, ca, cert } = site;
  const keyFile = options.signingKey ?? siteFile(directory, sitePaths.signingKey);
  const key = await readSigningKey(keyFile, terminal);
  const pin = await readAuthorityPin(options.ca ?? ca, terminal, options.ca === undefined ? cert : undefined);
  return {
    name: `the site ${directory}`,
    directory,
    inputs: [options.ca ?? ca, keyFile],
    discovery: () => readReportAddress(directory),
    issue: async (terms) => {
      const covered =
        terms.joinRule === undefined ? [] : await coveredNames(terms.joinRule, site, options, terminal);
      const identities = terms.identities.length > 0 ? terms.identities : covered;
      const now = Math.floor(terminal.now().getTime() / 1000);
      const token = await mintLimitedToken({ ...terms, identities }, { secret, pin, key }, now);
      assertReadable(token);
      await reportGrants({ site: directory, context: options.context }, { token }, terminal);
      return token;
    },
  };
}

function siteOf(options: SourceOptions, terminal: Terminal): string {
  try {
    return findSite(options, terminal);
  } catch (cause) {
    if (!(cause instanceof UsageError) || namesFiles(options)) throw cause;
    const alternative = 'On another machine, import an admin\'s access file with "slipway context import".';
    throw new UsageError(`${cause.message} ${alternative}`, { cause });
  }
}

async function remoteSource(
  { client, call, target, transport }: TokenConnection,
  directory: string | undefined,
): Promise<TokenSource> {
  const { discovery } = await call(client.getNodeSettings, {}).catch((cause: unknown) => {
    // The caller may have expected the site's files to be used.
    const keyFile = directory && siteFile(directory, sitePaths.signingKey);
    if (!(cause instanceof CommandError) || keyFile === undefined || isReadable(keyFile)) throw cause;
    const message = `${cause.message}\nThe token must come from the provisioner, because ${keyFile} is not readable; see --signing-key.`;
    throw new CommandError(message, { cause, exitCode: cause.exitCode });
  });
  return {
    name: `the site at ${transport.address}`,
    directory,
    inputs: Object.values(target.tls ?? {}),
    discovery: () => {
      if (discovery.length > 0) return discovery.length === 1 ? discovery[0] : discovery;
      throw new UsageError(
        "found no discovery address for nodes. Set node_discovery in the provisioner's settings, or discovery in the file for --agent-config.",
      );
    },
    issue: async ({
      uses = 0,
      validitySeconds,
      identities,
      requiresApproval,
      ephemeralSeconds,
      joinRule = '',
    }) => {
      const { token } = await call(client.issueToken, {
        uses,
        joinRule,
        validity: durationOf(validitySeconds),
        neverExpires: validitySeconds === undefined,
        identities: [...identities],
        requireApproval: requiresApproval,
        ephemeral: durationOf(ephemeralSeconds),
      });
      return token;
    },
  };
}

function durationOf(seconds: number | undefined) {
  return seconds === undefined ? undefined : toDuration(seconds * 1000);
}

/**
 * Returns the globs of the names that the rule covers. Only the running site can show that every member has the rule.
 *
 * @throws UsageError if the settings lack the rule; CommandError if a provisioner does, or a cluster does not answer
 */
async function coveredNames(
  name: string,
  site: SiteSettings,
  options: ConnectionOptions,
  terminal: Terminal,
): Promise<readonly string[]> {
  const rule = site.joinRules.find((each) => each.name === name);
  if (rule === undefined) {
    const known = site.joinRules.map((each) => each.name).join(', ') || 'none';
    throw new UsageError(`${site.file} has no join rule ${name} (it has ${known})`);
  }
  try {
    const connection = connectionTo(site.directory, options, terminal);
    await withTokens(connection, terminal, ({ call }) => call(TokenServiceService.getJoinRule, { name }));
  } catch (cause) {
    if (!(cause instanceof CommandError) || cause.exitCode !== exitCodes.unreachable) throw cause;
    if (site.mayHaveMembers) {
      const message = `cannot check that every member has the join rule ${name}: ${cause.message}. Start the provisioners, or pass the --context that reaches one.`;
      throw new CommandError(message, { cause, exitCode: cause.exitCode });
    }
    terminal.err(`warning: the provisioner does not answer; the rule ${name} applies from its next start\n`);
  }
  return rule.names;
}
