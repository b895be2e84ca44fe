// Writes the dashboard's HTTP responses, reads request bodies, and maps errors to statuses.

import type { IncomingMessage, ServerResponse } from 'node:http';
import * as z from 'zod';
import { CommandError, type ExitCode, exitCodes } from '../../command-error.ts';

// Fits the names and fingerprints of 1,000 machines.
/** The JSON body of a dashboard request. @limit commands HTTP 413. */
const maxJsonBytes = 512 << 10;
/** The form body of a dashboard request. @limit commands HTTP 413. */
const maxFormBytes = 16 << 10;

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

/** @throws HttpError 405 for any other method */
export function requireMethod(request: IncomingMessage, response: ServerResponse, methods: string[]): void {
  if (methods.includes(request.method ?? '')) return;
  response.setHeader('allow', methods);
  throw new HttpError(405, `the method must be ${methods.join(' or ')}`);
}

export function send(response: ServerResponse, status: number, type: string, body: string | Buffer): void {
  response.writeHead(status, { 'content-type': `${type}; charset=utf-8` }).end(body);
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  send(response, status, 'application/json', JSON.stringify(body));
}

/** @throws HttpError if the body is not JSON or is too large */
export async function readJson(request: IncomingMessage): Promise<unknown> {
  const body = await readBody(request, 'application/json', maxJsonBytes);
  try {
    return JSON.parse(body);
  } catch {
    throw new HttpError(400, 'the request body is not valid JSON');
  }
}

/** @throws HttpError if the body is not a form or is too large */
export async function readForm(request: IncomingMessage): Promise<URLSearchParams> {
  return new URLSearchParams(await readBody(request, 'application/x-www-form-urlencoded', maxFormBytes));
}

async function readBody(request: IncomingMessage, type: string, maxBodyBytes: number): Promise<string> {
  if (request.headers['content-type']?.split(';')[0] !== type)
    throw new HttpError(415, `the content type must be ${type}`);
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBodyBytes)
      throw new HttpError(413, `the request body is larger than ${maxBodyBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString('utf8');
}

/** @throws HttpError 400 if the body does not match the schema */
export function parseBody<T>(schema: z.ZodType<T>, body: unknown, what: string): T {
  const { data, error } = schema.safeParse(body);
  if (error !== undefined) throw new HttpError(400, `invalid ${what}: ${z.prettifyError(error)}`);
  return data;
}
