// Provides the keys that the provisioner certifies: new TLS keys, and the machine's SSH host key.

import type { RunId } from '../../model/identity.ts';
import { maxNamedCertificates } from '../../model/installation.ts';
import type { NodeFile } from '../../model/node-files.ts';
import type { AgentOptions } from './agent-options.ts';
import type { CsrWithKey } from './own-keys.ts';
import { RefusedError } from './refusal.ts';

export interface WantedKeys {
  readonly tls: boolean;
  /** Selects the key of a named certificate. */
  readonly tlsName?: string | undefined;
  readonly rsa?: boolean | undefined;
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

/** A TLS key stays in memory until Configure stages it with its certificate, so neither is ever on disk alone. */
export class CertificateKeys {
  readonly #options: Pick<AgentOptions, 'identity' | 'platform' | 'newCsr'>;
  /** The keys of the latest run, by the name of their certificate. */
  readonly #tls = new Map<string, CsrWithKey & { readonly rsa: boolean }>();
  #runId: RunId | undefined;

  constructor(options: Pick<AgentOptions, 'identity' | 'platform' | 'newCsr'>) {
    this.#options = options;
  }

  /**
   * Generates one TLS key per run and name, so that a repeated request does not invalidate a certificate.
   *
   * @throws RefusedError if there is no usable SSH host key, or the run has too many names
   */
  async prepare(
    runId: RunId,
    { tls, tlsName = '', rsa = false, sshDirectory, sshKeyName }: WantedKeys,
    signal: AbortSignal,
  ): Promise<PublicKeys> {
    const { identity, platform, newCsr } = this.#options;
    const sshHostKey = sshDirectory === '' ? '' : await platform.readSshHostKey(sshDirectory, sshKeyName);
    if (!tls) return { csrPem: '', sshHostKey };
    if (this.#runId !== runId) this.#tls.clear();
    this.#runId = runId;
    let key = this.#tls.get(tlsName);
    // One more entry is for the certificate without a name.
    if (key === undefined && this.#tls.size > maxNamedCertificates) {
      const violations = [{ field: 'tls_name', description: `a run may use ${maxNamedCertificates} names` }];
      throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations });
    }
    if (key?.rsa !== rsa)
      key = { ...(await newCsr({ ...noSubject, commonName: identity }, signal, rsa ? 'rsa' : 'ec')), rsa };
    this.#tls.set(tlsName, key);
    return { csrPem: key.csrPem, sshHostKey };
  }

  /**
   * Replaces the public key in PEM at the end of a file with the private key.
   *
   * @throws RefusedError KEY_CHANGED if that is not a key of the latest run
   */
  readonly resolve = (file: NodeFile): NodeFile => {
    const text = file.content.toString();
    for (const { publicKeyPem, privateKeyPem } of this.#tls.values())
      if (text.endsWith(publicKeyPem))
        return { ...file, content: Buffer.from(text.slice(0, -publicKeyPem.length) + privateKeyPem) };
    const message = `${file.path}: the public key is not from the latest PrepareCertificates`;
    throw new RefusedError({ reason: 'KEY_CHANGED', message });
  };
}
