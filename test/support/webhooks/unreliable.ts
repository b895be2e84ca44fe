// Makes a webhook receiver fail, hang and restart at random, and checks what it has received.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { slipway } from '../fakes/fake-terminal.ts';
import { seededRandom } from '../seeded-random.ts';
import type { Receiver } from './receiver.ts';

const faults = ['ERROR', 'HANG', 'RESTART', 'LOST_REPLY', 'THROTTLE'] as const;

/**
 * Lets about `share` of the requests meet a fault, of each kind in turn.
 *
 * @returns a function that reports whether every kind has occurred
 */
export function makeUnreliable(receiver: Receiver, share: number, seed: number): () => boolean {
  const random = seededRandom(seed);
  let count = 0;
  let restarting = Promise.resolve();
  receiver.answer = (request, response) => {
    if (random() >= share) return 204;
    switch (faults[count++ % faults.length]) {
      case 'ERROR':
        return 500;
      case 'THROTTLE':
        response.setHeader('retry-after', '1');
        return 429;
      case 'LOST_REPLY':
        receiver.store(request);
        response.destroy();
        return undefined;
      case 'RESTART':
        restarting = receiver.stop().then(async () => {
          await sleep(random() * 1_000);
          await receiver.listen();
        });
        return undefined;
      default:
        return undefined;
    }
  };
  onTestFinished(() => restarting);
  return () => count >= faults.length;
}

/**
 * Waits until the receiver has exactly the log's events in order, as `slipway events --json` prints them.
 *
 * @param env connects the CLI to a provisioner
 * @param gapCount the number of gaps that the log must have
 * @returns the number of events and gaps
 */
export async function expectWholeLog(
  receiver: Receiver,
  env: Record<string, string>,
  gapCount = 0,
): Promise<number> {
  const readLog = async () => {
    const { out } = await slipway(['events', '--earliest', '--json', '--timeout', '1m'], { env });
    const { logId, events, gaps } = JSON.parse(out) as {
      logId: string;
      events: { sequence: string }[];
      gaps: { first: string }[];
    };
    expect(gaps).toHaveLength(gapCount);
    return [
      ...events.map((event) => ({ at: Number(event.sequence), data: { logId, ...event } })),
      ...gaps.map((gap) => ({ at: Number(gap.first), data: { gap } })),
    ]
      .sort((a, b) => a.at - b.at)
      .map(({ data }) => data);
  };
  let logged: object[] = [];
  const missing = async () => {
    if (receiver.stored.size >= logged.length) logged = await readLog();
    return logged.length - receiver.stored.size;
  };
  await expect.poll(missing, { timeout: 240_000, interval: 200 }).toBe(0);
  expect([...receiver.stored.values()].slice(0, logged.length).map(({ data }) => data)).toEqual(logged);

  // A repeated request must be identical. Deduplication by the header must lose nothing, although a halved batch repeats events.
  const bodies = new Map(receiver.requests.map(({ id, body }) => [id, body]));
  expect(receiver.requests.filter(({ id, body }) => bodies.get(id) !== body)).toEqual([]);
  const distinct = new Map(receiver.requests.map(({ id, events }) => [id, events]));
  const byId = new Map([...distinct.values()].flat().map(({ id, data }) => [id, data]));
  const byHeader = [...byId.values()];
  expect(byHeader.slice(0, logged.length)).toEqual(logged);
  return logged.length;
}

/** Resolves when the receiver has stored a request without answering it, so that a kill then interrupts a delivery. */
export function untilUnanswered(receiver: Receiver): Promise<void> {
  const { answer } = receiver;
  return new Promise((resolve) => {
    receiver.answer = (request) => {
      receiver.answer = answer;
      receiver.store(request);
      resolve();
      return undefined;
    };
  });
}
