// Sends the certificates in a site's files to the provisioner, which may run on a host that lacks those files.

import { type OperatorConnection, withFirstConnection } from '../../connection/first-connection.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { type Holder, isPerson } from '../../site/operators.ts';
import { limitToSite } from '../../site/own-connection.ts';
import type { Terminal } from '../../terminal.ts';

/** The limit of RecordOperators. */
const perCall = 100;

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
