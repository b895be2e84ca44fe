import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { node } from '../../../../test/support/node-events.ts';
import { type Host, newHost } from './host.ts';
import { RunQueue } from './run-queue.ts';

function host(name: string, source = '192.0.2.1'): Host {
  return newHost({ ...node(name), address: `${source}:7430` }, 0);
}

function takeAll(queue: RunQueue): string[] {
  const taken: string[] = [];
  for (let next = queue.take(); next !== undefined; next = queue.take()) taken.push(next.identity);
  return taken;
}

/** Fills a queue and dequeues `takes` hosts. */
function queueOf(limit: number, hosts: readonly Host[], takes: number) {
  const queue = new RunQueue(limit);
  for (const each of hosts) queue.pushTail(each);
  return { queue, taken: hosts.slice(0, takes).flatMap(() => queue.take() ?? []) };
}

describe('RunQueue', () => {
  const some = ['a', 'b', 'c', 'd', 'e'];

  it('puts hosts back at the head in their original dequeue order', () => {
    const { queue, taken } = queueOf(
      100,
      some.map((name) => host(name)),
      3,
    );
    for (const index of [1, 2, 0]) queue.pushHead(taken[index] as Host);
    expect([...queue.inOrder()].map(({ identity }) => identity)).toEqual(some);
    expect(queue.oldest?.identity).toBe('a');
    expect(queue.size).toBe(5);
    expect(takeAll(queue)).toEqual(some);
  });

  it('puts a host that is requeued at the tail behind all others', () => {
    const { queue, taken } = queueOf(
      100,
      some.map((name) => host(name)),
      2,
    );
    const [a, b] = taken as [Host, Host];
    queue.pushHead(a);
    queue.take();
    queue.pushTail(a);
    queue.pushHead(b);
    expect(takeAll(queue)).toEqual(['b', 'c', 'd', 'e', 'a']);
  });

  it('returns the hosts at the head first, even above half full', () => {
    const { queue, taken } = queueOf(2, [host('a1'), host('a2'), host('b1', '192.0.2.2')], 2);
    expect(taken.map(({ identity }) => identity)).toEqual(['a1', 'b1']);
    for (const each of [...taken].reverse()) queue.pushHead(each);
    expect(takeAll(queue)).toEqual(['a1', 'b1', 'a2']);
  });

  it('reports the longest-waiting host, which with round-robin may not be next', () => {
    const later = host('b1', '192.0.2.2');
    later.queuedAt = 1_000;
    const { queue, taken } = queueOf(2, [host('a1'), host('a2'), later], 2);
    queue.pushHead(taken[1] as Host);
    expect([...queue.inOrder()].map(({ identity }) => identity)).toEqual(['b1', 'a2']);
    expect(queue.oldest?.identity).toBe('a2');
    queue.pushHead(taken[0] as Host);
    expect(queue.oldest?.identity).toBe('a1');
  });

  it('counts hosts at the head towards its limit, and accepts hosts beyond it', () => {
    const { queue, taken } = queueOf(2, [host('a'), host('b')], 1);
    expect(queue.hasCapacity).toBe(true);
    queue.pushHead(taken[0] as Host);
    expect(queue.hasCapacity).toBe(false);
    queue.pushTail(host('c'));
    expect(queue.size).toBe(3);
  });

  it('removes a host that was put back at the head', () => {
    const { queue, taken } = queueOf(
      100,
      some.map((name) => host(name)),
      2,
    );
    for (const each of taken) queue.pushHead(each);
    queue.remove(taken[0] as Host);
    queue.remove(taken[0] as Host);
    expect(takeAll(queue)).toEqual(['b', 'c', 'd', 'e']);
  });

  it('restores the original order, whatever the order in which hosts are put back', async () => {
    const sources = fc.array(fc.integer({ min: 0, max: 4 }), { maxLength: 30 });
    await fc.assert(
      fc.property(
        sources,
        fc.integer({ min: 1, max: 30 }),
        fc.nat({ max: 10 }),
        fc.iterator(fc.nat()),
        (of, limit, takes, picks) => {
          const hosts = () => of.map((source, index) => host(`n${index}`, `192.0.2.${source}`));
          const untouched = takeAll(queueOf(limit, hosts(), 0).queue);
          const { queue, taken } = queueOf(limit, hosts(), takes);
          while (taken.length > 0) {
            const [back] = taken.splice((picks.next().value as number) % taken.length, 1);
            queue.pushHead(back as Host);
          }
          const predicted = [...queue.inOrder()].map(({ identity }) => identity);
          const now = takeAll(queue);
          expect(predicted).toEqual(now);
          expect(now).toEqual(untouched);
        },
      ),
    );
  });
});
