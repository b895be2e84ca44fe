// A webhook receiver that verifies each request with the `standardwebhooks` and `cloudevents` libraries.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { Webhook } from 'standardwebhooks';
import { expect, onTestFinished } from 'vitest';
import * as z from 'zod';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

/** The JSON format of CloudEvents 1.0. test/package/cloudevents.test.ts also uses the official SDK. */
const cloudEvent = z
  .object({
    specversion: z.literal('1.0'),
    id: z.string().min(1),
    source: z.string().regex(/^(?:[\w.~:/?#@!$&'()*+,;=-]|%[\dA-F]{2})+$/i),
    type: z.string().min(1),
    subject: z.string().min(1).optional(),
    time: z.iso.datetime({ offset: true }).optional(),
    datacontenttype: z.string().min(1).optional(),
    dataschema: z.url().optional(),
    data: z.unknown(),
  })
  .catchall(z.union([z.string(), z.int32(), z.boolean()]))
  .refine((event) => Object.keys(event).every((name) => /^[a-z0-9]{1,20}$/.test(name)));

export interface ReceivedEvent {
  readonly id: string;
  readonly type: string;
  readonly subject?: string;
  readonly data: { readonly sequence?: string; readonly gap?: Readonly<Record<string, string>> };
}

export interface Received {
  /** The `webhook-id` header. */
  readonly id: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  readonly events: readonly ReceivedEvent[];
}

export class Receiver {
  secret = newSecret();
  readonly secretFile = join(temporaryDirectory(), 'webhook.secret');
  /** Every valid request, whatever its answer. */
  readonly requests: Received[] = [];
  /** The events that were stored, without duplicates. */
  readonly stored = new Map<string, ReceivedEvent>();
  /** Returns the status, after storing the events if it is 204, or undefined to leave the response alone. */
  answer: (request: Received, response: ServerResponse) => number | undefined = () => 204;
  readonly #invalid: unknown[] = [];
  readonly #port: number;
  readonly #server = createServer((request, response) => void this.#handle(request, response));

  private constructor(port: number) {
    this.#port = port;
    writeFileSync(this.secretFile, `${this.secret}\n`, { mode: 0o600 });
  }

  /** Listens until the test ends, and fails the test if a request was invalid. */
  static async start(): Promise<Receiver> {
    const receiver = new Receiver((await freePorts(['http'])).http);
    await receiver.listen();
    onTestFinished(async () => {
      await receiver.stop();
      expect(receiver.#invalid).toEqual([]);
    });
    return receiver;
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Each stored event's sequence number, or a description of the gap. */
  get sequences(): string[] {
    return [...this.stored.values()].map(
      ({ type, data: { sequence, gap } }) =>
        sequence ?? (gap ? `${gap.reason} ${gap.first}-${gap.last}` : type),
    );
  }

  /** Returns an entry for the `webhooks` setting. */
  settings(name: string, others: object = {}): Record<string, unknown> {
    return { name, url: `http://${this.address}/`, secret_file: this.secretFile, ...others };
  }

  store({ events }: Received): void {
    for (const event of events) if (!this.stored.has(event.id)) this.stored.set(event.id, event);
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(this.#port, '127.0.0.1'), 'listening');
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request).then(String, () => undefined);
    if (body === undefined) return;
    const { headers, url = '' } = request;
    try {
      const parsed = new Webhook(this.secret).verify(body, headers as Record<string, string>);
      const events = [parsed].flat() as ReceivedEvent[];
      expect(headers['content-type']?.split(';')[0]).toBe(
        Array.isArray(parsed) ? 'application/cloudevents-batch+json' : 'application/cloudevents+json',
      );
      for (const event of events) cloudEvent.parse(event);
      const received = { id: String(headers['webhook-id']), url, headers, body, events };
      this.requests.push(received);
      const status = this.answer(received, response);
      if (status === 204) this.store(received);
      if (status !== undefined) response.writeHead(status).end();
    } catch (error) {
      this.#invalid.push(error);
      response.writeHead(401).end();
    }
  }
}

export function newSecret(): string {
  return `whsec_${randomBytes(32).toString('base64')}`;
}
