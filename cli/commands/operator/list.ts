// Implements `slipway operator list`, which combines a site's certificates with the provisioner's revocations.

import { messageOf } from '../../../shared/errors.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { buildCertificatePath, containsAuthority } from '../../../shared/tls/certificate-chain.js';
import { type ConnectionOptions, connectionWords } from '../../connection/options.js';
import { jsonDocument } from '../../presentation/json/print.js';
import { table } from '../../presentation/text/table.js';
import { viewOf } from '../../presentation/text/view.js';
import type { SiteChoice } from '../../site/find.js';
import { certificatesIn, connectedSite, type Holder, holdersOf } from '../../site/operators.js';
import { connectionsTo, readRevocations } from '../../site/revocations.js';
import type { Terminal } from '../../terminal.js';

export type ListOptions = ConnectionOptions & SiteChoice & { readonly json?: true };

/** Needs the site's files or the provisioner, and warns if it has only one of them. */
export async function listOperators(options: ListOptions, terminal: Terminal): Promise<void> {
  const site = connectedSite(options, terminal);
  // The context's own certificate may be among the revoked ones.
  const isDefaultConnection = connectionWords(options).length === 0;
  const fallbacks = () => (site && isDefaultConnection ? connectionsTo(site.directory, terminal) : []);
  const sources = { sites: site ? [site.directory] : [], connections: () => [options, ...fallbacks()] };
  const { stored, hasKey, unchecked } = await readRevocations(sources, terminal);
  for (const { error } of unchecked) {
    if (site === undefined) throw error;
    terminal.err(`warning: some revocations may be missing: ${printable(messageOf(error))}\n`);
  }
  const revoked = new Map(stored.map((each) => [each.keyHash, each]));
  const trusted = site ? certificatesIn(site.caFile) : [];
  const stateOf = ({ keyHash, certificate, intermediates }: Holder) => {
    if (hasKey(keyHash)) return 'revoked';
    if (new Date(certificate.validTo) < terminal.now()) return 'expired';
    const path = buildCertificatePath(certificate, [...trusted, ...intermediates]);
    return containsAuthority(path, trusted) ? 'valid' : 'ca-dropped';
  };
  const holders = (site ? holdersOf(site, terminal.err) : []).filter(
    ({ role }) => role !== 'service' && role !== '',
  );
  const describe = ({ name, keyHash }: Pick<Holder, 'name' | 'keyHash'>, holder?: Holder) => ({
    name,
    role: holder?.role,
    expiresAt: holder && new Date(holder.certificate.validTo).toISOString(),
    state: holder ? stateOf(holder) : 'revoked',
    keyHash,
    revokedBy: revoked.get(keyHash)?.by,
    revokedAt: revoked.get(keyHash)?.time,
  });
  const unknown = stored.filter(({ keyHash }) => !holders.some((each) => each.keyHash === keyHash));
  const operators = [
    ...holders.map((each) => describe(each, each)),
    ...unknown.map((each) => describe(each)),
  ];
  operators.sort((one, other) =>
    `${one.name} ${one.expiresAt}`.localeCompare(`${other.name} ${other.expiresAt}`),
  );

  if (site === undefined)
    terminal.err('only revocations are listed; to include the certificates, pass --site DIR\n');
  const columns = ['NAME', 'ROLE', 'EXPIRES', 'STATE', 'KEY HASH'].map((title) => ({
    title,
    noTruncate: true as const,
  }));
  const rows = operators.map(({ name, role = '-', expiresAt = '-', state, keyHash }) =>
    [name || '-', role, expiresAt.slice(0, 10), state, keyHash].map((cell) => printable(cell)),
  );
  if (options.json) terminal.out(jsonDocument({ operators }));
  else if (rows.length === 0) terminal.err('nothing to list\n');
  else terminal.out(`${table(columns, rows, viewOf(terminal)).join('\n')}\n`);
}
