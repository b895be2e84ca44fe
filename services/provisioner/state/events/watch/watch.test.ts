import { afterEach, describe, expect, it } from 'vitest';
import { EventReader, WatchHarness } from '../../../../../test/support/event-reader.ts';
import { settle } from '../../../../../test/support/fakes/fake-clock.ts';
import { FakeEventLog, plain } from '../../../../../test/support/fakes/fake-event-log.ts';
import { lingerMs } from './commit-notifier.ts';
import { everyEvent } from './filter.ts';
import { maxBatchBytes } from './log-slice.ts';
import { NotReachedError, resolveStart, type Start } from './start.ts';

const earliest: Start = { kind: 'EARLIEST' };
const now: Start = { kind: 'NOW' };
const readers: EventReader[] = [];

afterEach(() => {
  for (const reader of readers.splice(0)) reader.stop();
});

/** Creates a log with the given number of events, and the state that its watches share. */
function setUp(events = 0) {
  const log = new FakeEventLog();
  log.append(plain(events));
  const watching = new WatchHarness(log);
  const read = (...args: [Start, ConstructorParameters<typeof EventReader>[2]?]) => {
    const reader = new EventReader(watching, ...args);
    readers.push(reader);
    return reader;
  };
  const since = (sequence: number, logId = log.logId): Start => ({
    kind: 'AFTER',
    position: { logId, sequence },
  });
  return { log, watching, read, since, clock: watching.clock };
}

