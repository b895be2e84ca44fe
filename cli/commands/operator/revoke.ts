// Implements `slipway operator revoke`, which revokes keys at the provisioner and in a local site's revoked_tokens.

import { existsSync } from 'node:fs';
import { status } from '@grpc/grpc-js';
import { messageOf } from '../../../shared/errors.ts';
import type { RevokeOperatorResponse } from '../../../shared/gen/slipway/provisioner/v1/operators.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { readRevocationList } from '../../../shared/trust/revoked-tokens.ts';
import { CommandError } from '../../command-error.ts';
import { confirm } from '../../confirm.ts';
import { withOperators } from '../../connection/connect.ts';
import { type OperatorConnection, statusOf } from '../../connection/first-connection.ts';
import { type ConnectionOptions, commandsFor } from '../../connection/options.ts';
import { fetchSiteLabel } from '../../connection/site-label.ts';
import type { SiteChoice } from '../../site/find.ts';
import { secretsReminder } from '../../site/kubernetes/reminder.ts';
import {
  certificatesIn,
  connectedSite,
  holderOf,
  holdersOf,
  type OperatorSite,
} from '../../site/operators.ts';
import { limitToSite } from '../../site/own-connection.ts';
import { appendToList } from '../../site/revocation-list.ts';
import type { Terminal } from '../../terminal.ts';
import { combine, fetchListing, fromFile, gapsOf, type KnownCertificate, type Listing } from './known.ts';
import { describeRemains, otherKeyLines } from './remains.ts';
import { type Selection, select } from './select.ts';

export type RevokeOptions = ConnectionOptions & SiteChoice;

interface Outcome extends RevokeOperatorResponse {
  readonly selection: Selection;
  readonly listing: Listing;
  readonly remains: readonly string[];
}

/** The provisioner has not judged the request, so the file is still written. */
const outages = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.RESOURCE_EXHAUSTED];

/** The limit of RevokeOperator. */
const keysPerCall = 500;

/** @throws CommandError unless every service, the store and the site's files have the revocation */
export async function revokeOperator(who: string, options: RevokeOptions, terminal: Terminal): Promise<void> {
  const site = connectedSite(options, terminal);
  const files = site?.revocationFiles ?? [];
  const limited = site === undefined ? options : limitToSite(site.directory, options, terminal.env);
  const outcome = await withOperators(limited, terminal, (connection) =>
    revokeAtProvisioner(who, { connection, site, options }, terminal),
  );
  const { selection, enforcedBy, unconfirmed } = outcome;
  const say = (line: string) => terminal.out(`${printable(line)}\n`);
  if (enforcedBy.length > 0) {
    for (const keyHash of selection.keyHashes) say(`Revoked ${selection.name || 'the key'} (${keyHash}).`);
    say(`Enforced by ${enforcedBy.join(', ')}.`);
  }
  for (const path of files) {
    await listInFile(path, selection, terminal.now()).then(
      () => say(`Listed in ${path}. Services that read this file enforce it.`),
      (error: unknown) => unconfirmed.push(`revoked_tokens: ${messageOf(error)}`),
    );
  }
  for (const line of secretsReminder(site?.directory)) say(line);
  if (files.length === 0) {
    say('After a restart, discovery enforces it only once a provisioner connects. To cover that time,');
    say("add these lines to the file in discovery's revoked_tokens setting:");
    for (const keyHash of selection.keyHashes) say(`  sha256:${keyHash}`);
  }
  for (const line of ['', ...outcome.remains, ...coverageLines(outcome, site)]) say(line);
  // Without the site's files, a gap in the provisioner's list can hide a key of the name.
  const gaps = selection.isByName && site === undefined ? gapsOf(outcome.listing) : [];
  const lines = [
    ...unconfirmed.map((each) => `\n  not confirmed by ${printable(each)}`),
    ...gaps.map((each) => `\n  keys may be missing from ${printable(each)}`),
  ];
  if (lines.length === 0) return;
  throw new CommandError(
    `the revocation is incomplete; fix the cause, and repeat the command${lines.join('')}`,
  );
}

