// Looks up revoked keys and tokens for the commands, in a site's `revoked_tokens` files and in the provisioner's store.

import { addressVariable } from '../../client/settings.js';
import { ignoreErrors, messageOf } from '../../shared/errors.js';
import type {
  ListRevokedOperatorsResponse,
  RevokedOperator,
} from '../../shared/gen/slipway/provisioner/v1/operators.js';
import { printable } from '../../shared/telemetry/printable.js';
import { keySha256 } from '../../shared/trust/ca-pin.js';
import { isRevoked, readEntries, type TokenNames } from '../../shared/trust/revoked-tokens.js';
import { withFirstConnection } from '../connection/first-connection.js';
import { type ConnectionOptions, resolveTarget } from '../connection/options.js';
import type { Terminal } from '../terminal.js';
import { readSiteToken } from './certs/renew-token.js';
import type { RevocationLookup, Revocations } from './certs/revocation-lookup.js';
import { contextOf } from './context.js';
import { sitePaths } from './file-table.js';
import { siteFile } from './layout.js';
import { certificatesIn, openSite } from './operators.js';

type Output = Pick<Terminal, 'env' | 'err'>;

export interface RevocationSources {
  /** The directories of the sites whose files are read. */
  readonly sites: readonly string[];
  /** Returns the connections to the provisioner, or none if it is stopped. Each is tried only if those before it fail. */
  readonly connections: () => readonly ConnectionOptions[];
  /** The token to check. */
  readonly token?: TokenNames | undefined;
}

export interface FoundRevocations extends Revocations {
  readonly stored: readonly RevokedOperator[];
  /** The sources that could not be read completely. */
  readonly unchecked: readonly { readonly source: 'file' | 'store'; readonly error: unknown }[];
}

/** A site that is down must not hold up its own repair for long. */
const timeoutMs = 5_000;

const recheckAdvice =
  '. A revoked admin or token may get a valid successor, so check "slipway operator list" and "slipway token list" once the site runs';

/** Reads every source that is available. Never rejects. */
export async function readRevocations(
  { sites, connections, token }: RevocationSources,
  terminal: Output,
): Promise<FoundRevocations> {
  const unchecked: FoundRevocations['unchecked'][number][] = [];
  const entries = new Set<string>();
  const skipFile = (error: unknown) => void unchecked.push({ source: 'file', error });
  for (const path of sites.flatMap((site) => filesOf(site, skipFile)))
    await readEntries(path, entries).catch(skipFile);
  let response: ListRevokedOperatorsResponse = { revoked: [] };
  try {
    response = await askProvisioner(connections(), token, terminal);
    if (token !== undefined && response.tokenRevoked === undefined)
      throw new Error('a provisioner before 0.6.0 reports revoked tokens only to "slipway token list"');
  } catch (error) {
    unchecked.push({ source: 'store', error });
  }
  for (const { keyHash } of response.revoked) entries.add(`sha256:${keyHash}`);
  return {
    hasKey: (keyHash) => entries.has(`sha256:${keyHash}`),
    hasToken: response.tokenRevoked === true || (token !== undefined && isRevoked(entries, token)),
    stored: response.revoked,
    unchecked,
  };
}

/** Prints a warning for each source that could not be read. */
export function warnOfUnchecked({ unchecked }: FoundRevocations, { err }: Output, advice = ''): void {
  for (const { source, error } of unchecked) {
    const place = source === 'file' ? 'revoked_tokens' : "the provisioner's store";
    err(`warning: could not check the revocations in ${place}: ${printable(messageOf(error))}${advice}\n`);
  }
}

/**
 * Returns the lookup for a command that issues a site's credentials. It reads the sources at its first use, and warns
 * about those that it cannot read.
 *
 * @param sources replace the site's own files, connections and token
 */
export function siteRevocations(
  site: string,
  terminal: Output,
  sources: Partial<RevocationSources> = {},
): RevocationLookup<FoundRevocations> {
  const load = async () => {
    const own = {
      sites: [site],
      connections: () => connectionsTo(site, terminal),
      token: await readSiteToken(site),
    };
    const found = await readRevocations({ ...own, ...sources }, terminal);
    warnOfUnchecked(found, terminal, recheckAdvice);
    return found;
  };
  let loading: Promise<FoundRevocations> | undefined;
  return {
    read: () => {
      loading ??= load();
      return loading;
    },
    warn: (message) => terminal.err(`warning: ${printable(message)}\n`),
  };
}

/**
 * Returns the selected context if it trusts the site's CA, and then the site's own certificates, because the context
 * may belong to another site, or have expired or been revoked.
 */
export function connectionsTo(site: string, { env }: Output, context?: string): ConnectionOptions[] {
  const own = contextOf(site);
  const ca = ignoreErrors(() => openSite(site).caFile) ?? own.tls_ca;
  const selected = { ...(context !== undefined && { context }), timeout: timeoutMs };
  const target = ignoreErrors(() => resolveTarget('provisioner', selected, { env, err: () => {} }));
  const leadsHere = target?.tls !== undefined && shareCa(target.tls.ca, ca);
  // The variable replaces the site's address, as in every command.
  const variable = env[addressVariable.provisioner]?.trim();
  const known = leadsHere ? [target.addresses.join(), own.provisioner] : [own.provisioner];
  const addresses = variable ? [variable] : [...new Set(known)];
  const withOwnFiles = addresses.flatMap((provisioner) =>
    (['operator', 'viewer'] as const).map((name) => ({
      provisioner,
      tlsCert: siteFile(site, sitePaths[`${name}Cert`]),
      tlsKey: siteFile(site, sitePaths[`${name}Key`]),
      tlsCa: ca,
      timeout: timeoutMs,
    })),
  );
  return leadsHere ? [{ ...selected, provisioner: target.addresses.join() }, ...withOwnFiles] : withOwnFiles;
}

function shareCa(one: string, other: string): boolean {
  const keysIn = (path: string) => ignoreErrors(() => certificatesIn(path).map(keySha256)) ?? [];
  return keysIn(one).some((key) => keysIn(other).includes(key));
}

/** Falls back to the default file if the site's settings are damaged. */
function filesOf(site: string, onError: (error: unknown) => void): readonly string[] {
  try {
    return openSite(site).revocationFiles;
  } catch (error) {
    onError(error);
    return [siteFile(site, sitePaths.revokedTokens)];
  }
}

/** @throws the first connection's error if all fail */
async function askProvisioner(
  connections: readonly ConnectionOptions[],
  token: TokenNames | undefined,
  terminal: Output,
): Promise<ListRevokedOperatorsResponse> {
  const request = { tokenFingerprint: token?.fingerprint, tokenId: token?.id };
  return await withFirstConnection(connections, terminal, ({ client, call }) =>
    call(client.listRevokedOperators, request),
  );
}
