import { randomUUID } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { FakeRegistry } from '../../../test/support/fakes/fake-registry.ts';
import { RpcError } from '../../grpc/errors.ts';
import { newBootId, parseIdentity } from '../../model/identity.ts';
import { silentLogger } from '../../telemetry/logger.ts';
import { Reporter } from './reporter.ts';

const identity = parseIdentity('web-1') ?? fail();

function fail(): never {
  throw new Error('not an identity');
}

let clock: FakeClock;
let registry: FakeRegistry;
let reporter: Reporter;

beforeEach(() => {
  clock = new FakeClock();
  registry = new FakeRegistry();
  reporter = new Reporter({
    registry,
    facts: { identity, bootId: newBootId(), version: '1.0', host: '', port: 7430 },
    provisioned: undefined,
    upgraded: false,
    newEventId: randomUUID,
    clock,
    random: () => 0,
    log: silentLogger(),
  });
});

describe('a node with a stop pending', () => {
  test('reports SHUTDOWN at once and nothing more', async () => {
    reporter.start();
    await clock.advance(5_000);
    reporter.announceStop();
    await clock.advance(60_000);
    expect(registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
    expect(registry.last.sequence).toBe(2);
  });

  test('sends nothing if no report can have reached discovery', async () => {
    registry.answer = () => {
      throw new RpcError(status.UNAVAILABLE, 'away', { neverConnected: true });
    };
    reporter.start();
    await clock.advance(10);
    reporter.announceStop();
    await clock.advance(60_000);
    expect(registry.types).toEqual(['STARTUP']);
  });

  test('reports SHUTDOWN if an earlier report may have arrived', async () => {
    registry.answer = () => {
      throw new RpcError(status.DEADLINE_EXCEEDED, 'no reply');
    };
    reporter.start();
    await clock.advance(10);
    registry.answer = () => 10_000;
    reporter.announceStop();
    await clock.advance(60_000);
    expect(registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  });

  test('does not wait for a report that hangs', async () => {
    registry.answer = (_report, signal) =>
      new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    reporter.start();
    await clock.advance(1_000);
    registry.answer = () => 10_000;
    reporter.announceStop();
    await clock.advance(0);
    expect(registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  });
});

describe('closing', () => {
  test('waits for an in-flight report', async () => {
    let arrive: (intervalMs: number) => void = () => {};
    registry.answer = () =>
      new Promise((resolve) => {
        arrive = resolve;
      });
    reporter.start();
    await clock.advance(0);
    let closed = false;
    const closing = reporter.close(1_000).then(() => {
      closed = true;
    });
    await clock.advance(500);
    expect(closed).toBe(false);
    arrive(10_000);
    await closing;
    expect(clock.pendingTimers).toBe(0);
  });

  test('waits for a report that replaced an aborted one', async () => {
    registry.answer = (_report, signal) =>
      new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    reporter.start();
    await clock.advance(0);
    let arrive: (intervalMs: number) => void = () => {};
    let aborted = false;
    registry.answer = (_report, signal) =>
      new Promise((resolve) => {
        arrive = resolve;
        signal.addEventListener('abort', () => {
          aborted = true;
        });
      });
    reporter.announceStop();
    await clock.advance(100);
    const closing = reporter.close(1_000);
    await clock.advance(500);
    expect(aborted).toBe(false);
    arrive(10_000);
    await closing;
    expect(registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  });

  test('aborts an in-flight report after the grace period', async () => {
    registry.answer = (_report, signal) =>
      new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    reporter.start();
    await clock.advance(0);
    const closing = reporter.close(1_000);
    await clock.advance(1_000);
    await closing;
  });

  test('does not wait for a retry', async () => {
    registry.answer = () => {
      throw new RpcError(status.UNAVAILABLE, 'away');
    };
    reporter.start();
    await clock.advance(10);
    await reporter.close(1_000);
    expect(clock.pendingTimers).toBe(0);
  });

  test('does not retry an in-flight report that fails', async () => {
    let fail: () => void = () => {};
    registry.answer = () =>
      new Promise((_resolve, reject) => {
        fail = () => reject(new RpcError(status.UNAVAILABLE, 'away'));
      });
    reporter.start();
    await clock.advance(0);
    const closing = reporter.close(1_000);
    fail();
    await closing;
    expect(registry.reports).toHaveLength(1);
  });
});
