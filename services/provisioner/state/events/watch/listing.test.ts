import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { TimeSlicer } from '../../../../../shared/async/time-slicer.ts';
import { sequenceOf } from '../../../../../test/support/event-reader.ts';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { FakeEventLog, plain } from '../../../../../test/support/fakes/fake-event-log.ts';
import type { Order } from '../../../model/log-reader.ts';
import { type EventFilter, everyEvent } from './filter.ts';
import { type Cursor, firstCursor, list, maxScanned, type Page } from './listing.ts';

const { signal } = new AbortController();

/** Reads a listing page by page. */
class Lister {
  readonly log: FakeEventLog;
  readonly #timeSlicer = new TimeSlicer(new FakeClock());
  readonly #filter: EventFilter;
  readonly #size: number;
  cursor: Cursor | undefined;

  constructor(log: FakeEventLog, order: Order, options: { size?: number; filter?: EventFilter } = {}) {
    this.log = log;
    this.#size = options.size ?? 100;
    this.#filter = options.filter ?? everyEvent;
    this.cursor = firstCursor(log, order);
  }

  async page(): Promise<Page> {
    if (this.cursor === undefined) throw new Error('there are no more pages');
    const page = await list({
      log: this.log,
      timeSlicer: this.#timeSlicer,
      filter: this.#filter,
      cursor: this.cursor,
      size: this.#size,
      signal,
    });
    this.cursor = page.next;
    return page;
  }

  /** Events and gaps of all pages. */
  async all(): Promise<{ events: number[]; gaps: string[]; pages: number }> {
    const events: number[] = [];
    const gaps: string[] = [];
    let pages = 0;
    while (this.cursor !== undefined) {
      const page = await this.page();
      events.push(...page.events.map(sequenceOf));
      gaps.push(...page.gaps.map(({ reason, first, last }) => `${reason} ${first}-${last}`));
      pages += 1;
    }
    return { events, gaps, pages };
  }
}

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

function logOf(events: number): FakeEventLog {
  const log = new FakeEventLog();
  log.append(plain(events));
  return log;
}

