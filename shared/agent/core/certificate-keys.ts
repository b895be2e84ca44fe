// Provides the keys that the provisioner certifies: a new TLS key, and the machine's SSH host key.

import type { RunId } from '../../model/identity.js';
import type { NodeFile } from '../../model/node-files.js';
import type { AgentOptions } from './agent-options.js';
import type { CsrWithKey } from './own-keys.js';
import { RefusedError } from './refusal.js';

export interface WantedKeys {
  readonly tls: boolean;
  /** The directory of the SSH host keys. Empty if none is wanted. */
  readonly sshDirectory: string;
  /** Selects a host key instead of the preferred one. */
  readonly sshKeyName?: string | undefined;
}

/** A key that was not wanted is empty. */
export interface PublicKeys {
  readonly csrPem: string;
  readonly sshHostKey: string;
}

const noSubject = { country: '', province: '', locality: '', organization: '', organizationalUnit: '' };

/** The TLS key stays in memory until Configure stages it with its certificate, so neither is ever on disk alone. */
export class CertificateKeys {
  readonly #options: Pick<AgentOptions, 'identity' | 'platform' | 'newCsr'>;
  #tls: (CsrWithKey & { readonly runId: RunId }) | undefined;

  constructor(options: Pick<AgentOptions, 'identity' | 'platform' | 'newCsr'>) {
    this.#options = options;
  }

  /**
   * Generates one TLS key per run, so that a repeated request does not invalidate a certificate.
   *
   * @throws RefusedError if there is no usable SSH host key
   */
  async prepare(
    runId: RunId,
    { tls, sshDirectory, sshKeyName }: WantedKeys,
    signal: AbortSignal,
  ): Promise<PublicKeys> {
    const { identity, platform, newCsr } = this.#options;
    const sshHostKey = sshDirectory === '' ? '' : await platform.readSshHostKey(sshDirectory, sshKeyName);
    if (tls && this.#tls?.runId !== runId)
      this.#tls = { ...(await newCsr({ ...noSubject, commonName: identity }, signal, 'ec')), runId };
    return { csrPem: (tls && this.#tls?.csrPem) || '', sshHostKey };
  }

  /**
   * Replaces the content of a file, which is a public key in PEM, with the private key.
   *
   * @throws RefusedError KEY_CHANGED if that is not the latest key
   */
  resolve(file: NodeFile): NodeFile {
    if (file.content.toString() === this.#tls?.publicKeyPem)
      return { ...file, content: Buffer.from(this.#tls.privateKeyPem) };
    const message = 'tls_key: is not the key from the latest PrepareCertificates';
    throw new RefusedError({ reason: 'KEY_CHANGED', message });
  }
}
