// Implements `slipway operator list`, which shows the site's certificates, its revocations and the admins' live tokens.

import { messageOf } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { withFirstConnection } from '../../connection/first-connection.ts';
import {
  type CommandOf,
  type ConnectionOptions,
  commandsFor,
  connectionWords,
} from '../../connection/options.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { table } from '../../presentation/text/table.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { SiteChoice } from '../../site/find.ts';
import { recordAtProvisioner } from '../../site/grants.ts';
import { connectedSite, holdersOf, isPerson } from '../../site/operators.ts';
import { connectionsTo, type FoundRevocations, readRevocations } from '../../site/revocations.ts';
import type { Terminal } from '../../terminal.ts';
import { combine, fromFile, gapsOf, type KnownCertificate, type Listing } from './known.ts';
import { fetchLiveTokens, type LiveTokens, liveTokenLines } from './live-tokens.ts';

export type ListOptions = ConnectionOptions & SiteChoice & { readonly json?: true };

/** An entry of the JSON output. */
interface Row {
  readonly name: string;
  readonly role?: string;
  readonly expiresAt?: string;
  readonly state: string;
  readonly keyHash: string;
  readonly revokedBy: string | undefined;
  readonly revokedAt: Date | undefined;
  readonly lastUsedAt?: Date | undefined;
}

interface Answers {
  readonly listing: Listing;
  readonly live: LiveTokens;
}

const unanswered: Answers = {
  listing: { certificates: [], gaps: [] },
  live: { tokens: [], whyUnknown: 'the provisioner has not answered' },
};

/** Needs the site's files or the provisioner, and warns if it has only the files. */
export async function listOperators(options: ListOptions, terminal: Terminal): Promise<void> {
  const warn = (message: string) => terminal.err(`warning: ${printable(message)}\n`);
  const site = connectedSite(options, terminal);
  // The context's own certificate may be among the revoked ones.
  const isDefaultConnection = connectionWords(options).length === 0;
  const fallbacks = () => (site && isDefaultConnection ? connectionsTo(site.directory, terminal) : []);
  const connections = () => [options, ...fallbacks()];
  const revocations = await readRevocations({ sites: site ? [site.directory] : [], connections }, terminal);
  const isServed = revocations.callError === undefined;
  for (const { error } of revocations.unchecked) {
    if (site === undefined && !isServed) throw error;
    warn(`some revocations may be missing: ${messageOf(error)}`);
  }
  if (!isServed && revocations.unchecked.every(({ source }) => source !== 'store'))
    warn(`some certificates may be missing: ${messageOf(revocations.callError)}`);
  const { listing, live } = isServed ? await askProvisioner(connections(), terminal) : unanswered;
  for (const gap of gapsOf(listing)) warn(`some certificates may be missing: ${gap}`);
  if (site === undefined && listing.error !== undefined)
    terminal.err('only revocations are listed; to include the certificates, pass --site DIR\n');

  const holders = (site ? holdersOf(site, terminal.err) : []).filter(isPerson);
  const listed = new Set(
    listing.certificates.map(({ keyHash, expiresAt }) => `${keyHash} ${Number(expiresAt)}`),
  );
  const unlisted = holders.filter(
    ({ keyHash, certificate }) => !listed.has(`${keyHash} ${Date.parse(certificate.validTo)}`),
  );
  if (site && isServed && listing.error === undefined)
    await recordAtProvisioner(site.directory, unlisted, connections(), terminal).catch((error: unknown) =>
      warn(`the provisioner has not recorded the certificates in ${site.directory}: ${messageOf(error)}`),
    );

  const inFiles = holders.map((each) => fromFile(each, site, terminal.now()));
  const operators = rowsOf(combine(inFiles, listing), revocations);
  if (options.json) terminal.out(jsonDocument({ operators, liveTokens: tokensForJson(live) }));
  else printRows(operators, live, commandsFor(options), terminal);
}

/** Never rejects. */
function askProvisioner(connections: readonly ConnectionOptions[], { env, now }: Terminal): Promise<Answers> {
  // The lookup of the revocations has printed the connection's warnings.
  return withFirstConnection(connections, { env, err: () => {} }, async (connection) => ({
    listing: await connection.call(connection.client.listOperators, {}),
    live: await fetchLiveTokens(connection, now()),
  })).catch((error: unknown) => ({ ...unanswered, listing: { ...unanswered.listing, error } }));
}

function rowsOf(known: readonly KnownCertificate[], { stored, hasKey }: FoundRevocations): Row[] {
  const revoked = new Map(stored.map((each) => [each.keyHash, each]));
  const revocationOf = (keyHash: string) => ({
    keyHash,
    revokedBy: revoked.get(keyHash)?.by,
    revokedAt: revoked.get(keyHash)?.time,
  });
  const knownKeys = new Set(known.map(({ keyHash }) => keyHash));
  const rows: Row[] = [
    ...known.map(({ name, role, expiresAt, state, keyHash, lastUsedAt }) => ({
      name,
      role,
      expiresAt: expiresAt.toISOString(),
      state: hasKey(keyHash) ? 'revoked' : state,
      ...revocationOf(keyHash),
      lastUsedAt,
    })),
    ...stored
      .filter(({ keyHash }) => !knownKeys.has(keyHash))
      .map(({ name, keyHash }) => ({ name, state: 'revoked', ...revocationOf(keyHash) })),
  ];
  return rows.sort((one, other) =>
    `${one.name} ${one.expiresAt}`.localeCompare(`${other.name} ${other.expiresAt}`),
  );
}

/** Returns undefined if the tokens are unknown. */
function tokensForJson({ tokens, whyUnknown }: LiveTokens): object[] | undefined {
  if (whyUnknown !== undefined) return undefined;
  return tokens.map(({ fingerprint, issuedBy, expiresAt }) => ({ fingerprint, issuedBy, expiresAt }));
}

function printRows(
  operators: readonly Row[],
  { tokens, whyUnknown }: LiveTokens,
  commandOf: CommandOf,
  terminal: Terminal,
): void {
  const columns = ['NAME', 'ROLE', 'EXPIRES', 'STATE', 'KEY HASH', 'LAST USED'].map((title) => ({
    title,
    noTruncate: true as const,
  }));
  const rows = operators.map(({ name, role = '-', expiresAt = '-', state, keyHash, lastUsedAt }) => {
    const lastUsed = lastUsedAt?.toISOString().slice(0, 10) ?? '-';
    return [name || '-', role, expiresAt.slice(0, 10), state, keyHash, lastUsed].map((cell) =>
      printable(cell),
    );
  });
  if (rows.length === 0) terminal.err('nothing to list\n');
  else terminal.out(`${table(columns, rows, viewOf(terminal)).join('\n')}\n`);
  for (const name of [...new Set(tokens.map(({ issuedBy }) => issuedBy))].sort()) {
    const own = tokens.filter(({ issuedBy }) => issuedBy === name);
    terminal.out(`\n${liveTokenLines(name, own, commandOf).join('\n')}\n`);
  }
  if (whyUnknown !== undefined && operators.some(({ role }) => role === 'admin'))
    terminal.err(`the admins' tokens are not listed: ${printable(whyUnknown)}\n`);
}
