// Property test: for any sequence of log changes and subscriber stalls, each event arrives once and in order, or is
// covered by a gap.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { EventReader, sequenceOf, WatchHarness } from '../../../../../test/support/event-reader.ts';
import { settle } from '../../../../../test/support/fakes/fake-clock.ts';
import { FakeEventLog } from '../../../../../test/support/fakes/fake-event-log.ts';
import { everyEvent } from './filter.ts';
import { maxBatchEvents } from './log-slice.ts';
import type { WatchItem } from './watch.ts';

type Move =
  | { readonly kind: 'APPEND'; readonly identities: readonly string[] }
  | { readonly kind: 'LOSE'; readonly count: number }
  | { readonly kind: 'REMOVE'; readonly share: number }
  | { readonly kind: 'STALL' | 'GO_ON' | 'RECONNECT' | 'PASS' };

const maxMoves = 30;
const maxAppended = 700;

const move: fc.Arbitrary<Move> = fc.oneof(
  { weight: 4, arbitrary: appended(20) },
  { weight: 1, arbitrary: appended(maxAppended) },
  fc.record({ kind: fc.constant('LOSE' as const), count: fc.integer({ min: 1, max: 400 }) }),
  fc.record({ kind: fc.constant('REMOVE' as const), share: fc.double({ min: 0, max: 1, noNaN: true }) }),
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('STALL', 'GO_ON', 'RECONNECT', 'PASS') }) },
);

function appended(max: number): fc.Arbitrary<Move> {
  return fc.record({
    kind: fc.constant('APPEND' as const),
    identities: fc.array(fc.constantFrom('a', 'b'), { minLength: 1, maxLength: max }),
  });
}

/** The last append is read in two slices and the filter excludes the second, so only a bookmark covers it. */
const filteredTail: Move[] = [
  { kind: 'APPEND', identities: Array(12).fill('a') },
  { kind: 'LOSE', count: 236 },
  { kind: 'PASS' },
  { kind: 'APPEND', identities: [...Array(8).fill('a'), 'b'] },
];

/** Records and checks the items that a subscriber receives across reconnects. */
class Ledger {
  at = 0;
  readonly received: number[] = [];
  readonly missing: (readonly [first: number, last: number])[] = [];

  take(item: WatchItem): void {
    switch (item.kind) {
      case 'EVENTS':
        expect(item.events.length).toBeLessThanOrEqual(maxBatchEvents);
        for (const sequence of item.events.map(sequenceOf)) {
          expect(sequence).toBeGreaterThan(this.at);
          this.received.push(sequence);
          this.at = sequence;
        }
        expect(item.last).toBe(this.at);
        return;
      case 'BOOKMARK':
        expect(item.position.sequence).toBeGreaterThanOrEqual(this.at);
        this.at = item.position.sequence;
        return;
      case 'GAP':
        expect(item.first).toBeGreaterThan(this.at);
        expect(item.last).toBeGreaterThanOrEqual(item.first);
        this.missing.push([item.first, item.last]);
        this.at = item.last;
    }
  }
}

/** Lets a reader reach the end of the log. It reads one slice per event-loop iteration. */
async function settled(): Promise<void> {
  const maxSlices = maxMoves * Math.ceil(maxAppended / maxBatchEvents);
  for (let turn = 0; turn < maxSlices; turn++) await settle();
}

test.each([
  ['all events', everyEvent],
  ['filtered events', { ...everyEvent, identity: 'a' }],
])('a subscriber to %s receives each once and in order, or a gap that covers it', async (_, filter) => {
  await fc.assert(
    fc.property(fc.array(move, { maxLength: maxMoves }), async (moves) => {
      const log = new FakeEventLog();
      const watching = new WatchHarness(log);
      watching.clock.settled = settled;
      const ledger = new Ledger();
      const wanted: number[] = [];
      let reader = new EventReader(watching, { kind: 'EARLIEST' }, { filter });
      const collect = () => {
        for (const item of reader.items.splice(0)) ledger.take(item);
      };
      const reconnect = () => {
        collect();
        reader.stop();
        const { position } = reader;
        reader = new EventReader(
          watching,
          position === undefined ? { kind: 'EARLIEST' } : { kind: 'AFTER', position },
          { filter },
        );
      };
      await settled();
      for (const one of moves) {
        switch (one.kind) {
          case 'APPEND':
            for (const [index, identity] of one.identities.entries()) {
              if (filter.identity === '' || identity === 'a') wanted.push(log.last + 1 + index);
            }
            log.append(one.identities.map((identity) => ({ identity })));
            break;
          case 'LOSE':
            log.lose(one.count);
            break;
          case 'REMOVE':
            log.removeUpTo(Math.floor(log.last * one.share));
            break;
          case 'STALL':
            reader.stall();
            break;
          case 'GO_ON':
            reader.resume();
            break;
          case 'RECONNECT':
            reconnect();
            break;
          case 'PASS':
            await settled();
        }
      }
      reader.resume();
      await watching.clock.advance(10_000);
      collect();
      reader.stop();
      const missing = (sequence: number) =>
        ledger.missing.some(([first, last]) => first <= sequence && sequence <= last);
      expect(ledger.at).toBe(log.last);
      expect(ledger.received).toEqual(wanted.filter((sequence) => !missing(sequence)));
    }),
    { numRuns: 100, examples: [[filteredTail]] },
  );
});
