// Holds the list of names and their TPMs, and the manufacturers' CAs. Reloads them when a file changes.

import { createHash, X509Certificate } from 'node:crypto';
import { ConfigError } from '../../../../shared/config-error.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { FilePoller } from '../../../../shared/files/file-poller.ts';
import { decodeText } from '../../../../shared/files/text-file.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { pemCertificates } from '../../../../shared/tls/certificate-chain.ts';
import { parseDataTable } from '../../content/profiles/data-table.ts';
import { ProfileFiles } from '../../content/profiles/files.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { TpmPolicy } from '../../model/tpm.ts';

export interface AttestationSettings {
  readonly tpm?: string | undefined;
  readonly tpm_ca?: string | undefined;
  readonly required: boolean;
}

interface Rows {
  /** Lower-case hex. */
  readonly hashes: ReadonlyMap<Identity, string>;
  /** The names whose row sets `skip_tpm_ca`. */
  readonly exempt: ReadonlySet<Identity>;
}

type Parse<T> = (name: string, bytes: Buffer) => T | Promise<T>;

type Options = Pick<Runtime, 'clock' | 'log'>;

/** A read error can end without a change to the file. */
const retryIntervalMs = 30_000;
/** The CAs in `attestation.tpm_ca`, if the file is PEM. A DER file holds one. @limit join The file is rejected. */
const maxAuthorities = 1_000;

/** One file, of which the last valid content is in use. */
class Reloaded<T> extends FilePoller {
  current!: T;
  readonly setting: string;
  readonly #parse: Parse<T>;
  readonly #options: Options;
  #files: ProfileFiles;
  /** When the file is read although it has not changed, in monotonic milliseconds. */
  #dueAt = Number.POSITIVE_INFINITY;

  constructor(setting: string, path: string, options: Options, parse: Parse<T>) {
    super(options.clock);
    this.#options = options;
    this.setting = setting;
    this.#files = new ProfileFiles(path);
    this.#parse = parse;
  }

  /** @throws ConfigError */
  async open(): Promise<void> {
    this.current = await this.#read().catch((cause: unknown) => {
      const problems = [{ path: this.setting, message: messageOf(cause) }];
      throw new ConfigError('the configuration of provisioner', problems, { cause });
    });
  }

  /** A partly written list would free names, so a file is used only if it has not changed since the previous poll. */
  protected async poll(): Promise<void> {
    const { clock, log } = this.#options;
    const previous = this.#files;
    const hasChanged = await previous.hasChanged();
    if (!hasChanged && clock.monotonic() < this.#dueAt) return;
    this.#files = new ProfileFiles(previous.path);
    this.#dueAt = 0;
    try {
      if (hasChanged) return void (await this.#files.read(previous.path, 'data').catch(() => {}));
      const value = await this.#read();
      if (await previous.hasChanged()) return;
      this.current = value;
      this.#dueAt = Number.POSITIVE_INFINITY;
      this.setProblem(undefined);
      log.info({ event: 'attestation_reloaded' }, `${this.setting} has changed and was read again`);
    } catch (error) {
      const problem = `${messageOf(error)}; the previous content stays in use`;
      if (this.setProblem(problem))
        log.warn({ event: 'attestation_reload_failed' }, `${this.setting}: ${problem}`);
      this.#dueAt = clock.monotonic() + retryIntervalMs;
    }
  }

  async #read(): Promise<T> {
    const files = this.#files;
    const bytes = await files.read(files.path, 'data');
    files.release();
    return await this.#parse(files.path, bytes);
  }
}

export class TpmList implements TpmPolicy {
  readonly #isRequired: boolean;
  readonly #list: Reloaded<Rows & { digest: string }>;
  readonly #authorities: Reloaded<X509Certificate[]> | undefined;

