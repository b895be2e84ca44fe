// Sends HTTP requests. Unlike `fetch`, it can use a private CA or a given connection, and never decodes a body.

import http, { type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import https from 'node:https';
import { formatDuration } from '../config/durations.ts';
import { errorCode, messageOf } from '../errors.ts';
import { productVersion } from '../telemetry/version.ts';

export interface HttpRequest
  extends Pick<https.RequestOptions, 'agent' | 'ca' | 'createConnection' | 'path' | 'signal'> {
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | Buffer | undefined;
  /** The request or the response's body fails with the message if the connection is silent for this long. */
  readonly idleTimeout?: { readonly ms: number; readonly message: string };
}

/** Adds Slipway's User-Agent unless the headers have one. Web firewalls refuse requests without it. */
export function withUserAgent(headers: OutgoingHttpHeaders = {}): OutgoingHttpHeaders {
  return { 'user-agent': `slipway/${productVersion()}`, ...headers };
}

/** Sends a GET, or a POST if there is a body. It follows no redirect. The caller must read or destroy the response. */
export function sendRequest(
  url: URL,
  { headers, body, idleTimeout, ...options }: HttpRequest,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = (url.protocol === 'https:' ? https : http).request(url, {
      ...options,
      method: body === undefined ? 'GET' : 'POST',
      headers: withUserAgent(headers),
      timeout: idleTimeout?.ms,
    });
    let response: IncomingMessage | undefined;
    request.on('response', (incoming) => {
      response = incoming;
      resolve(incoming);
    });
    request.on('error', reject);
    // A response with the status 101 emits neither a response nor an error.
    request.on('close', () =>
      reject(Object.assign(new Error('the connection was closed'), { code: 'ECONNRESET' })),
    );
    if (idleTimeout !== undefined) {
      // Node.js does not apply `timeout` to a connection that the caller provides.
      request.on('socket', (socket) => socket.setTimeout(idleTimeout.ms));
      request.on('timeout', () => (response ?? request).destroy(new Error(idleTimeout.message)));
    }
    request.end(body);
  });
}

/**
 * Sends a request on a direct connection of its own, and reads the response, all within `timeoutMs`.
 *
 * @throws Error with the cause. If the server's CA is unknown, it advises the caller's setting `ca_file`.
 */
export async function requestWithin<T>(
  timeoutMs: number,
  url: URL,
  request: Pick<HttpRequest, 'headers' | 'body' | 'ca'>,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const response = await sendRequest(url, { ...request, signal, agent: false });
    return await read(response).finally(() => response.destroy());
  } catch (cause) {
    if (signal.aborted) throw new Error(`timed out after ${formatDuration(timeoutMs)}`, { cause });
    const hint = /SELF_SIGNED|^UNABLE_TO_/.test(errorCode(cause) ?? '') ? '; set ca_file' : '';
    throw new Error(`${messageOf(cause) || errorCode(cause)}${hint}`, { cause });
  }
}
