// Sends requests to the PKI secrets engine of Vault or OpenBao.

import type { X509Certificate } from 'node:crypto';
import * as z from 'zod';
import { ignoreErrors, messageOf } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync, readTextStream } from '../../../../shared/files/text-file.ts';
import { requestWithin } from '../../../../shared/http/request.ts';
import { clip } from '../../../../shared/text.ts';
import { parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import type { VaultSettings } from '../../model/certificate-settings.ts';
import { SignerError } from './signer.ts';

/** A reply from Vault or OpenBao. @limit credentials The request fails. */
const maxReplyBytes = 256 * 1024;
const maxErrorBytes = 300;

const replySchema = z.object({
  errors: z.array(z.string()).nullish(),
  data: z
    .object({
      certificate: z.string().nullish(),
      issuer_ref: z.string().nullish(),
      key_info: z.record(z.string(), z.object({ key_id: z.string().nullish() })).nullish(),
      issuing_ca: z.string().nullish(),
      ca_chain: z.union([z.string(), z.array(z.string())]).nullish(),
    })
    .nullish(),
});

const explanations: Readonly<Record<number, string>> = {
  403: 'the token in certificates.vault.token_file has expired or is wrong, or its policy does not allow this',
  404: 'check certificates.vault.mount and namespace',
  503: 'the server is sealed or not ready',
};

/** These errors have the status of a bad request, but no node causes them. */
const setupErrors = /unknown role|default issuer|unable to find PKI issuer|expiration of the CA/;

type ReplyData = z.output<typeof replySchema>['data'];

/** The server replied with an error. */
export class VaultError extends SignerError {
  readonly status: number;

  constructor(status: number, message: string) {
    super(status === 400 && !setupErrors.test(message) ? 'REJECTED' : 'UNAVAILABLE', message);
    this.status = status;
  }
}

export class VaultClient {
  readonly #settings: VaultSettings;

  constructor(settings: VaultSettings) {
    this.#settings = settings;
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

  /** Returns the certificates in the reply. @throws SignerError */
  async certificates(path: string, body?: object): Promise<X509Certificate[]> {
    const data = await this.call(path, body);
    const text = [data?.certificate, data?.issuing_ca, data?.ca_chain].flat().join('\n');
    const certificates = ignoreErrors(() => parseCertificates(text)) ?? [];
    if (certificates.length > 0) return certificates;
    throw new SignerError('UNAVAILABLE', 'the reply has no valid certificate; check url and mount');
  }

  /** Sends a GET, or a POST if there is a body. @throws SignerError */
  async call(path: string, body?: object, needsToken = body !== undefined): Promise<ReplyData> {
    const token = needsToken ? await this.readToken() : undefined;
    const { status, text } = await this.#exchange(path, body, token);
    const { data, errors } = parseReply(text);
    if (status === 200) return data;
    const reported = (errors ?? []).join('; ').replace(/\s+/g, ' ').trim();
    const detail = clip(token ? reported.replaceAll(token, '[token]') : reported, maxErrorBytes);
    const isRedirect = status >= 300 && status < 400;
    const why = isRedirect
      ? 'redirects are not followed; set url to the active server'
      : explanations[status];
    throw new VaultError(status, [why, `HTTP ${status}`, detail].filter(Boolean).join(': '));
  }

  async #exchange(path: string, body: object | undefined, token: string | undefined) {
    const { url: base = '', mount, namespace, timeout } = this.#settings;
    const url = new URL([base, 'v1', mount, path].map((part) => part.replace(/\/+$/, '')).join('/'));
    const ca = await this.readServerCa();
    const headers = {
      'content-type': 'application/json',
      'x-vault-request': 'true',
      ...(token && { 'x-vault-token': token }),
      ...(namespace && { 'x-vault-namespace': namespace }),
    };
    const request = { headers, ca, body: body && JSON.stringify(body) };
    try {
      return await requestWithin(timeout, url, request, async (response) => ({
        status: response.statusCode ?? 0,
        text: await readTextStream(response, maxReplyBytes),
      }));
    } catch (cause) {
      throw new SignerError('UNAVAILABLE', `no usable reply from ${url.origin}: ${messageOf(cause)}`, {
        cause,
      });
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
