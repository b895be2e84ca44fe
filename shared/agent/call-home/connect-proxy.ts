// Parses the URL of an HTTP proxy, and asks the proxy for a tunnel with CONNECT (RFC 9110, section 9.3.6).

import { type IncomingHttpHeaders, request } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../async/clock.ts';
import { messageOf } from '../../errors.ts';
import { withUserAgent } from '../../http/request.ts';
import { AddressError, parseHostPort } from '../../net/addresses.ts';
import { Secret } from '../../trust/secret.ts';

export interface HttpProxy {
  /** host:port. */
  readonly address: string;
  /** `user:password` for Basic authentication. */
  readonly credentials: Secret | undefined;
}

/** The characters of an agent's `proxy`. @limit agent A configuration error. */
const maxUrlLength = 2048;
const timeoutMs = 8000;

/**
 * Parses `http://[USER:PASSWORD@]HOST[:PORT]`. The user and password are percent-encoded.
 *
 * @throws AddressError whose message never includes the text, which may contain a password
 */
export function parseProxyUrl(text: string): HttpProxy {
  const url = text.length <= maxUrlLength && URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'http:' || `${url.pathname}${url.search}${url.hash}` !== '/' || url.port === '0') {
    throw new AddressError(
      `expected http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, in at most ${maxUrlLength} characters; ` +
        'percent-encode "/", "?", "#" and "%" in the password',
    );
  }
  const address = `${url.hostname}:${url.port || 80}`;
  parseHostPort(address);
  if (url.username === '' && url.password === '') return { address, credentials: undefined };
  try {
    return { address, credentials: new Secret(decodeURIComponent(`${url.username}:${url.password}`)) };
  } catch {
    throw new AddressError('the user or password has invalid percent-encoding; write "%" as "%25"');
  }
}

/**
 * Turns a connection to the proxy into a connection to the target, which the proxy resolves.
 *
 * @param target host:port
 * @throws Error if the proxy refuses or does not answer. The socket is then destroyed.
 */
export function connectThrough(
  socket: Socket,
  proxy: HttpProxy,
  target: string,
  clock: Clock,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const connect = request({
      method: 'CONNECT',
      path: target,
      headers: withUserAgent({ host: target, ...proxyHeaders(proxy) }),
      createConnection: () => socket,
    });
    const fail = (why: string) => {
      timer.cancel();
      reject(new Error(`the proxy ${proxy.address} did not connect to ${target}: ${why}`));
      socket.destroy();
    };
    const timer = clock.setTimer(timeoutMs, () => fail(`no answer within ${timeoutMs / 1000} s`));
    connect.on('error', (error) => fail(messageOf(error)));
    connect.once('connect', ({ statusCode = 0, headers }) => {
      if (statusCode < 200 || statusCode > 299)
        return fail(`HTTP status ${statusCode}${hintFor(statusCode, proxy, headers)}`);
      timer.cancel();
      resolve();
    });
    connect.end();
  });
}

/** Returns the headers that authenticate a request to the proxy. */
export function proxyHeaders({ credentials }: HttpProxy): Record<string, string> {
  if (credentials === undefined) return {};
  return { 'proxy-authorization': `Basic ${Buffer.from(credentials.reveal()).toString('base64')}` };
}

function hintFor(status: number, proxy: HttpProxy, headers: IncomingHttpHeaders): string {
  if (status === 403) return '; allow CONNECT to this port in the proxy';
  // Some proxies answer 401 instead of 407.
  return status === 401 || status === 407 ? authenticationHint(proxy, headers) : '';
}

/** Returns advice, starting with a semicolon, for a proxy that has demanded authentication. */
export function authenticationHint({ credentials }: HttpProxy, headers: IncomingHttpHeaders): string {
  const challenge = headers['proxy-authenticate'] ?? headers['www-authenticate'];
  if (challenge !== undefined && !/\bbasic\b/i.test(challenge))
    return '; the proxy does not offer Basic authentication, the only kind that the agent supports';
  return credentials === undefined
    ? '; the proxy requires authentication: set proxy to http://USER:PASSWORD@HOST:PORT'
    : '; check the user and password in the proxy setting, which the proxy rejected';
}
