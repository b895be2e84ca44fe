// Webhooks whose secret, URL and headers are canaries: one that works, one that echoes each request, one that is down,
// and a chat room.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { operate } from '../../support/e2e/fleet-command.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { ChatRoom } from '../../support/webhooks/chat-room.ts';
import { Receiver } from '../../support/webhooks/receiver.ts';
import { texts } from './canary-secrets.ts';
import type { Source } from './leak-detection.ts';

export class CanaryWebhooks {
  /** The provisioner's `webhooks` setting. */
  readonly settings: readonly object[];
  readonly #working: Receiver;
  readonly #room: ChatRoom;
  readonly #headerFile = join(temporaryDirectory(), 'token');

  private constructor(receivers: Readonly<Record<'working' | 'echoing' | 'down', Receiver>>, room: ChatRoom) {
    const { webhookKey, webhookPassword, webhookToken, webhookHeader, webhookHeaderFile } = texts;
    writeFileSync(this.#headerFile, webhookHeaderFile.text);
    const headers = { key: webhookHeader.text, token: { file: this.#headerFile, prefix: 'Bearer' } };
    this.#room = room;
    this.#working = receivers.working;
    const signed = Object.entries(receivers).map(([name, receiver]) => {
      receiver.secret = `whsec_${webhookKey.bytes.toString('base64')}`;
      writeFileSync(receiver.secretFile, receiver.secret);
      const url = `http://robot:${webhookPassword.text}@${receiver.address}/${webhookToken.text}?key=${webhookToken.text}`;
      return receiver.settings(name, { url, headers, batch: 50 });
    });
    const chat = room.settings('chat', { headers, interval: '1s' });
    this.settings = [...signed, { ...chat, url: `${chat.url}/${webhookToken.text}` }];
  }

  static async start(): Promise<CanaryWebhooks> {
    const [working, echoing, down] = [await Receiver.start(), await Receiver.start(), await Receiver.start()];
    echoing.answer = ({ url, headers }, response) =>
      void response
        .writeHead(403)
        .end(`echo ${headers.key} ${headers.token} ${url} ${headers.authorization} ${echoing.secret}`);
    await down.stop();
    return new CanaryWebhooks({ working, echoing, down }, await ChatRoom.start());
  }

  /** Waits for the deliveries, breaks the files, and returns the requests and the output of the commands. */
  async collect(stack: Stack): Promise<Source[]> {
    const run = async (...args: string[]) => {
      const { out, err } = await operate(stack, ['webhooks', ...args]);
      return { name: `slipway webhooks ${args.join(' ')}`, content: out + err };
    };
    await expect.poll(async () => (await run()).content).toMatch(/^working +ok +0 /m);
    await expect.poll(() => this.#room.messages.join()).toContain('HELPER_INVALID');
    writeFileSync(this.#working.secretFile, `"${this.#working.secret}"`);
    const outputs = [
      ...(await Promise.all(['working', 'echoing', 'down'].map((name) => run('test', name)))),
      await run('skip', 'echoing'),
      await run('--json'),
    ];
    writeFileSync(this.#headerFile, `${texts.webhookHeaderFile.text}\n`.repeat(2));
    outputs.push(await run('test', 'chat'));
    expect(outputs.map(({ content }) => content).join()).toMatch(
      /not base64.*403: echo.*ECONNREFUSED.*line break/s,
    );
    const requests = this.#working.requests.map(({ id, body, headers }) => ({
      name: `webhook request ${id}`,
      content:
        body + JSON.stringify({ ...headers, authorization: undefined, key: undefined, token: undefined }),
    }));
    expect(requests.map(({ content }) => content).join()).toContain('HELPER_INVALID');
    const chat = { name: 'chat messages', content: this.#room.messages.join().replaceAll('\u200b', '') };
    return [...outputs, ...requests, chat];
  }
}
