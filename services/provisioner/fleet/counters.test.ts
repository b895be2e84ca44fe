import { describe, expect, it } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import { heapBytesOf } from '../../../test/support/heap.js';
import { boot, identity } from '../../../test/support/node-events.js';
import { Counters } from './counters.js';

const a = identity('a');

describe('consecutive failures', () => {
  it('are counted until a success', () => {
    const counters = new Counters(new FakeClock());
    expect([counters.failed(a), counters.failed(a)]).toEqual([1, 2]);
    counters.succeeded(a);
    expect(counters.failuresInRow(a)).toBe(0);
    expect(counters.failed(a)).toBe(1);
  });

  it('expire two hours after the last failure', async () => {
    const clock = new FakeClock();
    const counters = new Counters(clock);
    counters.failed(a);
    await clock.advance(2 * 3_600_000 - 1);
    expect(counters.failuresInRow(a)).toBe(1);
    await clock.advance(1);
    expect(counters.failuresInRow(a)).toBe(0);
    expect(counters.size).toBe(0);
  });

  it('are evicted for the least recently updated node when the cache is full', () => {
    const counters = new Counters(new FakeClock(), { maxEntries: 2, ttlMs: 1000 });
    counters.failed(a);
    counters.failed(identity('b'));
    counters.failed(a);
    counters.failed(identity('c'));
    expect(counters.size).toBe(2);
    expect(counters.failuresInRow(a)).toBe(2);
    expect(counters.failuresInRow(identity('b'))).toBe(0);
  });
});

describe('counting returns to provisioning mode', () => {
  it('exclude one return that an operator caused', () => {
    const counters = new Counters(new FakeClock());
    counters.provisioned(a, boot(1));
    counters.expectReturn(a);
    expect(counters.sighted(a, boot(2))).toBe(0);
    counters.provisioned(a, boot(2));
    expect(counters.sighted(a, boot(3))).toBe(1);
  });

  it('count the first sighting of a new boot after a provisioned one', () => {
    const counters = new Counters(new FakeClock());
    expect(counters.sighted(a, boot(1))).toBe(0);
    counters.provisioned(a, boot(1));
    expect(counters.sighted(a, boot(1))).toBe(0);
    expect(counters.sighted(a, boot(2))).toBe(1);
    expect(counters.sighted(a, boot(2))).toBe(0);
    counters.provisioned(a, boot(2));
    expect(counters.sighted(a, boot(3))).toBe(2);
  });

  it('are counted within a one-hour window', async () => {
    const clock = new FakeClock();
    const counters = new Counters(clock);
    expect(counters.countReturn(a)).toBe(1);
    await clock.advance(1_800_000);
    expect(counters.countReturn(a)).toBe(2);
    await clock.advance(1_800_000);
    expect(counters.countReturn(a)).toBe(2);
  });
});

describe('consecutive upgrades', () => {
  it('keep their starting versions until the node is provisioned', () => {
    const counters = new Counters(new FakeClock());
    expect(counters.upgradedFrom(a)).toEqual([]);
    counters.upgraded(a, '1.0');
    counters.failed(a);
    counters.succeeded(a);
    counters.upgraded(a, '1.1');
    expect(counters.upgradedFrom(a)).toEqual(['1.0', '1.1']);
    counters.provisioned(a, boot(1));
    expect(counters.upgradedFrom(a)).toEqual([]);
  });

  it('are cleared when the node starts with a configuration from elsewhere', () => {
    const counters = new Counters(new FakeClock());
    counters.upgraded(a, '1.0');
    counters.reportedConfigured(a, boot(1));
    expect(counters.upgradedFrom(a)).toEqual([]);
  });

  it('are not cleared by a replayed report from an earlier boot', () => {
    const counters = new Counters(new FakeClock());
    counters.provisioned(a, boot(1));
    counters.reportedConfigured(a, boot(2));
    counters.upgraded(a, '1.0');
    counters.reportedConfigured(a, boot(2));
    expect(counters.upgradedFrom(a)).toEqual(['1.0']);
    counters.reportedConfigured(a, boot(4));
    expect(counters.upgradedFrom(a)).toEqual([]);
  });

  it('are limited to the last 16', () => {
    const counters = new Counters(new FakeClock());
    const versions = Array.from({ length: 40 }, (_, number) => `1.${number}`);
    for (const version of versions) counters.upgraded(a, version);
    expect(counters.upgradedFrom(a)).toEqual(versions.slice(-16));
  });

  it('expire individually after two hours, even if the node keeps failing', async () => {
    const clock = new FakeClock();
    const counters = new Counters(clock);
    counters.upgraded(a, '1.0');
    await clock.advance(3_600_000);
    counters.upgraded(a, '1.1');
    await clock.advance(3_600_000);
    counters.failed(a);
    expect(counters.upgradedFrom(a)).toEqual(['1.1']);
    await clock.advance(3_600_000);
    expect(counters.upgradedFrom(a)).toEqual([]);
    expect(counters.failuresInRow(a)).toBe(1);
  });
});

describe('Counters memory use', () => {
  it('is under 400 bytes per provisioned node', () => {
    const count = 10_000;
    const nodes = Array.from({ length: count }, (_, index) => identity(`node-${index}`));
    const bytes = heapBytesOf(() => {
      const counters = new Counters(new FakeClock());
      for (const node of nodes) {
        counters.provisioned(node, boot(1));
        counters.reportedConfigured(node, boot(2));
        counters.succeeded(node);
      }
      return counters;
    });
    // Typically 290 bytes, or 310 if V8 boxes a number. A hidden class per entry would double that.
    expect(bytes / count).toBeLessThan(400);
  });
});
