// Sends one HTTP request to a webhook's receiver, within limits on time and response size.

import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import type { LookupFunction } from 'node:net';
import type { Clock } from '../../../../shared/async/clock.ts';
import { formatDuration } from '../../../../shared/config/durations.ts';
import { errorCode } from '../../../../shared/errors.ts';
import { sendRequest } from '../../../../shared/http/request.ts';
import type { WebhookSettings } from '../../model/webhook.ts';
import { type CloudEvent, type Payload, toPayload } from './cloud-events.ts';
import { excerptOf } from './excerpt.ts';
import { readHeaders } from './headers.ts';
import { readKeys, SecretFileError, signatureHeaders } from './signing.ts';
import { literal } from './slack-literal.ts';

export interface SendFailure {
  readonly delivered: false;
  /** 0 if there was no response. */
  readonly status: number;
  /** Safe to print: it has no control characters, no part of the URL and no header value. */
  readonly error: string;
  readonly retryAfterMs?: number;
  /** True if the webhook's `timeout` ended the request. */
  readonly isTimeout?: boolean;
}

export type SendResult = { readonly delivered: true; readonly status: number } | SendFailure;

export interface Sender {
  /** Rejects only with the signal's reason. */
  send(events: readonly [CloudEvent, ...CloudEvent[]], signal: AbortSignal): Promise<SendResult>;
  close(): void;
}

/**
 * The body of a webhook's response.
 * @limit webhooks The connection is closed. The HTTP status still decides the result.
 */
const maxResponseBytes = 64 << 10;
/** The `Retry-After` of a webhook's response. @limit webhooks The request is retried after this time. */
const maxRetryAfterMs = 3_600_000;

/** Shorter than the keep-alive time of common servers, so that a request rarely meets a closing connection. */
const idleMs = 1_500;

const explanations: readonly (readonly [RegExp, string])[] = [
  [/^(?:ENOTFOUND|EAI_)/, 'cannot resolve the host name'],
  [/^ECONNREFUSED$/, 'the receiver refused the connection'],
  [/^(?:ECONNRESET|EPIPE)$/, 'the receiver closed the connection'],
  [/SELF_SIGNED|^UNABLE_TO_/, "the receiver's certificate is not trusted; set NODE_EXTRA_CA_CERTS to its CA"],
  [/CERT/, "the receiver's certificate is invalid"],
  [/^(?:EPROTO$|ERR_SSL_)/, 'the TLS handshake failed'],
  [/^HPE_/, 'the response is not valid HTTP'],
];

export class HttpSender implements Sender {
  readonly #settings: WebhookSettings;
  readonly #clock: Clock;
  readonly #url: URL;
  readonly #agent: http.Agent;

  constructor(settings: WebhookSettings, clock: Clock, lookup: LookupFunction) {
    this.#settings = settings;
    this.#clock = clock;
    this.#url = new URL(settings.url.reveal());
    const { Agent } = this.#url.protocol === 'https:' ? https : http;
    this.#agent = new Agent({ keepAlive: true, timeout: idleMs, lookup });
  }

  async send(events: readonly [CloudEvent, ...CloudEvent[]], signal: AbortSignal): Promise<SendResult> {
    const { secret_file: secretFile, format, batch, timeout } = this.#settings;
    signal.throwIfAborted();
    const limit = new AbortController();
    const abort = () => limit.abort();
    const timer = this.#clock.setTimer(timeout, abort);
    signal.addEventListener('abort', abort);
    try {
      const keys = await readKeys(secretFile);
      const headers = await readHeaders(this.#settings.headers);
      const payload = format === 'slack' ? toSlackPayload(events[0]) : toPayload(events, batch > 1);
      const response = await this.#post(payload, keys, headers, limit.signal);
      const text = await readStart(response);
      return this.#resultOf(response, () => excerptOf(text, this.#url, keys, Object.values(headers)));
    } catch (error) {
      signal.throwIfAborted();
      if (!limit.signal.aborted) return { delivered: false, status: 0, error: explain(error) };
      return {
        delivered: false,
        status: 0,
        error: `no response within ${formatDuration(timeout)}`,
        isTimeout: true,
      };
    } finally {
      timer.cancel();
      signal.removeEventListener('abort', abort);
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  #post(
    { id, contentType, body }: Payload,
    keys: readonly Buffer[],
    configured: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ) {
    const headers = {
      'content-type': contentType,
      'content-length': body.length,
      ...configured,
      ...(keys.length > 0 && signatureHeaders(keys, id, body, this.#clock.now())),
    };
    return sendRequest(this.#url, { headers, body, agent: this.#agent, signal });
  }

  #resultOf({ statusCode: status = 0, headers }: IncomingMessage, excerpt: () => string): SendResult {
    if (status >= 200 && status < 300) return { delivered: true, status };
    // A redirect's text names its target, which may be as secret as the URL.
    const detail = status >= 300 && status < 400 ? 'redirects are not followed; change the url' : excerpt();
    const error = detail === '' ? `HTTP ${status}` : `HTTP ${status}: ${detail}`;
    const retryAfterMs = parseRetryAfter(headers['retry-after'] ?? '', this.#clock.now());
    return { delivered: false, status, error, retryAfterMs };
  }
}

/** The status decides the result, so a body that is too long, too slow or cut off is not an error. */
async function readStart(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      length += chunk.length;
      if (length >= maxResponseBytes) break;
    }
  } catch {
    // The text may end in the middle of a secret, where redaction would miss it.
    return '';
  }
  return Buffer.concat(chunks, Math.min(length, maxResponseBytes)).toString();
}

/** Parses seconds or an HTTP date. Returns 0 for anything else. */
function parseRetryAfter(value: string, now: number): number {
  const date = value.endsWith(' GMT') ? value : `${value} GMT`;
  const ms = /^\d+(?:\.\d+)?$/.test(value) ? Number(value) * 1000 : Date.parse(date) - now;
  return ms > 0 ? Math.min(ms, maxRetryAfterMs) : 0;
}

/** Uses only the code of a network error, because its message may quote the URL. */
function explain(error: unknown): string {
  if (error instanceof SecretFileError) return `${error.setting}: ${error.message}`;
  const code = errorCode(error) ?? 'UNKNOWN';
  return `${explanations.find(([pattern]) => pattern.test(code))?.[1] ?? 'the request failed'} (${code})`;
}

/** @param event a summary or a sample */
function toSlackPayload({ id, data }: CloudEvent): Payload {
  const fields = data as { readonly text: string } | { readonly site: string; readonly webhook: string };
  const text =
    'text' in fields
      ? fields.text
      : `Slipway site ${literal(fields.site, 64)}: this is a test of the webhook ${literal(fields.webhook, 64)}`;
  // Mattermost ignores `blocks`, so the whole message is in `text`.
  const body = { text, parse: 'none', unfurl_links: false, unfurl_media: false };
  return { id, contentType: 'application/json; charset=utf-8', body: Buffer.from(JSON.stringify(body)) };
}