describe('a listing', () => {
  it('returns all events page by page, in either direction', async () => {
    const log = logOf(1000);
    log.removeUpTo(100);
    const oldest = await new Lister(log, 'OLDEST_FIRST', { size: 300 }).all();
    expect(oldest).toEqual({ events: range(101, 1000), gaps: [], pages: 3 });
    const newest = await new Lister(log, 'NEWEST_FIRST', { size: 300 }).all();
    expect(newest).toEqual({ events: range(101, 1000).reverse(), gaps: [], pages: 3 });
  });

  it.each(['OLDEST_FIRST', 'NEWEST_FIRST'] as const)(
    'returns one empty page for an empty log: %s',
    async (order) => {
      expect(await new Lister(logOf(0), order).all()).toEqual({ events: [], gaps: [], pages: 1 });
      const log = logOf(5);
      log.removeUpTo(5);
      expect(await new Lister(log, order).all()).toEqual({ events: [], gaps: [], pages: 1 });
    },
  );

  it('reports each range of unwritten events as one gap, in order', async () => {
    const log = logOf(3);
    log.lose(2000);
    log.append(plain(300));
    log.lose(1);
    expect(await new Lister(log, 'OLDEST_FIRST', { size: 1000 }).all()).toEqual({
      events: [1, 2, 3, ...range(2004, 2303)],
      gaps: ['WRITE_FAILED 4-2003', 'WRITE_FAILED 2304-2304'],
      pages: 1,
    });
    expect(await new Lister(log, 'NEWEST_FIRST', { size: 1000 }).all()).toEqual({
      events: [...range(2004, 2303).reverse(), 3, 2, 1],
      gaps: ['WRITE_FAILED 2304-2304', 'WRITE_FAILED 4-2003'],
      pages: 1,
    });
  });

  it.each([
    ['OLDEST_FIRST', range(1, 10), ['RETENTION 11-40'], range(41, 100)],
    ['NEWEST_FIRST', range(91, 100).reverse(), ['RETENTION 1-40'], range(41, 90).reverse()],
  ] as const)('reports events that were removed between pages: %s', async (order, before, gaps, after) => {
    const log = logOf(100);
    const lister = new Lister(log, order, { size: 10 });
    expect((await lister.page()).events.map(sequenceOf)).toEqual(before);
    log.removeUpTo(40);
    expect(await lister.all()).toMatchObject({ events: after, gaps });
  });

  it('scans a bounded number of events per page', async () => {
    const log = new FakeEventLog();
    log.append([{ type: 'PAUSED' }]);
    log.append(plain(4 * maxScanned));
    const filter = { ...everyEvent, types: new Set(['PAUSED']) };
    for (const order of ['OLDEST_FIRST', 'NEWEST_FIRST'] as const) {
      expect(await new Lister(log, order, { filter }).all()).toEqual({ events: [1], gaps: [], pages: 4 });
    }
  });

  it('scans only the events of one node and the gaps if filtered by identity', async () => {
    const log = new FakeEventLog();
    log.append([{ identity: 'a' }]);
    log.append(plain(4 * maxScanned));
    log.lose(3);
    log.append([{ identity: 'a' }]);
    const filter = { ...everyEvent, identity: 'a' };
    const newest = 4 * maxScanned + 5;
    const gaps = [`WRITE_FAILED ${newest - 3}-${newest - 1}`];
    const forward = { events: [1, newest], gaps, pages: 1 };
    expect(await new Lister(log, 'OLDEST_FIRST', { filter }).all()).toEqual(forward);
    const backward = { ...forward, events: [newest, 1] };
    expect(await new Lister(log, 'NEWEST_FIRST', { filter }).all()).toEqual(backward);
  });

  it('limits the size of a page in bytes', async () => {
    const log = new FakeEventLog();
    log.append(plain(10), 300_000);
    const { events, pages } = await new Lister(log, 'OLDEST_FIRST').all();
    expect(events).toEqual(range(1, 10));
    expect(pages).toBe(4);
  });

  it('includes new events only when listing oldest first', async () => {
    const log = logOf(10);
    const [forward, backward] = [
      new Lister(log, 'OLDEST_FIRST', { size: 5 }),
      new Lister(log, 'NEWEST_FIRST', { size: 5 }),
    ];
    await forward.page();
    await backward.page();
    log.append(plain(2));
    expect((await forward.all()).events).toEqual(range(6, 12));
    expect((await backward.all()).events).toEqual(range(1, 5).reverse());
  });
});

it('returns each event exactly once in both directions, for any log', async () => {
  const part = fc.oneof(
    fc.record({ append: fc.array(fc.constantFrom('a', 'b'), { maxLength: 600 }) }),
    fc.record({ lose: fc.integer({ min: 1, max: 600 }) }),
  );
  const log = fc.record({
    parts: fc.array(part, { maxLength: 8 }),
    removed: fc.integer({ min: 0, max: 500 }),
  });
  await fc.assert(
    fc.property(log, fc.integer({ min: 1, max: 700 }), fc.boolean(), async (made, size, filtered) => {
      const filled = new FakeEventLog();
      for (const one of made.parts) {
        if ('lose' in one) filled.lose(one.lose);
        else filled.append(one.append.map((identity) => ({ identity })));
      }
      filled.removeUpTo(made.removed);
      const options = { size, filter: filtered ? { ...everyEvent, identity: 'a' } : everyEvent };
      const forward = await new Lister(filled, 'OLDEST_FIRST', options).all();
      const backward = await new Lister(filled, 'NEWEST_FIRST', options).all();
      expect(backward.events).toEqual(forward.events.toReversed());
      const expected = (await filled.read(filled.first - 1, Number.POSITIVE_INFINITY))
        .flatMap((item) => (item.kind === 'EVENT' ? [item] : []))
        .filter(({ header }) => !filtered || header.identity === 'a');
      expect(forward.events).toEqual(expected.map(({ sequence }) => sequence));
    }),
    { numRuns: 60 },
  );
});