/** Time slicing and commit notifications each take an event-loop iteration. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await settle();
}

it('reports a log that is replaced during the watch, even if the new log has grown past the position', async () => {
  const { read, log, clock } = setUp(2);
  const reader = read(earliest);
  await settled();
  reader.takeReceived();
  log.replace('another');
  log.append(plain(3));
  await clock.advance(lingerMs);
  await settled();
  expect(reader.takeReceived()).toEqual(['LOG_REPLACED 3-0', '=0', '1 2 3']);
});

describe('the start of a watch', () => {
  it('can be the oldest retained event', async () => {
    const { read, log } = setUp(5);
    log.removeUpTo(2);
    const reader = read(earliest);
    await settled();
    expect(reader.takeReceived()).toEqual(['=2', '3 4 5']);
  });

  it('can be the next new event', async () => {
    const { read, log } = setUp(5);
    const reader = read(now);
    await settled();
    expect(reader.takeReceived()).toEqual(['=5']);
    log.append(plain(2));
    await settled();
    expect(reader.takeReceived()).toEqual(['6 7']);
  });

  it('can be in an empty log', async () => {
    const { read, log } = setUp();
    const [one, other] = [read(earliest), read(now)];
    await settled();
    log.append(plain(1));
    await settled();
    for (const reader of [one, other]) expect(reader.takeReceived()).toEqual(['=0', '1']);
  });

  it('can be after a given event', async () => {
    const { read, since } = setUp(5);
    const reader = read(since(3));
    await settled();
    expect(reader.takeReceived()).toEqual(['=3', '4 5']);
  });

  it('is a gap if the following events were removed', async () => {
    const { read, since, log } = setUp(9);
    log.removeUpTo(6);
    const reader = read(since(3));
    await settled();
    expect(reader.takeReceived()).toEqual(['=3', 'RETENTION 4-6', '7 8 9']);
    expect(reader.position).toEqual({ logId: log.logId, sequence: 9 });
  });

  it('is a LOG_REPLACED gap for a position in another log, until the subscriber has read it', async () => {
    const { read, since, log } = setUp(9);
    log.removeUpTo(6);
    const reader = read(since(30, 'another'), { stalled: true });
    await settled();
    expect(reader.position).toEqual({ logId: 'another', sequence: 30 });
    reader.resume();
    await settled();
    expect(reader.takeReceived()).toEqual(['=30', 'LOG_REPLACED 31-0', '=0', 'RETENTION 1-6', '7 8 9']);
  });

  it('is rejected if it is beyond the end of the log', () => {
    const { log, since } = setUp(3);
    expect(() => resolveStart(log, since(4))).toThrow(NotReachedError);
    expect(resolveStart(log, since(3)).after).toBe(3);
  });
});

describe('a watch', () => {
  it('receives gaps for unwritten events in sequence order', async () => {
    const { read, log } = setUp(2);
    log.lose(10);
    log.append(plain(2));
    const reader = read(earliest);
    await settled();
    expect(reader.takeReceived()).toEqual(['=0', '1 2', 'WRITE_FAILED 3-12', '13 14']);
  });

  it('receives the rest of a gap if it resumes inside it', async () => {
    const { read, log, since } = setUp(2);
    log.lose(10);
    const reader = read(since(7));
    await settled();
    expect(reader.takeReceived()).toEqual(['=7', 'WRITE_FAILED 8-12']);
  });

  it('receives batches of at most 256 events, limited in bytes', async () => {
    const { read, log } = setUp(600);
    log.append(plain(5), maxBatchBytes / 2 - 100);
    log.append(plain(2), 2 * maxBatchBytes);
    const reader = read(earliest);
    await settled();
    const sizes = reader.items.map((item) => (item.kind === 'EVENTS' ? item.events.length : item.kind));
    expect(sizes).toEqual(['BOOKMARK', 256, 256, 89, 2, 2, 1, 1]);
  });

  it('aligns with other lagging watches and shares their reads', async () => {
    const { read, log, since } = setUp(1000);
    const group = [read(earliest), read(since(7)), read(since(300))];
    await settled();
    const ends = group.map(({ items }) =>
      items.flatMap((item) => (item.kind === 'EVENTS' ? [item.last] : [])),
    );
    expect(ends).toEqual([
      [256, 512, 768, 1000],
      [256, 512, 768, 1000],
      [512, 768, 1000],
    ]);
    expect(log.reads).toBe(6);
  });

  it('receives only full batches if the backlog is a multiple of the batch size', async () => {
    const { read, log } = setUp(257);
    const reader = read(now);
    log.append(plain(512));
    await settled();
    expect(reader.items.slice(1).map((item) => (item.kind === 'EVENTS' ? item.events.length : 0))).toEqual([
      256, 256,
    ]);
  });

  it('receives the events that match its filter, and every gap', async () => {
    const { read, log } = setUp();
    log.append([{ identity: 'a' }, { identity: 'b' }, { identity: 'a' }]);
    log.lose(1);
    log.append([{ identity: 'b' }, { identity: 'a' }]);
    const reader = read(earliest, { filter: { ...everyEvent, identity: 'a' } });
    await settled();
    expect(reader.takeReceived()).toEqual(['=0', '1 3', 'WRITE_FAILED 4-4', '6']);
  });

  it('receives a gap and continues if retention overtakes it', async () => {
    const { read, log } = setUp(10);
    const reader = read(earliest, { stalled: true });
    await settled();
    log.append(plain(1000));
    log.removeUpTo(900);
    await settled();
    expect(reader.takeReceived()).toEqual(['=0']);
    reader.resume();
    await settled();
    expect(reader.takeReceived().slice(0, 2)).toEqual([
      'RETENTION 1-900',
      expect.stringMatching(/^901 .* 1010$/),
    ]);
  });

  it('does not read the log while its subscriber is stalled', async () => {
    const { read, log } = setUp(10);
    read(earliest, { stalled: true });
    await settled();
    log.append(plain(1000));
    await settled();
    expect(log.reads).toBe(0);
  });

  it('rejects with the abort reason and releases its timer and listener', async () => {
    const { read, watching, log } = setUp(1);
    const reader = read(now);
    await settled();
    reader.stop();
    expect(await reader.ended).toMatchObject({ message: 'stopped' });
    expect(watching.clock.pendingTimers).toBe(0);
    watching.notifier.close();
    expect(log.listeners).toBe(0);
  });

  it('rejects if the log cannot be read', async () => {
    const { read, log } = setUp(1);
    log.read = () => {
      throw new Error('disk');
    };
    const reader = read(earliest);
    expect(await reader.ended).toMatchObject({ message: 'disk' });
  });
});

describe('a bookmark', () => {
  it('is sent at least every 10 s with the current position', async () => {
    const { read, log, clock } = setUp(3);
    const reader = read(now);
    await settled();
    reader.takeReceived();
    for (let times = 0; times < 3; times++) {
      await clock.advance(10_000);
      await settled();
      expect(reader.takeReceived()).toEqual(['=3']);
    }
    log.append(plain(2));
    await clock.advance(10_000);
    await settled();
    expect(reader.takeReceived()).toEqual(['4 5', '=5']);
  });

  it('is sent on time after the subscriber stalled on the previous one', async () => {
    const { read, clock } = setUp(3);
    const reader = read(now);
    await settled();
    reader.stall();
    await clock.advance(9_000);
    await clock.advance(10_000);
    reader.resume();
    await settled();
    reader.takeReceived();
    await clock.advance(10_000);
    await settled();
    expect(reader.takeReceived()).toEqual(['=3']);
  });

  it('advances past events that the filter excluded', async () => {
    const { read, log, clock } = setUp();
    const reader = read(now, { filter: { ...everyEvent, identity: 'a' } });
    log.append([{ identity: 'a' }, { identity: 'b' }, { identity: 'b' }]);
    await settled();
    expect(reader.takeReceived()).toEqual(['=0', '1']);
    await clock.advance(10_000);
    await settled();
    expect(reader.takeReceived()).toEqual(['=3']);
  });

  it('is sent on time while no event matches', async () => {
    const { read, log, clock } = setUp();
    const reader = read(now, { filter: { ...everyEvent, identity: 'a' } });
    for (let second = 0; second < 20; second++) {
      log.append(plain(10));
      await clock.advance(1000);
    }
    const received = reader.takeReceived();
    expect(received.length).toBe(3);
    expect(received.every((word) => word.startsWith('='))).toBe(true);
  });
});

describe('watches that keep up', () => {
  it('share reads and batches', async () => {
    const { read, log } = setUp(3);
    const group = Array.from({ length: 50 }, () => read(now));
    const filtered = read(now, { filter: { ...everyEvent, identity: 'a' } });
    await settled();
    log.append([{ identity: 'a' }, {}]);
    await settled();
    const batches = new Set(group.map(({ items }) => items.at(-1)));
    expect(batches.size).toBe(1);
    expect(filtered.takeReceived()).toEqual(['=3', '4']);
    // One read found nothing yet, before the commit.
    expect(log.reads).toBeLessThan(60);
  });
});
