import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { FakeRegistry } from '../../../test/support/fakes/fake-registry.ts';
import { RpcError } from '../../grpc/errors.ts';
import { newBootId, newRunId, parseIdentity } from '../../model/identity.ts';
import { silentLogger } from '../../telemetry/logger.ts';
import type { Provisioned } from './report.ts';
import { Reporter, type ReporterOptions } from './reporter.ts';

const identity = parseIdentity('web-1') ?? fail();

function fail(): never {
  throw new Error('not an identity');
}

let clock: FakeClock;
let registry: FakeRegistry;
let random: number;

beforeEach(() => {
  clock = new FakeClock();
  registry = new FakeRegistry();
  random = 0;
});

function newReporter(
  provisioned?: Provisioned,
  upgraded = false,
  draw = () => random,
  checkIn: ReporterOptions['checkIn'] = () => undefined,
): Reporter {
  let events = 0;
  return new Reporter({
    registry,
    facts: { identity, bootId: newBootId(), version: '1.0', host: '', port: 7430 },
    provisioned,
    upgraded,
    checkIn,
    newEventId: () => `event-${++events}`,
    clock,
    random: draw,
    log: silentLogger(),
  });
}

describe('a node in provisioning mode', () => {
  test('reports STARTUP and then ALIVE at the requested interval', async () => {
    newReporter().start();
    await clock.advance(9_999);
    expect(registry.types).toEqual(['STARTUP']);
    await clock.advance(1);
    registry.answer = () => 3_000;
    await clock.advance(13_000);
    expect(registry.types).toEqual(['STARTUP', 'ALIVE', 'ALIVE', 'ALIVE']);
    expect(registry.reports.map(({ sequence }) => sequence)).toEqual([1, 2, 3, 4]);
    expect(new Set(registry.reports.map(({ eventId }) => eventId)).size).toBe(4);
  });

  test('reports UPGRADED instead of STARTUP after an upgrade', async () => {
    newReporter(undefined, true).start();
    await clock.advance(20_000);
    expect(registry.types).toEqual(['UPGRADED', 'ALIVE', 'ALIVE']);
  });

  test('resumes reporting if an announced stop is cancelled', async () => {
    const reporter = newReporter();
    reporter.start();
    await clock.advance(0);
    reporter.announceStop();
    await clock.advance(30_000);
    reporter.resume();
    await clock.advance(10_000);
    expect(registry.types).toEqual(['STARTUP', 'SHUTDOWN', 'ALIVE', 'ALIVE']);
    expect(registry.reports.map(({ sequence }) => sequence)).toEqual([1, 2, 3, 4]);
  });

  test('adds jitter to the interval but never shortens it', async () => {
    random = 0.999;
    newReporter().start();
    await clock.advance(10_900);
    expect(registry.types).toEqual(['STARTUP']);
    await clock.advance(100);
    expect(registry.types).toEqual(['STARTUP', 'ALIVE']);
  });

  test('enforces a minimum interval', async () => {
    registry.answer = () => 0;
    newReporter().start();
    await clock.advance(1_000);
    expect(registry.reports.length).toBeLessThanOrEqual(11);
  });
});

describe('a configured node', () => {
  const provisioned: Provisioned = { runId: newRunId(), configurationDigest: 'ab'.repeat(32) };

  test('repeats PROVISIONED as the same event for ten minutes', async () => {
    newReporter(provisioned).start();
    await clock.advance(3_600_000);
    expect(new Set(registry.types)).toEqual(new Set(['PROVISIONED']));
    expect(registry.reports).toHaveLength(61);
    expect(new Set(registry.reports.map(({ eventId }) => eventId))).toEqual(new Set(['event-1']));
    expect(registry.reports.map(({ sequence }) => sequence)).toEqual(
      registry.reports.map((_, index) => index + 1),
    );
    expect(registry.last.provisioned).toEqual(provisioned);
  });

  test('does not stop while a service has a problem', async () => {
    const serviceProblems = [{ name: 'shop', runId: newRunId(), message: 'failed' }];
    newReporter({ ...provisioned, serviceProblems }).start();
    await clock.advance(3_600_000);
    expect(registry.reports).toHaveLength(361);
  });

  test('counts the ten minutes from the first accepted report', async () => {
    registry.answer = () => {
      throw new RpcError(status.UNAVAILABLE, 'away');
    };
    newReporter(provisioned).start();
    await clock.advance(3_600_000);
    registry.answer = () => 10_000;
    registry.reports.length = 0;
    await clock.advance(3_600_000);
    expect(registry.reports).toHaveLength(61);
  });
});

describe('while discovery is unavailable', () => {
  beforeEach(() => {
    registry.answer = () => {
      throw new RpcError(status.UNAVAILABLE, 'away');
    };
  });

  test('the same report is retried indefinitely, with backoff of up to a minute', async () => {
    random = 0.5;
    newReporter().start();
    await clock.advance(550 + 1_100 + 2_200 + 4_400);
    expect(registry.types).toEqual(Array(5).fill('STARTUP'));
    expect(new Set(registry.reports.map(({ sequence }) => sequence))).toEqual(new Set([1]));
    await clock.advance(24 * 3_600_000);
    const before = registry.reports.length;
    expect(before).toBeGreaterThan((24 * 60) / 0.6);
    expect(before).toBeLessThan((24 * 60) / 0.5);
    registry.answer = () => 10_000;
    await clock.advance(33_000 + 11_000);
    expect(registry.types.slice(before, before + 2)).toEqual(['STARTUP', 'ALIVE']);
  });
});

