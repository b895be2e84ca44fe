// Implements `slipway operator revoke`, which revokes keys at the provisioner and in a local site's revoked_tokens.

import { existsSync } from 'node:fs';
import { status } from '@grpc/grpc-js';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { parseCertificates } from '../../../shared/tls/certificate-chain.js';
import { readRevocationList } from '../../../shared/trust/revoked-tokens.js';
import { sha256Pattern } from '../../../shared/trust/stored-revocations.js';
import { CommandError, exitCodes, UsageError } from '../../command-error.js';
import { confirm } from '../../confirm.js';
import { parseAccessFile } from '../../connection/access-file.js';
import { withOperators } from '../../connection/connect.js';
import type { ConnectionOptions } from '../../connection/options.js';
import { fetchSiteLabel } from '../../connection/site-label.js';
import { readText } from '../../files/read.js';
import type { SiteChoice } from '../../site/find.js';
import { secretsReminder } from '../../site/kubernetes/reminder.js';
import {
  certificatesIn,
  connectedSite,
  holderOf,
  holdersOf,
  type OperatorSite,
} from '../../site/operators.js';
import { limitToSite } from '../../site/own-connection.js';
import { appendToList } from '../../site/revocation-list.js';
import type { Terminal } from '../../terminal.js';

export type RevokeOptions = ConnectionOptions & SiteChoice & { readonly yes?: true };

interface Selection {
  readonly name: string;
  readonly keyHashes: string[];
}

/** The provisioner has not judged the request, so the file is still written. */
const outages = [
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.UNIMPLEMENTED,
  status.RESOURCE_EXHAUSTED,
];

/** @throws CommandError unless every service, the store and the site's files have the revocation */
export async function revokeOperator(who: string, options: RevokeOptions, terminal: Terminal): Promise<void> {
  const site = connectedSite(options, terminal);
  const files = site?.revocationFiles ?? [];
  const selection = await select(who, site, terminal);
  const limited = site === undefined ? options : limitToSite(site.directory, options, terminal.env);
  const { enforcedBy, unconfirmed } = await withOperators(limited, terminal, async (connection) => {
    const { client, call, target } = connection;
    const own = target.tls && holderOf(certificatesIn(target.tls.cert));
    if (own && selection.keyHashes.includes(own.keyHash) && !options.yes) {
      const action = 'revoke the certificate that this command is using, and lose its access';
      await confirm({ action, site: await fetchSiteLabel(connection) }, terminal);
    }
    return call(client.revokeOperator, selection).catch((error: Error) => {
      const code = error.cause instanceof RpcError ? error.cause.code : status.UNKNOWN;
      if (files.length === 0 || !outages.includes(code)) throw error;
      const why =
        code === status.UNIMPLEMENTED
          ? 'the provisioner is too old to enforce it; upgrade it'
          : error.message;
      return { enforcedBy: [], unconfirmed: [`the services: ${why}`] };
    });
  });
  const say = (line: string) => terminal.out(`${printable(line)}\n`);
  if (enforcedBy.length > 0) {
    for (const keyHash of selection.keyHashes) say(`Revoked ${selection.name || 'the key'} (${keyHash}).`);
    say(`Enforced by ${enforcedBy.join(', ')}.`);
  }
  for (const path of files) {
    await listInFile(path, selection, terminal.now()).then(
      () => say(`Listed in ${path}. Services of version 0.4.0 or newer that read this file enforce it.`),
      (error: unknown) => unconfirmed.push(`revoked_tokens: ${messageOf(error)}`),
    );
  }
  for (const line of secretsReminder(site?.directory)) say(line);
  if (files.length === 0) {
    say('After a restart, discovery enforces it only once a provisioner connects. To cover that time,');
    say("add these lines to the file in discovery's revoked_tokens setting:");
    for (const keyHash of selection.keyHashes) say(`  sha256:${keyHash}`);
  }
  if (unconfirmed.length === 0) return;
  const lines = unconfirmed.map((each) => `\n  not confirmed by ${printable(each)}`);
  throw new CommandError(
    `the revocation is incomplete; fix the cause, and repeat the command${lines.join('')}`,
  );
}

async function select(who: string, site: OperatorSite | undefined, terminal: Terminal): Promise<Selection> {
  const known = site ? holdersOf(site, terminal.err) : [];
  const hash = who.toLowerCase().replace(/^sha256:/, '');
  let holders = known.filter(({ name, keyHash }) => (name !== '' && name === who) || keyHash === hash);
  if (holders.length === 0 && sha256Pattern.test(hash)) {
    terminal.err(
      'warning: no certificate here has this key hash; check that it is the hash of the public key\n',
    );
    return { name: '', keyHashes: [hash] };
  }
  if (holders.length === 0 && (who === '-' || existsSync(who))) {
    const text = await readText(who, 'a certificate', terminal);
    const chain = ignoreErrors(() => parseCertificates(parseAccessFile(text)?.cert ?? text)) ?? [];
    const holder = ignoreErrors(() => holderOf(chain, site?.rolesOf));
    if (holder === undefined || chain.filter(({ ca }) => !ca).length > 1)
      throw new UsageError(`${printable(who)} is neither an access file nor one client's certificate in PEM`);
    holders = [holder];
  }
  if (holders[0] === undefined) {
    const names = site
      ? `a name in ${site.directory} (see "slipway operator list")`
      : 'a known name: names need --site DIR';
    throw new CommandError(`"${printable(who)}" is not a file, a key hash or ${names}`, {
      exitCode: exitCodes.notFound,
    });
  }
  if (holders.some(({ role }) => role === 'service'))
    throw new UsageError(
      `cannot revoke ${printable(who)}, which is a service or a CA; to withdraw it, replace the site CA`,
    );
  return { name: holders[0].name, keyHashes: [...new Set(holders.map(({ keyHash }) => keyHash))] };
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
