// Decides which requests may use the dashboard, and with it the operator's certificate.

import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { HttpError } from './http.js';

export type Admission =
  /** `path` follows the token, without the leading slash. */
  | { readonly kind: 'serve'; readonly path: string; readonly query: URLSearchParams }
  | { readonly kind: 'redirect'; readonly location: string };

/**
 * The token is the first segment of every path. A cookie would not do: browsers send cookies to every port of a
 * host, and so to other users' servers on this machine.
 */
export class Guard {
  readonly #token = randomBytes(16).toString('hex');

  /** The path of the page. */
  get path(): string {
    return `/${this.#token}/`;
  }

  /** @throws HttpError 403 for a foreign Host or Origin, 401 without the token */
  admit({ headers, method, url = '', socket }: IncomingMessage): Admission {
    // Checking Host defeats DNS rebinding. URL omits port 80, as browsers do.
    const hosts = ['127.0.0.1', 'localhost'].map(
      (name) => new URL(`http://${name}:${socket.localPort}`).host,
    );
    const { host = '', origin } = headers;
    if (!hosts.includes(host)) {
      throw new HttpError(
        403,
        `The Host header must be ${hosts.join(' or ')}. A forwarded port must keep its number.`,
      );
    }
    const isRead = method === 'GET' || method === 'HEAD';
    if (origin !== `http://${host}` && !(isRead && origin === undefined)) {
      throw new HttpError(403, `The Origin header must be http://${host}.`);
    }
    const [, secret = '', path, query] = /^\/([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/.exec(url) ?? [];
    if (!matches(secret, this.#token)) {
      throw new HttpError(
        401,
        'The access token is missing or has expired. Open the URL that slipway ui printed.',
      );
    }
    if (path === undefined) return { kind: 'redirect', location: this.path };
    return { kind: 'serve', path, query: new URLSearchParams(query) };
  }
}

function matches(given: string, secret: string): boolean {
  const [one, other] = [Buffer.from(given), Buffer.from(secret)];
  return one.length === other.length && timingSafeEqual(one, other);
}
