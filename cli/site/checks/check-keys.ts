// Checks the keys and certificates of a backup that its services do not load: the site CA's key, the operators'
// certificates and the token's signing key. It also warns about credentials that expire soon.

import { createPublicKey, type X509Certificate } from 'node:crypto';
import type { Findings } from '../../../services/provisioner/offline/inspect-site.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { containsAuthority, parseCertificates, servicePath } from '../../../shared/tls/certificate-chain.ts';
import { certificateValidities, expiryWarnings, type Validity } from '../../../shared/tls/expiry.ts';
import { isSameKey } from '../../../shared/trust/same-key.ts';
import { parseSigningKey } from '../../../shared/trust/signing-key.ts';
import { parseVerificationKey } from '../../../shared/trust/verification-key.ts';
import { matchesKey, readIfExists } from '../certs/inspect.ts';
import { readSiteToken } from '../certs/renew-token.ts';
import { sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { readSettings } from '../settings.ts';

const clientPairs = [
  { certificate: sitePaths.operatorCert, key: sitePaths.operatorKey },
  { certificate: sitePaths.viewerCert, key: sitePaths.viewerKey },
];

const certificateFiles = [
  sitePaths.siteCa,
  sitePaths.nodeCa,
  sitePaths.discoveryCert,
  sitePaths.provisionerCert,
  sitePaths.operatorCert,
  sitePaths.viewerCert,
];

/** An absent key is not a problem, because each of these may be kept offline. @param now Unix milliseconds */
export async function checkKeys(site: string, now: number, findings: Findings): Promise<void> {
  const authorities = await certificatesIn(site, sitePaths.siteCa);
  const caKey = await textOf(site, sitePaths.siteCaKey);
  if (caKey !== undefined && !authorities.some((each) => matchesKey(each, caKey)))
    findings.fail(`${sitePaths.siteCaKey} is not the key of a certificate in ${sitePaths.siteCa}`);
  for (const { certificate, key } of clientPairs) {
    const keyPem = await textOf(site, key);
    if (keyPem === undefined) continue;
    const chain = await certificatesIn(site, certificate);
    if (!matchesKey(chain[0], keyPem)) findings.fail(`${key} is not the key of ${certificate}`);
    else if (!containsAuthority(servicePath(chain, authorities, now), authorities))
      findings.fail(`${certificate} does not chain to a CA in ${sitePaths.siteCa}`);
  }
  if (await isSigningKeyMismatched(site))
    findings.fail(`${sitePaths.signingKey} is not the key of ${sitePaths.publicKey}`);
  for (const { message } of expiryWarnings(await validitiesOf(site), now)) findings.warn(message);
}

async function isSigningKeyMismatched(site: string): Promise<boolean> {
  // The public key is then the organisation's, which has delegated to the signing key.
  if (readSettings(site, 'provisioner').has('jwt_signing_token')) return false;
  const secret = await textOf(site, sitePaths.signingKey);
  const published = await textOf(site, sitePaths.publicKey);
  if (secret === undefined || published === undefined) return false;
  const isMatch = ignoreErrors(() =>
    isSameKey(createPublicKey(parseSigningKey(secret).key), parseVerificationKey(published).key),
  );
  return isMatch !== true;
}

async function validitiesOf(site: string): Promise<Validity[]> {
  const validities: Validity[] = [];
  for (const name of certificateFiles) {
    const pem = (await textOf(site, name)) ?? '';
    validities.push(...(ignoreErrors(() => certificateValidities(name, pem)) ?? []));
  }
  const seconds = (await readSiteToken(site))?.expiresAt;
  if (seconds !== undefined) validities.push({ subject: sitePaths.token, expiresAt: seconds * 1000 });
  return validities;
}

/** Returns none if the file is missing or malformed. */
async function certificatesIn(site: string, name: string): Promise<X509Certificate[]> {
  const pem = (await textOf(site, name)) ?? '';
  return ignoreErrors(() => parseCertificates(pem)) ?? [];
}

/** A file that cannot be read as text counts as empty. */
function textOf(site: string, name: string): Promise<string | undefined> {
  return readIfExists(siteFile(site, name)).catch(() => '');
}
