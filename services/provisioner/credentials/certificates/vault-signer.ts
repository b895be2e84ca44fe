// Signs through the PKI secrets engine of Vault or OpenBao.

import type { X509Certificate } from 'node:crypto';
import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { isIP } from 'node:net';
import { z } from 'zod';
import { formatDuration } from '../../../../shared/config/durations.js';
import { errorCode, messageOf } from '../../../../shared/errors.js';
import { maxFileBytes, readTextFileAsync, readTextStream } from '../../../../shared/files/text-file.js';
import { clip } from '../../../../shared/text.js';
import { parseCertificates } from '../../../../shared/tls/certificate-chain.js';
import type { VaultSettings } from '../../model/certificate-settings.js';
import { type Signer, SignerError, type SigningRequest } from './signer.js';

const maxReplyBytes = 256 * 1024;
const maxErrorBytes = 300;

const replySchema = z.object({
  errors: z.array(z.string()).nullish(),
  data: z
    .object({
      certificate: z.string(),
      issuing_ca: z.string().nullish(),
      ca_chain: z.union([z.string(), z.array(z.string())]).nullish(),
    })
    .nullish(),
});

const explanations: Readonly<Record<number, string>> = {
  403: 'the token in certificates.vault.token_file has expired, or its policy does not allow this',
  404: 'check certificates.vault.mount and namespace',
  503: 'the server is sealed or not ready',
};

/** These errors have the status of a bad request, but no node causes them. */
const setupErrors = /unknown role|default issuer|expiration of the CA/;

export class VaultSigner implements Signer {
  readonly setting = 'certificates.vault';
  readonly isRemote = true;
  readonly #settings: VaultSettings;

  constructor(settings: VaultSettings) {
    this.#settings = settings;
  }

  authorities(): Promise<readonly X509Certificate[]> {
    return this.#call('cert/ca_chain');
  }

  sign({ csrPem, names, lifetimeMs }: SigningRequest): Promise<readonly X509Certificate[]> {
    const dnsNames = names.filter((name) => isIP(name) === 0);
    return this.#call(`sign/${this.#settings.role}`, {
      csr: csrPem,
      common_name: dnsNames[0],
      alt_names: dnsNames.join(),
      ip_sans: names.filter((name) => isIP(name) !== 0).join(),
      exclude_cn_from_sans: dnsNames.length > 1,
      ttl: `${Math.floor(lifetimeMs / 1000)}s`,
      format: 'pem',
    });
  }

  /** Reads the token. @throws SignerError UNAVAILABLE, which never quotes the file */
  async readToken(): Promise<string> {
    const token = (await read('token_file', this.#settings.token_file ?? '')).trim();
    if (/^[!-~]{1,8192}$/.test(token)) return token;
    throw new SignerError('UNAVAILABLE', 'token_file must contain one token and nothing else');
  }

  /** Reads the CA of the server's own certificate, if one is set. @throws SignerError UNAVAILABLE */
  async readServerCa(): Promise<string | undefined> {
    const { ca_file: path } = this.#settings;
    return path && (await read('ca_file', path));
  }

  /** Returns the certificates in the reply. Only a request with a body carries the token. */
  async #call(path: string, body?: object): Promise<X509Certificate[]> {
    const token = body && (await this.readToken());
    const { status, text } = await this.#exchange(path, body, token);
    const { data, errors } = parseReply(text);
    if (status === 200) {
      try {
        const certificates = parseCertificates(
          [data?.certificate, data?.issuing_ca, data?.ca_chain].flat().join('\n'),
        );
        if (certificates.length > 0) return certificates;
      } catch {
        // A malformed certificate is reported like a missing one.
      }
      throw new SignerError('UNAVAILABLE', 'the reply has no valid certificate; check url and mount');
    }
    const reported = (errors ?? []).join('; ').replace(/\s+/g, ' ').trim();
    const detail = clip(token ? reported.replaceAll(token, '[token]') : reported, maxErrorBytes);
    const isRedirect = status >= 300 && status < 400;
    const why = isRedirect
      ? 'redirects are not followed; set url to the active server'
      : explanations[status];
    const message = [why, `HTTP ${status}`, detail].filter(Boolean).join(': ');
    const isRejected = status === 400 && !setupErrors.test(reported);
    throw new SignerError(isRejected ? 'REJECTED' : 'UNAVAILABLE', message);
  }

  async #exchange(path: string, body: object | undefined, token: string | undefined) {
    const { url: base = '', mount, namespace, timeout } = this.#settings;
    const url = new URL([base, 'v1', mount, path].map((part) => part.replace(/\/+$/, '')).join('/'));
    const ca = await this.readServerCa();
    const signal = AbortSignal.timeout(timeout);
    const headers = {
      'content-type': 'application/json',
      'x-vault-request': 'true',
      ...(token && { 'x-vault-token': token }),
      ...(namespace && { 'x-vault-namespace': namespace }),
    };
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        (url.protocol === 'https:' ? https : http)
          .request(url, { method: body ? 'POST' : 'GET', headers, signal, agent: false, ca }, resolve)
          .on('error', reject)
          // A response with the status 101 emits neither a response nor an error.
          .on('close', () => reject(new Error('the connection was closed')))
          .end(body && JSON.stringify(body));
      });
      return { status: response.statusCode ?? 0, text: await readTextStream(response, maxReplyBytes) };
    } catch (cause) {
      const hint = /SELF_SIGNED|^UNABLE_TO_/.test(errorCode(cause) ?? '') ? '; set ca_file' : '';
      const why = signal.aborted
        ? `timed out after ${formatDuration(timeout)}`
        : messageOf(cause) || errorCode(cause);
      throw new SignerError('UNAVAILABLE', `no usable reply from ${url.origin}: ${why}${hint}`, { cause });
    }
  }
}

function read(setting: string, path: string): Promise<string> {
  return readTextFileAsync(path, maxFileBytes.tls, { regularOnly: true }).catch((cause: unknown) => {
    throw new SignerError('UNAVAILABLE', `${setting} ${path} cannot be read: ${messageOf(cause)}`, { cause });
  });
}

/** A proxy's error page counts as an empty reply. */
function parseReply(text: string): z.output<typeof replySchema> {
  try {
    return replySchema.parse(JSON.parse(text));
  } catch {
    return {};
  }
}
