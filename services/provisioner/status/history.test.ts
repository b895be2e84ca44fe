import { describe, expect, it } from 'vitest';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import { newRunId } from '../../../shared/model/identity.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import { heapBytesOf } from '../../../test/support/heap.js';
import { boot, identity } from '../../../test/support/node-events.js';
import { event } from '../../../test/support/provisioning-events.js';
import { History, type HistoryLimits } from './history.js';
import type { ReleasedHost } from './host-history.js';

const hour = 3_600_000;
const name = identity('a.example.net');

function harness(limits?: HistoryLimits) {
  const clock = new FakeClock();
  const known = new Set<Identity>();
  const history = new History({
    clock,
    isKnown: (host) => known.has(host),
    ...(limits && { limits }),
  });
  const start = (host = name, runId: RunId = newRunId()) => {
    history.publish(event('RUN_STARTED', { identity: host, runId }));
    return runId;
  };
  const run = (host = name, message = '') => {
    const runId = start(host);
    history.publish(event('RUN_FINISHED', { identity: host, runId, message }));
    return runId;
  };
  return { clock, known, history, start, run };
}

function released(clock: FakeClock): ReleasedHost {
  return {
    cause: 'GONE',
    at: clock.now(),
    address: '192.0.2.1:7430',
    bootId: boot(1),
    version: '1.0.0',
    certificateSha256: '',
    discovery: 'd:1',
    admittedAt: clock.now(),
    lastSightedAt: clock.now(),
  };
}

describe('the history of a node', () => {
  it('lists runs newest first', async () => {
    const { clock, history, start, run } = harness();
    const startedAt = clock.now();
    const first = run(name, 'some detail');
    await clock.advance(1_000);
    const second = start();
    expect(history.of(name)?.runs).toMatchObject([
      { runId: second, outcome: undefined, durationMs: undefined, startedAt: startedAt + 1_000 },
      {
        runId: first,
        outcome: 'PROVISIONED',
        durationMs: 13,
        startedAt,
        message: 'some detail',
        lastStep: 'RESTART',
      },
    ]);
    expect(history.lastEnded(name)?.runId).toBe(first);
  });

  it('keeps the last eight runs', () => {
    const { history, run } = harness();
    const ids = Array.from({ length: 11 }, () => run());
    expect(history.of(name)?.runs.map(({ runId }) => runId)).toEqual(ids.slice(3).reverse());
  });

  it('records a confirmation result on its run, even after a newer run', async () => {
    const { clock, history, run } = harness();
    const [missed, confirmed] = [run(), run()];
    await clock.advance(5_000);
    history.publish(event('CONFIRMATION_MISSED', { runId: missed }));
    history.publish(event('NODE_CONFIRMED', { runId: confirmed }));
    history.publish(event('NODE_CONFIRMED', { runId: newRunId(), onItsOwnWord: true }));
    const at = clock.now();
    expect(history.of(name)?.runs).toMatchObject([
      { confirmation: 'CONFIRMED', confirmationAt: at },
      { confirmation: 'MISSED', confirmationAt: at },
    ]);
  });

  it('keeps the released host record until the host is queued again', () => {
    const { clock, history, run } = harness();
    run();
    history.recordRelease(name, released(clock));
    expect(history.of(name)).toMatchObject({ released: { cause: 'GONE', version: '1.0.0' }, runs: [{}] });
    history.publish(event('HOST_QUEUED'));
    expect(history.of(name)).toMatchObject({ released: undefined, runs: [{}] });
  });

  it('reports a provisioning loop until the next run starts', () => {
    const { history, run, start } = harness();
    run();
    history.publish(event('PROVISION_LOOP'));
    expect(history.of(name)?.loop).toEqual({ times: 3, withinMs: hour });
    start();
    expect(history.of(name)?.loop).toBeUndefined();
  });

  it('reports an identity conflict', () => {
    const { history } = harness();
    history.publish(event('NODE_CONFLICT'));
    expect(history.of(name)?.conflict).toMatchObject({
      address: '192.0.2.1:7430',
      newcomerAddress: '192.0.2.7:1',
    });
  });

  it('is not created by queueing or by a confirmation of an unknown run', () => {
    const { history } = harness();
    history.publish(event('HOST_QUEUED'));
    history.publish(event('NODE_CONFIRMED', { onItsOwnWord: true }));
    expect(history.of(name)).toBeUndefined();
    expect(history.size).toBe(0);
  });

  it('truncates the messages of older runs more than that of the last run', () => {
    const { history, run } = harness();
    for (let times = 0; times < 2; times++) run(name, 'x'.repeat(5_000));
    expect(history.of(name)?.runs.map(({ message }) => message.length)).toEqual([1_000, 200]);
  });
});

describe('the history cache', () => {
  it('expires entries after two hours unless the host is still in the fleet', async () => {
    const { clock, known, history, run } = harness();
    const other = identity('b.example.net');
    known.add(other);
    run();
    run(other);
    await clock.advance(2 * hour - 1);
    expect(history.of(name)).toBeDefined();
    await clock.advance(1);
    expect(history.of(name)).toBeUndefined();
    expect(history.of(other)).toBeDefined();
    known.clear();
    await clock.advance(2 * hour);
    expect(history.of(other)).toBeUndefined();
    expect(history.size).toBe(0);
  });

  it('evicts the least recently updated entry when full, even for a host in the fleet', () => {
    const { known, history, run } = harness({ runs: 8, identities: 2, ttlMs: hour });
    const [a, b, c] = ['a', 'b', 'c'].map((short) => identity(short));
    if (a === undefined || b === undefined || c === undefined) throw new Error('no names');
    known.add(b);
    for (const host of [a, b, a, c]) run(host);
    expect([a, b, c].map((host) => history.of(host)?.runs.length)).toEqual([2, undefined, 1]);
    expect(history.size).toBe(2);
  });
});

describe('the memory use of the history', () => {
  it('is below 700 bytes per node that was provisioned once and released', () => {
    const count = 3_000;
    const nodes = Array.from({ length: count }, (_, index) => identity(`node-${index}`));
    const host = { ...released(new FakeClock()), certificateSha256: 'ab'.repeat(32) };
    const bytes = heapBytesOf(() => {
      const { clock, history, run } = harness();
      for (const node of nodes) {
        const runId = run(node);
        history.publish(event('NODE_CONFIRMED', { identity: node, runId }));
        history.recordRelease(node, { ...host, admittedAt: clock.now(), lastSightedAt: clock.now() });
      }
      return history;
    });
    expect(bytes / count).toBeLessThan(700);
  });

  it('does not include the truncated part of a message', () => {
    const count = 600;
    const nodes = Array.from({ length: count }, (_, index) => identity(`node-${index}`));
    const bytes = heapBytesOf(() => {
      const { history, run } = harness();
      for (const node of nodes) {
        for (const part of ['a', 'b', 'c']) run(node, part.repeat(5_000));
      }
      return history;
    });
    // A message of 1,000 characters, and two of 200.
    expect(bytes / count).toBeLessThan(2_500);
  });
});

it('keeps the full message of the newest activation failure and shortens older ones', () => {
  const { history, start, run } = harness();
  const message = 'x'.repeat(2_048);
  for (const _round of [1, 2]) history.publish(event('ACTIVATION_FAILED', { runId: run(), message }));
  start();
  expect(history.of(name)?.runs.map((each) => [each.confirmation, each.activationMessage?.length])).toEqual([
    [undefined, undefined],
    ['ACTIVATION_FAILED', 2_048],
    ['ACTIVATION_FAILED', 200],
  ]);
});
