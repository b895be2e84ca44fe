// Reads the validity of the certificates and tokens in files, and of discovery's certificate.

import { errorCode, ignoreErrors, messageOf } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync } from '../../../../shared/files/text-file.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import { certificateValidities, type Validity } from '../../../../shared/tls/expiry.ts';
import type { TlsMaterial } from '../../../../shared/tls/tls-material.ts';
import { decodeToken } from '../../../../shared/trust/compact-token.ts';
import { presentedCertificates } from '../../cycle/sightings/presented-certificates.ts';
import type { WatchStatus } from '../../cycle/sightings/watch.ts';
import type { StaleFile } from '../status/credentials.ts';

const handshakeTimeoutMs = 5_000;

export class ExpiryProbe {
  invalid: readonly StaleFile[] = [];
  /** By subject. An entry stays while its source cannot be read. */
  readonly #validities = new Map<string, readonly Validity[]>();
  readonly #denied = new Set<string>();

  get validities(): Validity[] {
    return [...this.#validities.values()].flat();
  }

  /** @param files each path, by its subject */
  async readFiles(files: ReadonlyMap<string, string>, log: Pick<Logger, 'warn'>): Promise<void> {
    const invalid: StaleFile[] = [];
    for (const [name, path] of files) {
      try {
        const text = await readTextFileAsync(path, maxFileBytes.tls, { regularOnly: true });
        this.#validities.set(name, parseValidities(name, text));
      } catch (error) {
        const problem = `its expiry cannot be checked: ${messageOf(error)}`;
        if (errorCode(error) === 'ENOENT') this.#validities.delete(name);
        else if (errorCode(error) !== 'EACCES') invalid.push({ name, problem });
        else if (!this.#denied.has(name)) {
          // A site may deliberately keep its operators' files from the service's user.
          this.#denied.add(name);
          log.warn({ event: 'expiry_file_unreadable' }, `${name}: ${problem}`);
        }
      }
    }
    this.invalid = invalid;
  }

  /** Uses new connections, because a watch keeps the certificate from its own handshake. */
  async readDiscoveries(watches: readonly WatchStatus[], own: TlsMaterial): Promise<void> {
    const results = await Promise.all(watches.map((watch) => presentedBy(watch, own).catch(() => [])));
    const found = results.flat();
    for (const { subject } of found)
      this.#validities.set(
        subject,
        found.filter((each) => each.subject === subject),
      );
  }
}

function parseValidities(subject: string, text: string): Validity[] {
  const certificates = certificateValidities(subject, text);
  if (certificates.length > 0) return certificates;
  const token = ignoreErrors(() => decodeToken(text));
  if (token === undefined) throw new Error('it contains neither a PEM certificate nor a JWT');
  const [validFrom, expiresAt] = [token.claims.get('iat'), token.claims.get('exp')].map((seconds) =>
    typeof seconds === 'number' ? Math.max(seconds, 0) * 1000 : undefined,
  );
  return expiresAt === undefined ? [] : [{ subject, validFrom, expiresAt }];
}

async function presentedBy(watch: WatchStatus, own: TlsMaterial): Promise<Validity[]> {
  const [leaf] = await presentedCertificates(watch, own, AbortSignal.timeout(handshakeTimeoutMs));
  if (leaf === undefined) return [];
  const subject = `tls.cert of discovery ${watch.discovery}`;
  return [{ subject, validFrom: Date.parse(leaf.validFrom), expiresAt: Date.parse(leaf.validTo) }];
}
