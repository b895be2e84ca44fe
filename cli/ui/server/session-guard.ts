// Decides which requests may use a dashboard that runs as a service, and signs users in and out.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import { isLoopbackUrl, withoutBrackets } from '../address.ts';
import { type Admission, type Guard, isRead, matches } from './guard.ts';
import { HttpError, readForm, requireMethod, sendJson } from './http.ts';
import type { Sessions } from './sessions.ts';

export interface SessionGuardOptions {
  readonly publicUrl: URL;
  readonly listenHost: string;
  readonly allowActions: boolean;
  readonly sessions: Sessions;
}

/** Admits API requests with a session cookie. The page's files hold no data, so they need none. */
export class SessionGuard implements Guard {
  readonly #options: SessionGuardOptions;

  constructor(options: SessionGuardOptions) {
    this.#options = options;
  }

  get url(): string {
    return this.#options.publicUrl.href;
  }

  async admit(request: IncomingMessage, response: ServerResponse): Promise<Admission> {
    const { publicUrl, sessions } = this.#options;
    const [, target = '', query] = /^\/*([^?]*)(?:\?(.*))?$/.exec(request.url ?? '') ?? [];
    const prefix = publicUrl.pathname.slice(1);
    this.#checkHostAndOrigin(request);
    if (`${target}/` === prefix) return { kind: 'redirect', location: publicUrl.pathname };
    // The proxy may or may not have removed the prefix.
    const path = target.startsWith(prefix) ? target.slice(prefix.length) : target;
    if (path === 'api/session') {
      await this.#serveSession(request, response);
      return { kind: 'answered' };
    }
    if (path.startsWith('api/')) this.#requireSession(request, response);
    const needsSignIn = path === '' && sessions.find(request.headers.cookie) === undefined;
    return { kind: 'serve', path: needsSignIn ? 'sign-in.html' : path, query: new URLSearchParams(query) };
  }

  isStillAdmitted(request: IncomingMessage): boolean {
    try {
      return this.#options.sessions.find(request.headers.cookie) !== undefined;
    } catch {
      return false;
    }
  }

  /** Port 0 stands for the port that the browser has opened, as when a container engine has chosen one. */
  #publicUrlOf({ headers: { host = '' } }: IncomingMessage): URL {
    const url = new URL(this.#options.publicUrl);
    if (url.port === '0') url.port = /:(\d+)$/.exec(host)?.[1] ?? '';
    return url;
  }

  #checkHostAndOrigin(request: IncomingMessage): void {
    const { listenHost } = this.#options;
    const publicUrl = this.#publicUrlOf(request);
    const { host = '', origin } = request.headers;
    // A proxy sends the public name, with or without its port, or its own name for this server. That can be an
    // address, or the name of an upstream or a container. DNS rebinding needs a public domain, which has a dot.
    const name = host.replace(/:\d*$/, '').toLowerCase();
    const isOwnName = name === publicUrl.hostname || name === listenHost.toLowerCase();
    if (!isOwnName && isIP(withoutBrackets(name)) === 0 && !/^[\w-]+$/.test(name)) {
      throw new HttpError(
        403,
        `The Host header must be ${publicUrl.host}. Configure the proxy to pass it on.`,
      );
    }
    if (origin !== publicUrl.origin && !(isRead(request) && origin === undefined)) {
      throw new HttpError(403, `The Origin header must be ${publicUrl.origin}. Open ${publicUrl.href}`);
    }
  }

  /** POST signs in, DELETE signs out, and GET only checks the session. */
  async #serveSession(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { sessions } = this.#options;
    requireMethod(request, response, ['GET', 'POST', 'DELETE']);
    if (request.method === 'POST') {
      const session = sessions.signIn((await readForm(request)).get('token') ?? '');
      if (session === undefined) throw new HttpError(401, 'the token is not correct');
      response.setHeader('set-cookie', session.setCookie);
      return sendJson(response, 200, { actionKey: session.actionKey });
    }
    if (request.method === 'DELETE') response.setHeader('set-cookie', sessions.clearCookie);
    else this.#requireSession(request, response);
    sendJson(response, 200, {});
  }

  #requireSession(request: IncomingMessage, response: ServerResponse): void {
    const { allowActions, sessions } = this.#options;
    const publicUrl = this.#publicUrlOf(request);
    const session = sessions.find(request.headers.cookie);
    if (session === undefined)
      throw new HttpError(401, `the session has ended; sign in at ${publicUrl.href}`);
    // Browsers send the cookie to every port of a host, and on loopback any local user can listen on one. The action
    // key is stored for this port only, so a cookie that leaked in that way cannot change anything.
    const needsKey = allowActions && !isRead(request) && isLoopbackUrl(publicUrl);
    if (needsKey && !matches(String(request.headers['slipway-action-key']), session.actionKey)) {
      response.setHeader('set-cookie', sessions.clearCookie);
      throw new HttpError(401, 'the Slipway-Action-Key header does not match the session; sign in again');
    }
  }
}
