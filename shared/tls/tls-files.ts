// Loads a service's certificate, key and CA, and reloads them when they change without dropping connections.

import { X509Certificate } from 'node:crypto';
import type { Clock } from '../async/clock.ts';
import { ConfigError, type Problem } from '../config-error.ts';
import { messageOf } from '../errors.ts';
import { FilePoller, type PollTrigger } from '../files/file-poller.ts';
import { maxFileBytes, readTextFileAsync } from '../files/text-file.ts';
import { warnIfWorldReadable } from '../files/world-readable.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { Usage } from './certificate-facts.ts';
import { expiryWarnings, tlsValidities } from './expiry.ts';
import { checkTlsTexts, problemOf, type TlsMaterial, type TlsText, type TlsTexts } from './tls-material.ts';

export type { TlsMaterial } from './tls-material.ts';

/** Paths of PEM files. */
export interface TlsPaths {
  /** The service's certificate, followed by any intermediates. */
  readonly cert: string;
  readonly key: string;
  /** The CA certificates that peers are verified with. */
  readonly ca: string;
}

export interface TlsFilesOptions {
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info' | 'warn' | 'error'>;
  /** Extended key usages that the certificate must include, if it has that extension. */
  readonly usages?: readonly Usage[];
}

/** Warn when this fraction of the certificate's lifetime has passed. */
const expiryWarningFraction = 0.9;

/** Polling compares contents, because the files are small and modification times are unreliable. */
export class TlsFiles extends FilePoller {
  readonly #paths: TlsPaths;
  readonly #options: TlsFilesOptions;
  readonly #listeners = new Set<(material: TlsMaterial) => void>();
  readonly #expiryListeners = new Set<() => void>();
  /** The file contents from which `#material` was built. */
  #loadedTexts: TlsTexts;
  #material: TlsMaterial;
  /** The error from the latest poll. */
  #lastFailure = '';
  #validity: 'VALID' | 'EXPIRING' | 'EXPIRED' = 'VALID';
  /** The state last reported to the expiry listeners. */
  #expired = false;

  private constructor(paths: TlsPaths, options: TlsFilesOptions, texts: TlsTexts, material: TlsMaterial) {
    super(options.clock);
    this.#paths = paths;
    this.#options = options;
    this.#loadedTexts = texts;
    this.#material = material;
    this.#checkExpiry();
    this.watch();
  }

  /**
   * Loads the files and starts polling them. An unusable change is logged, and the previous files stay in
   * use.
   *
   * @throws ConfigError naming each setting whose file is unusable
   */
  static async open(paths: TlsPaths, options: TlsFilesOptions): Promise<TlsFiles> {
    const texts = await readTexts(paths);
    const material = checkTlsTexts(texts, options.clock.now(), options.usages ?? []);
    await warnIfWorldReadable('tls.key', paths.key, options.log);
    return new TlsFiles(paths, options, texts, material);
  }

  get current(): TlsMaterial {
    return this.#material;
  }

  /** False if the latest poll found unusable files. Unlike `problem`, this includes half-written ones. */
  get isUpToDate(): boolean {
    return this.#lastFailure === '';
  }

