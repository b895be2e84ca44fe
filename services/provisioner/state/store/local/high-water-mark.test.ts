import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import {
  dataFolder,
  numbers,
  untilCommitted,
} from '../../../../../test/support/harnesses/event-log-harness.ts';
import { event } from '../../../../../test/support/provisioning-events.ts';
import { EventLog } from '../../events/log/event-log.ts';
import { resolveStart } from '../../events/watch/start.ts';
import { HighWaterMarkWriter } from './high-water-mark.ts';
import { checkLog } from './inspection/check-log.ts';
import { openStore } from './open.ts';

const retention = { maxCount: 1_000_000, maxAgeMs: 86_400_000 };

/** Opens a log with its high-water mark. `crash` closes the log without writing the final mark. */
async function start(dataDir: string) {
  const clock = new FakeClock();
  const warnings: object[] = [];
  const log = {
    warn: (fields: object) => void warnings.push(fields),
    info: () => {},
    error: () => {},
  } as never;
  const store = await openStore({ dataDir, site: 'lab', clock, log, inspect: checkLog });
  const encode = () => Buffer.from('event');
  const events = new EventLog({ store, clock, log, encode, retention });
  const markWriter = new HighWaterMarkWriter(dataDir, events, clock);
  onTestFinished(() => events.close());
  const append = async (count: number) => {
    const last = events.last + count;
    for (let n = 0; n < count; n += 1) events.publish(event('HOST_QUEUED'));
    await untilCommitted(events, () => events.last >= last);
  };
  const stop = async () => {
    await events.close();
    await markWriter.close();
  };
  return { events, clock, warnings, append, stop, crash: () => events.close() };
}

/** Creates a log with 10 events and backs it up while it is closed. */
async function backedUp() {
  const dataDir = dataFolder();
  const copy = join(dataFolder(), 'copy');
  const one = await start(dataDir);
  await one.append(10);
  await one.stop();
  cpSync(join(dataDir, 'events'), copy, { recursive: true });
  const restore = () => {
    rmSync(join(dataDir, 'events'), { recursive: true });
    cpSync(copy, join(dataDir, 'events'), { recursive: true });
  };
  return { dataDir, restore, logId: one.events.logId };
}

function readMark(dataDir: string): { readonly log_id: string; readonly last: number } {
  return JSON.parse(readFileSync(join(dataDir, 'events.head'), 'utf8'));
}

async function untilMarked(dataDir: string, last: number): Promise<void> {
  await vi.waitFor(() => expect(readMark(dataDir).last).toBe(last), { timeout: 60_000 });
}

test('a restored backup gets a new log ID, so subscribers that were ahead start over', async () => {
  const { dataDir, restore, logId } = await backedUp();
  const two = await start(dataDir);
  await two.append(5);
  const position = { logId, sequence: two.events.last };
  await two.stop();
  restore();

  const three = await start(dataDir);
  // The log passes the position before the subscriber comes back.
  await three.append(20);
  expect(three.events.logId).not.toBe(logId);
  expect(three.warnings).toMatchObject([{ last: 10, was_at: 15, log_id: three.events.logId }]);
  expect(resolveStart(three.events, { kind: 'AFTER', position })).toMatchObject({
    replaced: { reason: 'LOG_REPLACED', logId, first: 16 },
    after: 0,
  });
  expect(numbers(await three.events.read(0, 100))).toHaveLength(30);
  await three.stop();

  const four = await start(dataDir);
  expect(four.events.logId).toBe(three.events.logId);
  expect(four.warnings).toEqual([]);
});

test('a restored backup gets a new log ID after a crash too', async () => {
  const { dataDir, restore, logId } = await backedUp();
  const two = await start(dataDir);
  await two.append(5);
  await two.clock.advance(2_000);
  await untilMarked(dataDir, 15);
  await two.crash();
  restore();
  expect((await start(dataDir)).events.logId).not.toBe(logId);
});

test('a log that is ahead of its mark keeps its ID', async () => {
  const { dataDir, logId } = await backedUp();
  const two = await start(dataDir);
  await two.append(5);
  await two.crash();
  expect(readMark(dataDir)).toEqual({ log_id: logId, last: 10 });
  const three = await start(dataDir);
  expect(three.events).toMatchObject({ logId, last: 15 });
  expect(three.warnings).toEqual([]);
});

test.each([
  ['missing', undefined],
  ['from another log', '{"log_id":"0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e01","last":99}'],
  ['truncated', '{"log_id":"'],
  ['of the wrong shape', '[1]'],
])('a log keeps its ID if the mark is %s', async (_, text) => {
  const { dataDir, logId } = await backedUp();
  if (text === undefined) rmSync(join(dataDir, 'events.head'));
  else writeFileSync(join(dataDir, 'events.head'), text);
  expect((await start(dataDir)).events).toMatchObject({ logId, last: 10 });
});

test('the mark is written 2 s after a commit, with the latest sequence number', async () => {
  const dataDir = dataFolder();
  const { events, clock, append } = await start(dataDir);
  await append(1);
  await clock.advance(1_999);
  await append(4);
  expect(readdirSync(dataDir)).toEqual(['events']);
  await clock.advance(1);
  await untilMarked(dataDir, 5);
  expect(readMark(dataDir)).toEqual({ log_id: events.logId, last: 5 });
});

test('the log keeps working if the mark cannot be written', async () => {
  const dataDir = dataFolder();
  mkdirSync(join(dataDir, 'events.head.new'));
  const { events, clock, append, stop } = await start(dataDir);
  await append(3);
  await clock.advance(2_000);
  await append(3);
  await stop();
  expect(events.last).toBe(6);
});
