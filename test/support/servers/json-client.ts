// Calls a JSON API over HTTPS, with a private CA and a bearer token.

import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';

export interface JsonResponse<Body> {
  readonly status: number;
  /** The parsed JSON, or the text if the response has another content type. */
  readonly body: Body;
  /** The Warning headers, in which Kubernetes reports violations of Pod Security. */
  readonly warnings: readonly string[];
}

export interface JsonClient {
  /** Returns the response, whatever its status. The body of a PATCH is a JSON merge patch. */
  request<Body = unknown>(method: string, path: string, body?: object): Promise<JsonResponse<Body>>;
  /** Returns the response's body. @throws Error unless the status is 2xx */
  call<Body = unknown>(method: string, path: string, body?: object): Promise<Body>;
}

export function jsonClient(url: string, caFile: string, token: string): JsonClient {
  async function send<Body>(method: string, path: string, body?: object): Promise<JsonResponse<Body>> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { authorization: `Bearer ${token}`, 'content-type': type };
    const options = {
      method,
      headers,
      ca: readFileSync(caFile),
      agent: false,
      signal: AbortSignal.timeout(60_000),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`${url}${path}`, options, resolve).on('error', reject).end(JSON.stringify(body));
    });
    const content = await text(response);
    const isJson = content !== '' && response.headers['content-type']?.includes('json');
    return {
      status: response.statusCode ?? 0,
      body: isJson ? JSON.parse(content) : content,
      warnings: response.headersDistinct.warning ?? [],
    };
  }

  async function call<Body>(method: string, path: string, body?: object): Promise<Body> {
    const response = await send<Body>(method, path, body);
    if (response.status < 300) return response.body;
    throw new Error(`${method} ${path} returned ${response.status}: ${JSON.stringify(response.body)}`);
  }

  return { request: send, call };
}
