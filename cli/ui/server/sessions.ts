// Issues and verifies session cookies. They are signed with the token instead of being stored, so they survive a
// restart and end when the token changes.

import { createHash, createHmac, randomBytes } from 'node:crypto';
import type { Clock } from '../../../shared/async/clock.ts';
import { matches } from './guard.ts';

const lifetimeSeconds = 7 * 86_400;

export interface Session {
  /** A second secret, which cannot be derived from the cookie. The page stores it for its origin. */
  readonly actionKey: string;
}

export class Sessions {
  readonly #url: URL;
  readonly #token: () => string;
  readonly #clock: Pick<Clock, 'now'>;

  constructor(publicUrl: URL, token: () => string, clock: Pick<Clock, 'now'>) {
    this.#url = publicUrl;
    this.#token = token;
    this.#clock = clock;
  }

  /** Dashboards on different ports of one host share their cookies, so each needs its own name, also with port 0. */
  get #cookieName(): string {
    const { href, port } = this.#url;
    const own = port === '0' ? this.#sign('name', '') : href;
    return `slipway-${createHash('sha256').update(own).digest('hex').slice(0, 8)}`;
  }

  /** Returns a new session and its Set-Cookie header, or undefined if the token is wrong. */
  signIn(token: string): (Session & { readonly setCookie: string }) | undefined {
    if (!matches(token.trim(), this.#token())) return undefined;
    const id = `${this.#clock.now() + lifetimeSeconds * 1000}-${randomBytes(12).toString('hex')}`;
    return {
      setCookie: this.#setCookie(`${id}.${this.#sign('cookie', id)}`, lifetimeSeconds),
      actionKey: this.#sign('action', id),
    };
  }

  /** Returns the session in a Cookie header, or undefined if it has no valid one. */
  find(header = ''): Session | undefined {
    for (const [, id = '', signature = ''] of header.matchAll(
      new RegExp(`(?:^|;) *${this.#cookieName}=([\\w-]+)\\.([\\w-]+)`, 'g'),
    )) {
      if (matches(signature, this.#sign('cookie', id)) && this.#clock.now() < Number.parseInt(id, 10))
        return { actionKey: this.#sign('action', id) };
    }
    return undefined;
  }

  /** The Set-Cookie header that deletes the cookie. */
  get clearCookie(): string {
    return this.#setCookie('', 0);
  }

  #sign(purpose: 'cookie' | 'action' | 'name', id: string): string {
    return createHmac('sha256', this.#token())
      .update(`${purpose} ${this.#url.href} ${id}`)
      .digest('base64url');
  }

  #setCookie(value: string, maxAge: number): string {
    const { pathname, protocol } = this.#url;
    // With SameSite=Strict, a link from a chat or an alert would always open the sign-in page.
    const attributes = `Path=${pathname}; Max-Age=${maxAge}; HttpOnly; SameSite=Lax`;
    return `${this.#cookieName}=${value}; ${attributes}${protocol === 'https:' ? '; Secure' : ''}`;
  }
}
