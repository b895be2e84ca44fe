// Checks that a subscriber receives every event once and in order, while it and the provisioner are killed
// repeatedly.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { untilCommitted, untilConfigured } from '../support/e2e/confirmed.ts';
import { eventsOf } from '../support/e2e/events-client.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { size } from './sizes.ts';
import { readJournal } from './subscribers/journal.ts';
import { wholeLog } from './subscribers/whole-log.ts';

const nodes = size('FLEET_NODES', 3_000);
const subscriberKills = size('FLEET_KILLS', 50);
const provisionerKills = Math.ceil(subscriberKills / 10);

const timeoutMs = 480_000;

const program = fileURLToPath(new URL('./subscribers/recording-subscriber.ts', import.meta.url));

test('delivers every event once and in order while the subscriber and provisioner are killed repeatedly', {
  timeout: timeoutMs + 60_000,
}, async () => {
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '5s', report_interval: '5s', max_reports_per_second: 2_000 },
    // Few workers, so that events keep arriving until the last kill.
    provisioner: { interval: '5s', workers: 8 },
  });
  const file = join(stack.directory, 'subscriber.jsonl');
  await stack.startAll();
  let configured = false;
  const killing = killSubscribers(stack, file, () => configured);
  for (let kill = 1; kill <= provisionerKills; kill++) {
    await untilCommitted(stack, (nodes * kill) / (provisionerKills + 1));
    await stack.end('provisioner', 'SIGKILL');
    await stack.start('provisioner');
  }
  await untilConfigured(stack, nodes, timeoutMs);
  configured = true;
  const { kills, whileProvisioning } = await killing;
  process.stdout.write(
    `${kills} kills of the subscriber, ${whileProvisioning} of them during provisioning\n`,
  );

  const client = eventsOf(stack);
  const subscriber = startSubscriber(stack, file);
  const { log, received } = await until(
    async () => {
      const log = await wholeLog(client);
      const received = readJournal(file).flatMap((line) => (line.kind === 'EVENTS' ? line.events : []));
      return received.at(-1)?.sequence === Number(log.events.at(-1)?.sequence)
        ? { log, received }
        : undefined;
    },
    { what: 'the subscriber has received every event', timeoutMs: 60_000, everyMs: 1000 },
  );
  await subscriber.kill();
  process.stdout.write(`${received.length} events, of ${log.events.length} in the log\n`);
  const lines = readJournal(file);
  // Each kill of the provisioner takes one sequence number, and the subscriber's own kills take none.
  const gaps = lines.filter((line) => line.kind === 'GAP');
  const numbersOf = ({ first, last }: { first: number | bigint; last: number | bigint }) =>
    Array.from({ length: Number(last) - Number(first) + 1 }, (_, index) => Number(first) + index);
  expect(gaps.flatMap(numbersOf)).toHaveLength(provisionerKills);
  expect(gaps.flatMap(numbersOf)).toEqual(log.gaps.flatMap(numbersOf));
  expect(new Set(lines.flatMap((line) => (line.kind === 'EVENTS' ? [line.logId] : [])))).toEqual(
    new Set([log.logId]),
  );
  expect(received).toEqual(log.events.map(({ sequence, id }) => ({ sequence: Number(sequence), id })));
  const covered = [...received.map(({ sequence }) => sequence), ...gaps.flatMap(numbersOf)];
  expect(covered.toSorted((a, b) => a - b)).toEqual(covered.map((_, index) => index + 1));
  expect(new Set(received.map(({ id }) => id)).size).toBe(received.length);
  expect(kills).toBe(subscriberKills);
});

/** Repeatedly starts a subscriber and kills it once it has received a new event. */
async function killSubscribers(stack: Stack, file: string, isFinished: () => boolean) {
  let kills = 0;
  let whileProvisioning = 0;
  for (; kills < subscriberKills; kills++) {
    const subscriber = startSubscriber(stack, file);
    await until(() => subscriber.hasReceived || isFinished(), {
      what: 'the subscriber receives an event',
      timeoutMs: 120_000,
      everyMs: 20,
    });
    await sleep(Math.random() * 100);
    await subscriber.kill();
    if (!isFinished()) whileProvisioning += 1;
  }
  return { kills, whileProvisioning };
}

function startSubscriber(stack: Stack, file: string) {
  const args = [program, `127.0.0.1:${stack.ports.provisioner}`, file, stack.trust?.certificates ?? ''];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  let hasReceived = false;
  child.stdout.once('data', () => (hasReceived = true));
  return {
    /** True once this process has received a message. */
    get hasReceived() {
      return hasReceived;
    },
    kill: async () => {
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
    },
  };
}
