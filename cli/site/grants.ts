// Reports the certificates and tokens that commands sign with a site's files to its provisioner, which may run on a host
// that lacks those files. The provisioner lists each of them, and adds it to the audit trail once.

import { status } from '@grpc/grpc-js';
import { ignoreErrors, messageOf } from '../../shared/errors.ts';
import { TokenServiceService } from '../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { type OperatorConnection, withFirstConnection } from '../connection/first-connection.ts';
import type { ConnectionOptions } from '../connection/options.ts';
import type { Terminal } from '../terminal.ts';
import { readIfExists } from './certs/inspect.ts';
import { sitePaths } from './file-table.ts';
import { siteFile } from './layout.ts';
import { type Holder, holdersOf, isPerson, openSite } from './operators.ts';
import { limitToSite } from './own-connection.ts';
import { connectionsTo } from './revocations.ts';

interface Target {
  /** The site's directory. Without one, nothing is reported. */
  readonly site: string | undefined;
  readonly context?: string | undefined;
}

interface Grants {
  readonly holders?: readonly Holder[];
  /** In compact form. */
  readonly token?: string | undefined;
}

/** The limit of RecordOperators. */
const perCall = 100;

/** Runs `change`, and reports the certificates and the token that it has written to the site, also if it fails. */
export async function reportingGrants<T>(
  { site, context }: Target,
  terminal: Terminal,
  change: () => Promise<T>,
): Promise<T> {
  if (site === undefined) return await change();
  const before = await readGrants(site);
  const known = new Set(before.holders.map(({ certificate }) => certificate.fingerprint256));
  try {
    return await change();
  } finally {
    const after = await readGrants(site);
    const holders = after.holders.filter(({ certificate }) => !known.has(certificate.fingerprint256));
    await reportGrants(
      { site, context },
      { holders, token: after.token === before.token ? undefined : after.token },
      terminal,
    );
  }
}

/** Never rejects, because the credentials exist already. Warns if a provisioner answers, but does not record them. */
export async function reportGrants(
  { site, context }: Target,
  { holders = [], token }: Grants,
  { env, err }: Terminal,
): Promise<void> {
  if (site === undefined || (holders.length === 0 && token === undefined)) return;
  try {
    const connections = connectionsTo(site, { env, err }, context).map((each) =>
      limitToSite(site, each, env),
    );
    await withFirstConnection(connections, { env, err: () => {} }, async (connection) => {
      await send(holders, connection);
      if (token !== undefined) await connection.call(TokenServiceService.recordToken, { token });
    });
  } catch (error) {
    if (isUnanswered(error)) return;
    err(`warning: the audit trail lacks the new credentials: ${printable(messageOf(error))}\n`);
  }
}

/** A provisioner that answers with UNAVAILABLE gives a reason. */
function isUnanswered(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  return cause instanceof RpcError && cause.code === status.UNAVAILABLE && cause.reason === '';
}

/** A damaged file must not block the command that repairs it. */
async function readGrants(site: string): Promise<Grants & { readonly holders: readonly Holder[] }> {
  const holders = ignoreErrors(() => holdersOf(openSite(site), () => {})) ?? [];
  const token = await readIfExists(siteFile(site, sitePaths.token)).catch(() => undefined);
  return { holders: holders.filter(isPerson), token: token?.trim() };
}

/**
 * Returns the certificates that the provisioner has ignored, because it does not trust their CA or gives them no role.
 *
 * @throws the first connection's error if all fail
 */
export function recordAtProvisioner(
  site: string,
  holders: readonly Holder[],
  connections: readonly ConnectionOptions[],
  { env, now }: Terminal,
): Promise<Holder[]> {
  const current = holders.filter((each) => isPerson(each) && new Date(each.certificate.validTo) >= now());
  const limited = connections.map((options) => limitToSite(site, options, env));
  // The command's own connection reports any problem with its files.
  return withFirstConnection(limited, { env, err: () => {} }, (connection) => send(current, connection));
}

async function send(holders: readonly Holder[], { client, call }: OperatorConnection): Promise<Holder[]> {
  const all: Holder[] = [];
  for (let start = 0; start < holders.length; start += perCall) {
    const batch = holders.slice(start, start + perCall);
    const certificates = batch.map(({ certificate }) => certificate.raw);
    const { ignored } = await call(client.recordOperators, { certificates });
    all.push(...batch.filter((_, index) => ignored.includes(index)));
  }
  return all;
}
