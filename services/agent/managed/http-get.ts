// Sends the GET request for an archive, directly or through the agent's proxy, and follows redirects.

import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { connect, type Socket } from 'node:net';
import tls from 'node:tls';
import {
  authenticationHint,
  connectThrough,
  type HttpProxy,
  proxyHeaders,
} from '../../../shared/agent/call-home/connect-proxy.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { type HttpRequest, sendRequest } from '../../../shared/http/request.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';
import { readSystemCas } from '../../../shared/tls/system-cas.ts';

export interface GetOptions {
  readonly proxy: HttpProxy | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** How long the connection may be silent. Default 20 s. */
  readonly idleTimeoutMs?: number;
}

interface Request extends GetOptions {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
}

/** Another attempt would give the same result. */
export class PermanentError extends Error {
  override readonly name = 'PermanentError';
}

/** The redirects in a download of `agent_release`. @limit agent The activation fails. */
const maxRedirects = 5;
/**
 * The time without data in a download of `agent_release`.
 * @limit agent The agent retries. If four retries in a row make no progress, the activation fails, and the next
 * update resumes the download.
 */
const defaultIdleTimeoutMs = 20_000;
/** By default, Node.js abandons each address of a host after 250 ms, which is less than a round trip on a slow link. */
const slowLink = { autoSelectFamilyAttemptTimeout: 3_000 };
/** A proxy that allows only CONNECT answers other requests with one of these. */
const refusedForwarding = [400, 403, 405, 501];

/**
 * Returns a response with the status 200 or, if `offset` is not 0, possibly 206 or 416. Its body fails if it stalls.
 *
 * @param offset the first byte that is needed
 * @throws PermanentError; any other Error if a retry may succeed
 */
export async function httpGet(first: URL, offset: number, options: GetOptions): Promise<IncomingMessage> {
  const range = offset > 0 ? { range: `bytes=${offset}-` } : undefined;
  const headers = { 'accept-encoding': 'identity', ...range };
  const accepted = offset > 0 ? [200, 206, 416] : [200];
  let url = first;
  for (let redirects = 0; ; redirects++) {
    const response = await route({ ...options, url, headers });
    const status = response.statusCode ?? 0;
    if (accepted.includes(status)) return response;
    response.destroy();
    const { location } = response.headers;
    if (status < 300 || status >= 400 || location === undefined) throw statusError(response, options.proxy);
    if (redirects === maxRedirects)
      throw new PermanentError(`the reply still has status ${status} after ${maxRedirects} redirects`);
    url = new URL(location, url);
  }
}

function statusError(
  { statusCode: status = 0, headers }: IncomingMessage,
  proxy: HttpProxy | undefined,
): Error {
  const hint = status === 407 && proxy !== undefined ? authenticationHint(proxy, headers) : '';
  const message = `the reply has status ${status} ${http.STATUS_CODES[status] ?? ''}`.trim() + hint;
  const isTransient = status >= 500 || status === 408 || status === 429;
  return isTransient ? new Error(message) : new PermanentError(message);
}

/** Stock proxies allow CONNECT only to port 443, so an http URL is tunnelled only if the proxy does not forward it. */
async function route(request: Request): Promise<IncomingMessage> {
  const { url, proxy } = request;
  if (proxy === undefined) return await send(request, connectionFor(url, undefined));
  if (url.protocol === 'https:') return await sendThroughTunnel(request, proxy);
  let response: IncomingMessage;
  try {
    response = await sendToProxy(request, proxy);
  } catch (error) {
    return await sendThroughTunnel(request, proxy).catch(() => Promise.reject(error));
  }
  if (!refusedForwarding.includes(response.statusCode ?? 0)) return response;
  response.destroy();
  return await sendThroughTunnel(request, proxy).catch(() => response);
}

function sendToProxy(request: Request, proxy: HttpProxy): Promise<IncomingMessage> {
  const { url, headers } = request;
  return send(request, {
    path: url.origin + url.pathname + url.search,
    headers: { ...headers, ...proxyHeaders(proxy), host: url.host },
    createConnection: () => connectTo(proxy),
  });
}

async function sendThroughTunnel(request: Request, proxy: HttpProxy): Promise<IncomingMessage> {
  const { url, clock, signal } = request;
  signal.throwIfAborted();
  const port = url.port || (url.protocol === 'https:' ? 443 : 80);
  const socket = connectTo(proxy);
  await connectThrough(socket, proxy, `${url.hostname}:${port}`, clock);
  return await send(request, connectionFor(url, socket));
}

function connectTo({ address }: HttpProxy): Socket {
  return connect({ ...parseHostPort(address), ...slowLink });
}

function connectionFor(url: URL, tunnel: Socket | undefined): HttpRequest {
  if (url.protocol === 'https:') {
    const ca = [...tls.rootCertificates, ...readSystemCas(process.env)];
    return { agent: new https.Agent({ ...slowLink, ca, socket: tunnel }) };
  }
  return tunnel ? { createConnection: () => tunnel } : { agent: new http.Agent(slowLink) };
}

function send(request: Request, connection: HttpRequest): Promise<IncomingMessage> {
  const { url, headers, signal, idleTimeoutMs: ms = defaultIdleTimeoutMs } = request;
  const message = `the transfer stalled: no data arrived for ${ms / 1000} s`;
  return sendRequest(url, { headers, signal, idleTimeout: { ms, message }, ...connection });
}
