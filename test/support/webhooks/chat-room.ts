// An incoming webhook that accepts the messages that both Slack and Mattermost post whole.

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export class ChatRoom {
  /** Every valid request, whatever its answer. */
  readonly requests: { readonly text: string; readonly headers: IncomingHttpHeaders }[] = [];
  /** The texts that were posted. */
  readonly messages: string[] = [];
  status = 200;
  readonly #server = createServer(async (request, response) => {
    const { headers } = request;
    const { text } = (await json(request).catch(() => ({}))) as { readonly text?: unknown };
    const isJson = headers['content-type']?.startsWith('application/json');
    if (!isJson || typeof text !== 'string' || text === '' || text.length > 4_000)
      return void response.writeHead(400).end('invalid_payload');
    this.requests.push({ text, headers });
    if (this.status === 200) this.messages.push(text);
    response.writeHead(this.status).end();
  });

  /** Listens until the test ends. */
  static async start(): Promise<ChatRoom> {
    const room = new ChatRoom();
    await once(room.#server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => room.#server.close().closeAllConnections());
    return room;
  }

  /** The number of events in each message. */
  get counts(): number[] {
    return this.messages.map((text) => Number(/: ([\d,]+) event/.exec(text)?.[1]?.replaceAll(',', '')));
  }

  /** Returns an entry for the `webhooks` setting. */
  settings(name: string, others: object = {}): Record<string, unknown> {
    const { port } = this.#server.address() as AddressInfo;
    return { name, url: `http://127.0.0.1:${port}/hooks/T0KEN123`, format: 'slack', ...others };
  }
}