  /** Calls the listener after each reload. Returns a function that unsubscribes it. */
  onChange(listener: (material: TlsMaterial) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A human-readable message if the certificate has expired, otherwise undefined. */
  get expiryMessage(): string | undefined {
    const { expiresAt } = this.#material;
    if (this.#options.clock.now() <= expiresAt) return undefined;
    const when = new Date(expiresAt).toISOString();
    return `the TLS certificate ${this.#paths.cert} expired at ${when}: peers refuse it until it is replaced`;
  }

  /** Describes the certificates and CAs that expire soon, and a change that is not in use. */
  get warning(): string | undefined {
    const expiring = expiryWarnings(tlsValidities(this.#material), this.#options.clock.now());
    return [...expiring.map((each) => each.message), this.problem].filter(Boolean).join('; ') || undefined;
  }

  /** Calls the listener within about a second after the certificate expires or an expired one is replaced. */
  onExpiryChange(listener: () => void): void {
    this.#expiryListeners.add(listener);
  }

  override close(): void {
    super.close();
    this.#listeners.clear();
    this.#expiryListeners.clear();
  }

  protected async poll(trigger: PollTrigger): Promise<void> {
    const { clock, usages = [] } = this.#options;
    try {
      const texts = await readTexts(this.#paths);
      if (!isSame(texts, this.#loadedTexts)) {
        const material = checkTlsTexts(texts, clock.now(), usages);
        await warnIfWorldReadable('tls.key', this.#paths.key, this.#options.log);
        this.#apply(texts, material);
      } else if (this.problem !== undefined)
        this.#options.log.info({ event: 'tls_files_restored' }, 'the TLS files match the loaded ones again');
      this.#lastFailure = '';
      this.setProblem(undefined);
    } catch (error) {
      this.#reportFailure(error);
    }
    if (trigger === 'TIMER' && !this.isClosed) this.#checkExpiry();
  }

  #apply(texts: TlsTexts, material: TlsMaterial): void {
    this.#loadedTexts = texts;
    this.#material = material;
    this.#validity = 'VALID';
    const expires = new Date(material.expiresAt).toISOString();
    const fields = { certificate: this.#paths.cert, expires };
    this.#options.log.info(
      { event: 'tls_files_reloaded', ...fields },
      'the TLS files have changed and are in use',
    );
    for (const listener of this.#listeners) listener(material);
  }

  /** Warns once, and only if the same error occurs on two consecutive polls, to ignore half-written files. */
  #reportFailure(error: unknown): void {
    const failure = formatOneLine(error);
    const isRepeated = failure === this.#lastFailure;
    this.#lastFailure = failure;
    if (!isRepeated || !this.setProblem(`${failure}; the previous files stay in use`)) return;
    const summary = 'the TLS files have changed and cannot be used; the previous files stay in use';
    this.#options.log.warn({ event: 'tls_files_invalid' }, `${summary}: ${failure}`);
  }

  #checkExpiry(): void {
    this.#logValidityChange();
    const expired = this.expiryMessage !== undefined;
    if (expired === this.#expired) return;
    this.#expired = expired;
    for (const listener of this.#expiryListeners) listener();
  }

  #logValidityChange(): void {
    const { validFrom, expiresAt, certificatePem } = this.#material;
    const now = this.#options.clock.now();
    const warnAt = validFrom + (expiresAt - validFrom) * expiryWarningFraction;
    const validity = now > expiresAt ? 'EXPIRED' : now > warnAt ? 'EXPIRING' : 'VALID';
    if (validity === this.#validity) return;
    this.#validity = validity;
    if (validity === 'VALID') return;
    const { subject } = new X509Certificate(certificatePem);
    const fields = { certificate: this.#paths.cert, subject, expires: new Date(expiresAt).toISOString() };
    if (validity === 'EXPIRING')
      this.#options.log.warn(
        { event: 'tls_certificate_expiring', ...fields },
        'the TLS certificate expires soon',
      );
    else
      this.#options.log.error(
        { event: 'tls_certificate_expired', ...fields },
        'the TLS certificate has expired: peers refuse it until it is replaced',
      );
  }
}

/** @throws ConfigError naming each file that cannot be read */
async function readTexts(paths: TlsPaths): Promise<TlsTexts> {
  const problems: Problem[] = [];
  const read = async (setting: keyof TlsPaths): Promise<TlsText> => {
    const path = paths[setting];
    try {
      return { path, text: await readTextFileAsync(path, maxFileBytes.tls) };
    } catch (error) {
      problems.push(problemOf(setting, path, `cannot be read: ${messageOf(error)}`));
      return { path, text: '' };
    }
  };
  const [cert, key, ca] = [await read('cert'), await read('key'), await read('ca')];
  if (problems.length > 0) throw new ConfigError('the TLS files', problems);
  return { cert, key, ca };
}

function formatOneLine(error: unknown): string {
  if (!(error instanceof ConfigError)) return messageOf(error);
  return error.problems.map(({ path, message }) => `${path}: ${message}`).join('; ');
}

function isSame(a: TlsTexts, b: TlsTexts): boolean {
  return a.cert.text === b.cert.text && a.key.text === b.key.text && a.ca.text === b.ca.text;
}