async function revokeAtProvisioner(
  who: string,
  {
    connection,
    site,
    options,
  }: { connection: OperatorConnection; site: OperatorSite | undefined; options: RevokeOptions },
  terminal: Terminal,
): Promise<Outcome> {
  const now = terminal.now();
  const commandOf = commandsFor(options);
  const listing = await fetchListing(connection);
  const inFiles = site ? holdersOf(site, terminal.err).map((each) => fromFile(each, site, now)) : [];
  const known = combine(inFiles, listing);
  const selection = await select(who, { site, listing, known }, terminal);
  const { tls } = connection.target;
  const ownKey = tls && holderOf(certificatesIn(tls.cert))?.keyHash;
  const isOwn = selection.keyHashes.some((each) => each === ownKey);
  const action = isOwn
    ? 'revoke the certificate that this command is using, and lose its access'
    : describeAdminLoss(selection, known);
  if (action !== undefined)
    await confirm(async () => ({ action, site: await fetchSiteLabel(connection) }), terminal);
  // Asking afterwards also finds a token from the last moment, but needs a certificate that still works.
  const earlier = isOwn
    ? await describeRemains(connection, selection.certificates, now, commandOf)
    : undefined;
  const reach = await revokeKeys(connection, selection, ownKey).catch((error: Error) => {
    const code = statusOf(error);
    if (!site?.revocationFiles.length || !outages.includes(code)) throw error;
    return { enforcedBy: [], unconfirmed: [`the services: ${error.message}`] };
  });
  const remains =
    reach.enforcedBy.length === 0
      ? ['Tokens and rollouts were not checked, because the provisioner has not confirmed the revocation.']
      : (earlier ?? (await describeRemains(connection, selection.certificates, now, commandOf)));
  return {
    ...reach,
    selection,
    listing,
    remains: [...otherKeyLines(selection.certificates, known, commandOf), ...remains],
  };
}

/** Returns undefined only if each key is known to be an operator's or a viewer's. */
function describeAdminLoss(
  { name, keyHashes, certificates }: Selection,
  known: readonly KnownCertificate[],
): string | undefined {
  // A key can have several certificates.
  const affected = [...certificates, ...known].filter(({ keyHash }) => keyHashes.includes(keyHash));
  const roles = new Set(affected.map(({ role }) => role));
  if (roles.has('admin')) return `permanently revoke the admin ${printable(name)}`;
  if (roles.has('operator') || roles.has('viewer')) return undefined;
  return "permanently revoke a key that may be an admin's";
}

/** Sends the caller's own key last, because no call succeeds after it. */
async function revokeKeys(
  { client, call }: OperatorConnection,
  { name, keyHashes }: Selection,
  ownKey: string | undefined,
): Promise<RevokeOperatorResponse> {
  const remaining = keyHashes.toSorted((one, other) => Number(one === ownKey) - Number(other === ownKey));
  const responses: RevokeOperatorResponse[] = [];
  while (remaining.length > 0)
    responses.push(await call(client.revokeOperator, { name, keyHashes: remaining.splice(0, keysPerCall) }));
  return {
    enforcedBy: responses.reduce(
      (common, { enforcedBy }) => common.filter((each) => enforcedBy.includes(each)),
      responses[0]?.enforcedBy ?? [],
    ),
    unconfirmed: [...new Set(responses.flatMap(({ unconfirmed }) => unconfirmed))],
  };
}

/** Says which certificates and tokens the command cannot have found. */
function coverageLines({ selection, listing }: Outcome, site: OperatorSite | undefined): string[] {
  const tokens = 'Tokens that no command has reported to the site have no recorded owner.';
  if (!selection.isByName) return [tokens];
  if (site === undefined)
    return [
      tokens,
      "This covers the certificates that the provisioner has recorded or seen. To cover an unused one that it has missed, repeat the command on the site's host.",
    ];
  const gaps = gapsOf(listing).map((gap) => `The provisioner's list may be incomplete: ${gap}`);
  const seen = listing.error === undefined ? ', and those that the provisioner has seen' : '';
  return [tokens, `This covers the certificates in ${site.directory}${seen}.`, ...gaps];
}

async function listInFile(path: string, { name, keyHashes }: Selection, now: Date): Promise<void> {
  // A new file would replace the entries that running services still hold.
  if (!existsSync(path)) throw new Error(`${path} does not exist`);
  // Running services accept new entries even if another line is invalid.
  const listed = await readRevocationList(path).catch(() => new Set());
  const comment = `${now.toISOString().slice(0, 10)} operator ${printable(name)}`.replaceAll(/\s/g, ' ');
  const entries = keyHashes.map((keyHash) => `sha256:${keyHash}`).filter((entry) => !listed.has(entry));
  if (entries.length > 0)
    await appendToList(path, entries.map((entry) => `${entry}  # ${comment}\n`).join(''));
}