test('a node that starts just before discovery reports soon after discovery is up', async () => {
  random = 0.999;
  registry.answer = () => {
    throw new RpcError(status.UNAVAILABLE, 'away');
  };
  newReporter().start();
  await clock.advance(1_500);
  registry.answer = () => 10_000;
  const before = registry.reports.length;
  await clock.advance(1_500);
  expect(registry.types.slice(before)).toEqual(['STARTUP']);
});

test('the backoff is capped at the report interval', async () => {
  random = 0.999;
  newReporter().start();
  await clock.advance(0);
  registry.answer = () => {
    throw new RpcError(status.UNAVAILABLE, 'away');
  };
  await clock.advance(600_000);
  const before = registry.reports.length;
  await clock.advance(100_000);
  expect(registry.reports.length - before).toBe(10);
});

test('the retries of a fleet are spread out after an outage', async () => {
  const fleet = 1_000;
  const registries = Array.from({ length: fleet }, (_, index) => {
    const failing = new FakeRegistry();
    failing.answer = () => {
      throw new RpcError(status.UNAVAILABLE, 'away');
    };
    registry = failing;
    let seed = index + 1;
    newReporter(undefined, false, () => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed / 2_147_483_647;
    }).start();
    return failing;
  });
  await clock.advance(600_000);
  for (const each of registries) each.reports.length = 0;
  const retriesPerSecond: number[] = [];
  for (let second = 0; second < 60; second++) {
    const before = registries.filter(({ reports }) => reports.length > 0).length;
    await clock.advance(1_000);
    retriesPerSecond.push(registries.filter(({ reports }) => reports.length > 0).length - before);
  }
  expect(retriesPerSecond.reduce((sum, count) => sum + count, 0)).toBe(fleet);
  expect(Math.max(...retriesPerSecond)).toBeLessThan(fleet / 10);
});

test('a rate-limited report is retried after the requested delay, with full jitter', async () => {
  registry.answer = () => {
    throw new RpcError(status.RESOURCE_EXHAUSTED, 'over the rate', { retryAfterMs: 2_000 });
  };
  random = 0.75;
  newReporter().start();
  await clock.advance(3_499);
  expect(registry.reports).toHaveLength(1);
  await clock.advance(1);
  expect(registry.reports).toHaveLength(2);
  expect(registry.last.sequence).toBe(1);
});

test('a requested retry delay is capped at an hour', async () => {
  registry.answer = () => {
    throw new RpcError(status.RESOURCE_EXHAUSTED, 'over the rate', { retryAfterMs: 10 ** 12 });
  };
  newReporter().start();
  await clock.advance(3_600_000);
  expect(registry.reports).toHaveLength(2);
});

test('a refused report is retried with a new sequence number and the same event ID', async () => {
  registry.answer = ({ sequence }) => {
    if (sequence < 3) throw new RpcError(status.FAILED_PRECONDITION, 'sequence too low');
    return 10_000;
  };
  newReporter().start();
  await clock.advance(2_000);
  expect(registry.reports.map(({ type, sequence, eventId }) => [type, sequence, eventId])).toEqual([
    ['STARTUP', 1, 'event-1'],
    ['STARTUP', 2, 'event-1'],
    ['STARTUP', 3, 'event-1'],
  ]);
});

describe('an enrolled, configured node', () => {
  const state = { updateRunId: undefined, renewalDue: false, trustedCas: [], caStatement: 0 };
  const provisioned = { runId: newRunId(), configurationDigest: '' };

  test('checks in for ever, and is routine after ten minutes of the same content', async () => {
    let renewalDue = false;
    const reporter = newReporter(provisioned, false, undefined, () => ({ ...state, renewalDue }));
    registry.answer = ({ checkIn }) => (checkIn?.routine ? 300_000 : 10_000);
    reporter.start();
    await clock.advance(3_700_000);
    const routine = () => registry.reports.map(({ checkIn }) => checkIn?.routine);
    expect(routine()).toEqual([...Array(60).fill(false), ...Array(11).fill(true)]);
    renewalDue = true;
    reporter.reportNow();
    expect(registry.last.checkIn).toMatchObject({ renewalDue: true, routine: false });
    await clock.advance(600_000);
    expect(routine().slice(71)).toEqual([...Array(60).fill(false), true]);
    expect(new Set(registry.reports.map(({ eventId }) => eventId)).size).toBe(1);
  });

  test('does not end with a check-in if it loses its enrolment during one', async () => {
    let isEnrolled = true;
    newReporter(provisioned, false, undefined, () => (isEnrolled ? state : undefined)).start();
    await clock.advance(3_600_000);
    registry.answer = () => {
      isEnrolled = false;
      return 10_000;
    };
    await clock.advance(3_600_000);
    expect(registry.last.checkIn).toBeUndefined();
    expect(registry.reports.filter(({ checkIn }) => checkIn === undefined)).toHaveLength(61);
  });

  test('reports again if it is adopted late, but not after it has announced a stop', async () => {
    let isEnrolled = false;
    const reporter = newReporter(provisioned, false, undefined, () => (isEnrolled ? state : undefined));
    reporter.start();
    await clock.advance(3_600_000);
    isEnrolled = true;
    reporter.reportNow();
    await clock.advance(10_000);
    reporter.announceStop();
    reporter.reportNow();
    await clock.advance(60_000);
    expect(registry.types.slice(61)).toEqual(['PROVISIONED', 'PROVISIONED', 'SHUTDOWN']);
  });
});
