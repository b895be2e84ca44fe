// Looks up revoked keys and tokens for the commands, in a site's `revoked_tokens` files and in the provisioner's store.

import { Option } from 'commander';
import { addressVariable } from '../../client/settings.ts';
import { ignoreErrors, messageOf } from '../../shared/errors.ts';
import type { RevokedOperator } from '../../shared/gen/slipway/provisioner/v1/operators.ts';
import { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { keySha256 } from '../../shared/trust/ca-pin.ts';
import { isRevoked, readEntries, type TokenNames } from '../../shared/trust/revoked-tokens.ts';
import { withFirstConnection } from '../connection/first-connection.ts';
import { type ConnectionOptions, resolveTarget } from '../connection/options.ts';
import type { Terminal } from '../terminal.ts';
import { readSiteToken } from './certs/renew-token.ts';
import { type RevocationLookup, type Revocations, UncheckedError } from './certs/revocation-lookup.ts';
import { contextOf } from './context.ts';
import { sitePaths } from './file-table.ts';
import { siteFile } from './layout.ts';
import { certificatesIn, openSite } from './operators.ts';
import { readStoreDirectly, unopenedStores } from './stored-revocations.ts';

type Output = Pick<Terminal, 'env' | 'err'>;

export interface RevocationSources {
  /** The directories of the sites whose files are read. If the provisioner does not answer, so is the first one's store. */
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
  /** The error of the call to the provisioner. Undefined if it has answered. */
  readonly callError: unknown;
}

export interface AssumeOption {
  readonly assumeNotRevoked?: true | undefined;
}

export interface LookupOptions extends Partial<RevocationSources>, AssumeOption {
  /** Replaces {@link assumeFlag} in the error, for a command that has another flag. */
  readonly override?: string;
}

interface StoreAnswer {
  readonly stored: readonly RevokedOperator[];
  readonly hasToken: boolean;
  /** Set if the store may have further revocations. */
  readonly error?: unknown;
  readonly callError?: unknown;
}

/** A site that is down must not hold up its own repair for long. */
const timeoutMs = 5_000;

const assumeFlag = '--assume-not-revoked';

const places = { file: 'revoked_tokens', store: "the provisioner's store" } as const;

/** Returns the flag of the commands that renew a site's own admin or token. */
export function assumeOption(): Option {
  return new Option(
    assumeFlag,
    "renew an admin's certificate or a token even if the revocations cannot be read",
  );
}

/** Reads every source that is available. Never rejects. */
export async function readRevocations(
  sources: RevocationSources,
  terminal: Output,
): Promise<FoundRevocations> {
  const { sites, token } = sources;
  const unchecked: FoundRevocations['unchecked'][number][] = [];
  const entries = new Set<string>();
  const skipFile = (error: unknown) => void unchecked.push({ source: 'file', error });
  for (const path of sites.flatMap((site) => filesOf(site, skipFile)))
    await readEntries(path, entries).catch(skipFile);
  const { stored, hasToken, error, callError } = await askProvisioner(sources, terminal).catch(
    (cause: unknown) => askStore(sources, terminal, cause),
  );
  if (error !== undefined) unchecked.push({ source: 'store', error });
  for (const { keyHash } of stored) entries.add(`sha256:${keyHash}`);
  return {
    hasKey: (keyHash) => entries.has(`sha256:${keyHash}`),
    hasToken: hasToken || (token !== undefined && isRevoked(entries, token)),
    stored,
    unchecked,
    callError,
  };
}

/** Prints a warning for each source that could not be read. */
export function warnOfUnchecked({ unchecked }: FoundRevocations, { err }: Output): void {
  for (const { source, error } of unchecked)
    err(`warning: could not check the revocations in ${places[source]}: ${printable(messageOf(error))}\n`);
}

/**
 * Returns the lookup for a command that issues a site's credentials. It reads the sources at its first use, and warns
 * about those that it cannot read.
 *
 * @param options can replace the site's own files, connections and token
 */
export function siteRevocations(
  site: string,
  terminal: Output,
  { assumeNotRevoked, override = assumeFlag, ...sources }: LookupOptions = {},
): RevocationLookup<FoundRevocations> {
  const load = async () => {
    const own = {
      sites: [site],
      connections: () => connectionsTo(site, terminal),
      token: await readSiteToken(site),
    };
    const found = await readRevocations({ ...own, ...sources }, terminal);
    warnOfUnchecked(found, terminal);
    return found;
  };
  let loading: Promise<FoundRevocations> | undefined;
  const read = () => {
    loading ??= load();
    return loading;
  };
  return {
    read,
    assertChecked: async (credential) => {
      const found = await read();
      if (found.unchecked.length > 0 && !assumeNotRevoked) throw uncheckedError(credential, found, override);
    },
    warn: (message) => terminal.err(`warning: ${printable(message)}\n`),
  };
}

function uncheckedError(credential: string, { unchecked }: FoundRevocations, flag: string): Error {
  const unread = [...new Set(unchecked.map(({ source }) => places[source]))].join(' and ');
  return new UncheckedError(
    `cannot check whether ${credential} is revoked, so it was not renewed. Repeat the command once ${unread} can be checked, or pass ${flag} if you are sure that it is not revoked.`,
  );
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
  { connections, token }: RevocationSources,
  terminal: Output,
): Promise<StoreAnswer> {
  const request = {
    tokenFingerprint: token?.fingerprint,
    tokenId: token?.id,
    tokenUnlimitedSince: token?.unlimitedSince,
  };
  return await withFirstConnection(connections(), terminal, async ({ client, call }) => {
    const { revoked, tokenRevoked } = await call(client.listRevokedOperators, request);
    const { nodeKeys } = await call(ProvisionerServiceService.getStatus, {});
    const whyClosed = unopenedStores[nodeKeys?.storeIsNew ? 'new' : 'restored'];
    const error = nodeKeys?.enrolmentClosed ? new Error(whyClosed) : undefined;
    return { stored: revoked, hasToken: tokenRevoked === true, error };
  });
}

/** Never rejects. */
async function askStore(
  { sites: [site], token }: RevocationSources,
  terminal: Output,
  callError: unknown,
): Promise<StoreAnswer> {
  const nothing = { stored: [], hasToken: false, callError };
  if (site === undefined) return { ...nothing, error: callError };
  const withCause = (why: string) =>
    new Error(`${why}, and the provisioner has not answered: ${messageOf(callError)}`);
  try {
    const { revocations, whyIncomplete } = await readStoreDirectly(site, terminal);
    const operators = [...(revocations?.operators ?? [])];
    return {
      stored: operators.map(([keyHash, { name, by, at }]) => ({ keyHash, name, by, time: new Date(at) })),
      hasToken: token !== undefined && revocations?.tokens.has(token.fingerprint) === true,
      error: whyIncomplete === undefined ? undefined : withCause(whyIncomplete),
      callError,
    };
  } catch (error) {
    return { ...nothing, error: withCause(messageOf(error)) };
  }
}
