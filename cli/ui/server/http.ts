// Writes the dashboard's HTTP responses, reads request bodies, and maps errors to statuses.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { CommandError, type ExitCode, exitCodes } from '../../command-error.js';

const maxBodyBytes = 16 << 10;

/** Sent with every response. Trusted Types make the browser reject any assignment of markup to the DOM. */
export const securityHeaders: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'cache-control': 'no-store',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  // With no-referrer, browsers may send "Origin: null" on the page's own POST requests.
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
};

/** A request that the dashboard's server refuses. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const statusByExitCode: Partial<Record<ExitCode, number>> = {
  [exitCodes.usage]: 400,
  [exitCodes.notAllowed]: 403,
  [exitCodes.notFound]: 404,
  [exitCodes.unreachable]: 503,
};

/** Returns the refusal for an expected error, including the provisioner's, or undefined for a bug. */
export function toHttpError(error: unknown): HttpError | undefined {
  if (error instanceof HttpError) return error;
  if (error instanceof CommandError)
    return new HttpError(statusByExitCode[error.exitCode] ?? 409, error.message);
  return undefined;
}

export function send(response: ServerResponse, status: number, type: string, body: string | Buffer): void {
  response.writeHead(status, { 'content-type': `${type}; charset=utf-8` }).end(body);
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  send(response, status, 'application/json', JSON.stringify(body));
}

/** @throws HttpError if the body is not JSON or is too large */
export async function readJson(request: IncomingMessage): Promise<unknown> {
  if (request.headers['content-type']?.split(';')[0] !== 'application/json') {
    throw new HttpError(415, 'the content type must be application/json');
  }
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBodyBytes)
      throw new HttpError(413, `the request body is larger than ${maxBodyBytes} bytes`);
    chunks.push(chunk);
  }
  try {
    return JSON.parse(Buffer.concat(chunks).toString('utf8'));
  } catch {
    throw new HttpError(400, 'the request body is not valid JSON');
  }
}
