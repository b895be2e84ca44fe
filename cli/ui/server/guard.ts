// Decides which requests may use the dashboard, and with it the operator's certificate.

import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { HttpError } from './http.ts';

export type Admission =
  /** `path` follows the token or the public path, without the leading slash. */
  | { readonly kind: 'serve'; readonly path: string; readonly query: URLSearchParams }
  | { readonly kind: 'redirect'; readonly location: string }
  /** The guard has sent the response. */
  | { readonly kind: 'answered' };

export interface Guard {
  /** The URL to open. */
  readonly url: string;
  /** @throws HttpError 403 for a foreign Host or Origin, 401 without a valid credential */
  admit(request: IncomingMessage, response: ServerResponse): Admission | Promise<Admission>;
  /** Returns false if the credential of an admitted request has since become invalid. */
  isStillAdmitted(request: IncomingMessage): boolean;
}

/**
 * The token is the first segment of every path. A cookie would not do: browsers send cookies to every port of a
 * host, and so to other users' servers on this machine.
 */
export class PathGuard implements Guard {
  readonly #token = randomBytes(16).toString('hex');
  readonly #listener: URL;

  constructor(listener: URL) {
    this.#listener = listener;
  }

  get url(): string {
    return `${this.#listener.href}${this.#token}/`;
  }

  admit(request: IncomingMessage): Admission {
    const { headers, url = '', socket } = request;
    // Checking Host defeats DNS rebinding. URL omits port 80, as browsers do.
    const hosts = [...new Set([this.#listener.hostname, '127.0.0.1', 'localhost'])].map(
      (name) => new URL(`http://${name}:${socket.localPort}`).host,
    );
    const { host = '', origin } = headers;
    if (!hosts.includes(host)) {
      throw new HttpError(
        403,
        `The Host header must be ${hosts.join(' or ')}. A forwarded port must keep its number, and a reverse proxy needs --public-url.`,
      );
    }
    if (origin !== `http://${host}` && !(isRead(request) && origin === undefined)) {
      throw new HttpError(403, `The Origin header must be http://${host}.`);
    }
    const [, secret = '', path, query] = /^\/([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/.exec(url) ?? [];
    if (!matches(secret, this.#token)) {
      throw new HttpError(
        401,
        'The access token is missing or has expired. Open the URL that slipway ui printed.',
      );
    }
    if (path === undefined) return { kind: 'redirect', location: `/${this.#token}/` };
    return { kind: 'serve', path, query: new URLSearchParams(query) };
  }

  isStillAdmitted(): boolean {
    return true;
  }
}

export function isRead({ method }: IncomingMessage): boolean {
  return method === 'GET' || method === 'HEAD';
}

/** Compares in constant time. */
export function matches(given: string, secret: string): boolean {
  const [one, other] = [Buffer.from(given), Buffer.from(secret)];
  return one.length === other.length && timingSafeEqual(one, other);
}
