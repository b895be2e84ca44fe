import { describe, expect, it } from 'vitest';
import { FakeClock, settle } from '../../../../test/support/fakes/fake-clock.ts';
import { node } from '../../../../test/support/node-events.ts';
import type { SightedNode } from '../../model/node-event.ts';
import { Incumbents } from './incumbents.ts';

/** A liveness check that the test resolves by hand. */
class FakeCheck {
  readonly names: string[] = [];
  readonly answers: ((alive: boolean) => void)[] = [];

  readonly isAlive = (sighted: SightedNode): Promise<boolean> => {
    this.names.push(sighted.identity);
    return new Promise((resolve) => this.answers.push(resolve));
  };
}

describe('Incumbents', () => {
  it('runs one check per node at a time', async () => {
    const fake = new FakeCheck();
    const incumbents = new Incumbents(fake.isAlive, new FakeClock());
    const results: boolean[] = [];
    incumbents.check(node('a'), (alive) => results.push(alive));
    incumbents.check(node('a'), (alive) => results.push(alive));
    expect(fake.names).toEqual(['a']);
    fake.answers[0]?.(true);
    await settle();
    expect(results).toEqual([true]);
    incumbents.check(node('a'), (alive) => results.push(alive));
    expect(fake.names).toEqual(['a', 'a']);
  });

  it('queues checks beyond the concurrency limit', async () => {
    const fake = new FakeCheck();
    const incumbents = new Incumbents(fake.isAlive, new FakeClock(), 2);
    for (const name of ['a', 'b', 'c']) incumbents.check(node(name), () => {});
    expect(fake.names).toEqual(['a', 'b']);
    fake.answers[0]?.(false);
    await settle();
    expect(fake.names).toEqual(['a', 'b', 'c']);
  });

  it.each([true, false])('lets a second check decide if one is required: alive %s', async (alive) => {
    const fake = new FakeCheck();
    const clock = new FakeClock();
    const results: boolean[] = [];
    new Incumbents(fake.isAlive, clock).check(node('a'), (result) => results.push(result), true);
    fake.answers[0]?.(false);
    await settle();
    expect(results).toEqual([]);
    await clock.advance(10_000);
    fake.answers[1]?.(alive);
    await settle();
    expect(results).toEqual([alive]);
  });

  it('treats a node as dead if its check throws', async () => {
    const results: boolean[] = [];
    const incumbents = new Incumbents(() => Promise.reject(new Error('no route')), new FakeClock());
    incumbents.check(node('a'), (alive) => results.push(alive));
    await settle();
    expect(results).toEqual([false]);
  });
});
