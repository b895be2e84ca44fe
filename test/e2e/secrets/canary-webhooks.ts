// Webhooks whose secret and URL are canaries: one that works, one that echoes each request, and one that is down.

import { writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Stack } from '../../../cli/launch/stack.js';
import { operate } from '../../support/e2e/fleet-command.js';
import { Receiver } from '../../support/webhooks/receiver.js';
import { texts } from './canary-secrets.js';
import type { Source } from './leak-detection.js';

export class CanaryWebhooks {
  /** The provisioner's `webhooks` setting. */
  readonly settings: readonly object[];
  readonly #working: Receiver;

  private constructor(receivers: Readonly<Record<'working' | 'echoing' | 'down', Receiver>>) {
    const { webhookKey, webhookPassword, webhookToken } = texts;
    this.#working = receivers.working;
    this.settings = Object.entries(receivers).map(([name, receiver]) => {
      receiver.secret = `whsec_${webhookKey.bytes.toString('base64')}`;
      writeFileSync(receiver.secretFile, receiver.secret);
      const url = `http://robot:${webhookPassword.text}@${receiver.address}/${webhookToken.text}?key=${webhookToken.text}`;
      return receiver.settings(name, { url, batch: 50 });
    });
  }

  static async start(): Promise<CanaryWebhooks> {
    const [working, echoing, down] = [await Receiver.start(), await Receiver.start(), await Receiver.start()];
    echoing.answer = ({ url, headers }, response) =>
      void response.writeHead(403).end(`echo ${url} ${headers.authorization} ${echoing.secret}`);
    await down.stop();
    return new CanaryWebhooks({ working, echoing, down });
  }

  /** Waits for the deliveries, breaks the secret file, and returns the requests and the output of the commands. */
  async collect(stack: Stack): Promise<Source[]> {
    const run = async (...args: string[]) => {
      const { out, err } = await operate(stack, ['webhooks', ...args]);
      return { name: `slipway webhooks ${args.join(' ')}`, content: out + err };
    };
    await expect.poll(async () => (await run()).content).toMatch(/^working +ok +0 /m);
    writeFileSync(this.#working.secretFile, `"${this.#working.secret}"`);
    const outputs = [
      ...(await Promise.all(['working', 'echoing', 'down'].map((name) => run('test', name)))),
      await run('skip', 'echoing'),
      await run('--json'),
    ];
    expect(outputs.map(({ content }) => content).join()).toMatch(/not base64.*403: echo.*ECONNREFUSED/s);
    const requests = this.#working.requests.map(({ id, body, headers }) => ({
      name: `webhook request ${id}`,
      content: body + JSON.stringify({ ...headers, authorization: undefined }),
    }));
    expect(requests.map(({ content }) => content).join()).toContain('HELPER_INVALID');
    return [...outputs, ...requests];
  }
}
