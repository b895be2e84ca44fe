// Renews a CA under its existing key, so that pins and issued certificates stay valid.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { parsePrivateKey } from '../../../services/provisioner/offline/authorities.ts';
import { isSelfSigned, parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import {
  formatStatements,
  keysOf,
  parseStatements,
  signStatement,
} from '../../../shared/trust/ca-statement.ts';
import { type IssuedCertificate, renewCertificate } from '../../../shared/trust/issue-certificate.ts';
import { writeAtomically } from '../../files/write.ts';
import { matchesKey, readIfExists } from './inspect.ts';
import { isDue, lifetimeDays, newestOf, periodOf, type Renewal, validity } from './lifetimes.ts';

/**
 * Renews the certificate in the file that matches the key, if it is due and self-signed.
 *
 * @param kind the old copies of a site CA stay, because older tokens pin a certificate and not its key
 * @throws Error if the files do not form a CA
 */
export async function renewAuthority(
  { certificate: path, key }: { readonly certificate: string; readonly key: string },
  kind: 'site' | 'node',
  now: Date,
): Promise<Renewal> {
  const keyPem = await readIfExists(key);
  if (keyPem === undefined)
    throw new Error(`${key} is missing. Copy it back from its offline storage or from a backup`);
  parsePrivateKey(keyPem, key);
  const all = parseCertificates((await readIfExists(path)) ?? '');
  const copies = all.filter((each) => each.ca && matchesKey(each, keyPem));
  const current = newestOf(copies, now);
  if (current === undefined)
    throw new Error(`it has no CA certificate that matches ${key}. Restore both from a backup`);
  const { until } = periodOf(current);
  if (!isDue(periodOf(current), now)) return { path, state: 'kept', until };
  if (!isSelfSigned(current))
    return {
      path,
      state: until > now.getTime() ? 'kept' : 'failed',
      until,
      note: 'Another CA has issued it. Ask that CA to renew it.',
    };

  const dates = validity(now, lifetimeDays.authority);
  const certificatePem = String(current);
  const renewed = await renewCertificate(certificatePem, dates, { certificatePem, keyPem });
  const kept = all.filter((each) => kind === 'site' || !copies.includes(each) || !isSelfSigned(each));
  await writeAtomically({ path, text: renewed + kept.join(''), isPrivate: false }, true);
  const note =
    kind === 'site'
      ? 'Nodes receive it if both services set ca_statements. Run "slipway operator add" again for each colleague, with --pem for those who use PEM files.'
      : 'Nodes receive it when they renew. Give the output of "slipway ca show" to clients outside the fleet.';
  return { path, state: 'renewed', until: dates.notAfter.getTime(), note };
}

/** Adds a statement with the site CA's current certificate, unless the last one has it. @throws Error */
export async function announceRenewal(
  path: string,
  { certificatePem, keyPem }: IssuedCertificate,
): Promise<Renewal | undefined> {
  const text = await readIfExists(path);
  if (text === undefined) return undefined;
  const statements = parseStatements(text);
  const own = new X509Certificate(certificatePem);
  const { number = 0, cas = [] } = statements.at(-1) ?? {};
  const maySign = number === 0 || keysOf(cas).includes(keySha256(own));
  if (!maySign || cas.some(({ raw }) => raw.equals(own.raw))) return undefined;
  const others = cas.filter((each) => keySha256(each) !== keySha256(own));
  const next = signStatement({ number: number + 1, cas: [own, ...others] }, own, createPrivateKey(keyPem));
  const updated = formatStatements([...statements, next]);
  // Applies the limits of the nodes.
  parseStatements(updated);
  await writeAtomically({ path, text: updated, isPrivate: false }, true);
  return { path, state: 'renewed' };
}
