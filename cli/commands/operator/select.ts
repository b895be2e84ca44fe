// Resolves the argument of `slipway operator revoke` to keys.

import { existsSync } from 'node:fs';
import { ignoreErrors } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { resolveOperatorName } from '../../../shared/tls/site-admin.ts';
import { sha256Pattern } from '../../../shared/trust/stored-revocations.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { parseAccessFile } from '../../connection/access-file.ts';
import { readText } from '../../files/read.ts';
import { holderOf, type OperatorSite } from '../../site/operators.ts';
import type { Terminal } from '../../terminal.ts';
import { fromFile, gapsOf, type KnownCertificate, type Listing } from './known.ts';

export interface Selection {
  readonly isByName: boolean;
  /** Empty for the hash of an unknown key. */
  readonly certificates: readonly KnownCertificate[];
  readonly name: string;
  readonly keyHashes: readonly string[];
}

export interface Sources {
  readonly site: OperatorSite | undefined;
  readonly listing: Listing;
  /** The certificates of both. */
  readonly known: readonly KnownCertificate[];
}

/** A hash is never taken for a name, and a known name never for a file. @throws CommandError */
export async function select(who: string, sources: Sources, terminal: Terminal): Promise<Selection> {
  const { site, known } = sources;
  const hash = who.toLowerCase().replace(/^sha256:/, '');
  if (sha256Pattern.test(hash)) {
    const withKey = known.filter(({ keyHash }) => keyHash === hash);
    if (withKey.length > 0) return selectionOf(who, withKey, false);
    terminal.err(
      'warning: no certificate here has this key hash; check that it is the hash of the public key\n',
    );
    return { isByName: false, certificates: [], name: '', keyHashes: [hash] };
  }
  const wanted = resolveOperatorName(who, known);
  const named = known.filter(({ name, callerName }) => wanted !== '' && [name, callerName].includes(wanted));
  if (named.length > 0) return selectionOf(wanted, named, true);
  if (who !== '-' && !existsSync(who)) throw unknownName(who, sources);
  const text = await readText(who, 'a certificate', terminal);
  const chain = ignoreErrors(() => parseCertificates(parseAccessFile(text)?.cert ?? text)) ?? [];
  const holder = ignoreErrors(() => holderOf(chain, site?.rolesOf));
  if (holder === undefined || chain.filter(({ ca }) => !ca).length > 1)
    throw new UsageError(`${printable(who)} is neither an access file nor one client's certificate in PEM`);
  return selectionOf(who, [fromFile(holder, site, terminal.now())], false);
}

function selectionOf(who: string, certificates: readonly KnownCertificate[], isByName: boolean): Selection {
  if (certificates.some(({ role }) => role === 'service'))
    throw new UsageError(
      `cannot revoke ${printable(who)}, which is a service or a CA; to withdraw it, replace the site CA`,
    );
  const keyHashes = [...new Set(certificates.map(({ keyHash }) => keyHash))];
  return { isByName, certificates, name: certificates[0]?.name ?? '', keyHashes };
}

function unknownName(who: string, { site, listing }: Sources): unknown {
  // Without the site's files, only the provisioner could have known the name.
  if (site === undefined && listing.error !== undefined) return listing.error;
  const places = site
    ? `a name in ${site.directory} or at the provisioner`
    : 'a name that the provisioner knows';
  const gaps = gapsOf(listing).map((gap) => `\n  names may be missing: ${printable(gap)}`);
  const advice = site ? '' : `; for a certificate that it has not seen, pass --site DIR on the site's host`;
  return new CommandError(
    `"${printable(who)}" is not a file, a key hash or ${places} (see "slipway operator list")${advice}${gaps.join('')}`,
    { exitCode: exitCodes.notFound },
  );
}