  /** Returns undefined if attestation.tpm is not set. @throws ConfigError */
  static async open(
    { tpm, ...settings }: AttestationSettings,
    options: Options,
  ): Promise<TpmList | undefined> {
    if (tpm === undefined) return undefined;
    const list = new TpmList(tpm, settings, options);
    for (const file of list.#files) await file.open();
    for (const file of list.#files) file.watch();
    return list;
  }

  private constructor(path: string, { tpm_ca: ca, required }: AttestationSettings, options: Options) {
    this.#isRequired = required;
    this.#list = new Reloaded('attestation.tpm', path, options, async (name, bytes) => {
      const rows = await parseTpmList(name, bytes, (warning) =>
        options.log.warn({ event: 'attestation_warning' }, warning),
      );
      return {
        ...rows,
        digest: createHash('sha256')
          .update([...rows.hashes, ...rows.exempt].map(String).sort().join())
          .digest('hex'),
      };
    });
    this.#authorities =
      ca === undefined ? undefined : new Reloaded('attestation.tpm_ca', ca, options, parseAuthorities);
  }

  covers(identity: Identity): boolean {
    return this.#isRequired || this.#list.current.hashes.has(identity);
  }

  hashOf(identity: Identity): string | undefined {
    return this.#list.current.hashes.get(identity);
  }

  /** Returns undefined if the name's TPM needs no certificate. */
  authoritiesFor(identity: Identity): readonly X509Certificate[] | undefined {
    return this.#list.current.exempt.has(identity) ? undefined : this.#authorities?.current;
  }

  /** The content in use, in a form that does not depend on how the files are saved. */
  get fingerprints(): readonly unknown[] {
    const authorities = this.#authorities?.current.map((each) => each.fingerprint256).sort();
    return [this.#isRequired, this.#list.current.digest, authorities];
  }

  get staleFiles(): { readonly name: string; readonly problem: string }[] {
    return this.#files.flatMap(({ setting: name, problem }) =>
      problem === undefined ? [] : { name, problem },
    );
  }

  close(): void {
    for (const file of this.#files) file.close();
  }

  get #files() {
    return this.#authorities ? [this.#list, this.#authorities] : [this.#list];
  }
}

/** @throws Error for the first invalid line */
async function parseTpmList(name: string, bytes: Buffer, warn: (warning: string) => void): Promise<Rows> {
  const { columns, rows } = await parseDataTable(name, bytes, warn);
  const column = columns.indexOf('ek_sha256');
  if (column < 0) throw new Error(`${name} has no column "ek_sha256"`);
  const skipColumn = columns.indexOf('skip_tpm_ca');
  const hashes = new Map<Identity, string>();
  const exempt = new Set<Identity>();
  for (const [identity, { line, cells }] of rows) {
    const typed = cells[column] ?? '';
    const hash = typed.toLowerCase().replaceAll(/^(?:sha256:|0x)|[:\s]/g, '');
    // Skipping the row would give the name to any machine.
    if (!/^[0-9a-f]{64}$/.test(hash))
      throw new Error(
        `${name}, line ${line}: the ek_sha256 of ${identity} is ${JSON.stringify(typed.slice(0, 100))}; expected 64 hex digits, as "slipway agent status" prints them`,
      );
    hashes.set(identity, hash);
    const skip = cells[skipColumn] ?? '';
    if (/^(?:true|yes)$/i.test(skip)) exempt.add(identity);
    else if (!/^(?:false|no|)$/i.test(skip))
      throw new Error(
        `${name}, line ${line}: the skip_tpm_ca of ${identity} is ${JSON.stringify(skip.slice(0, 100))}; expected true, false or nothing`,
      );
  }
  if (hashes.size === 0) warn(`${name} lists no name`);
  return { hashes, exempt };
}

/** Reads PEM certificates, or a single one in DER. */
function parseAuthorities(name: string, bytes: Buffer): X509Certificate[] {
  const pems = bytes[0] === 0x30 && bytes[1] === 0x82 ? [bytes] : pemCertificates(decodeText(bytes));
  if (pems.length === 0 || pems.length > maxAuthorities)
    throw new Error(`${name} has ${pems.length} certificates; expected 1 to ${maxAuthorities}`);
  return pems.map((pem, index) => {
    try {
      const certificate = new X509Certificate(pem);
      if (certificate.ca && certificate.publicKey) return certificate;
    } catch (cause) {
      throw new Error(`${name}: certificate ${index + 1} is damaged`, { cause });
    }
    throw new Error(`${name}: certificate ${index + 1} is not that of a CA`);
  });
}
