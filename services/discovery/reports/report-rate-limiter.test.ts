import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { CapacityEstimator } from './capacity-estimator.ts';
import { ReportRateLimiter } from './report-rate-limiter.ts';

const options = { reportIntervalMs: 10_000, maxReportsPerSecond: 500 };

/** The estimate of an idle process. */
const idle = { perSecond: Number.POSITIVE_INFINITY, overloadFactor: 1 };

test('gives a small fleet the configured interval and a lease of three intervals', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), options, idle);
  expect(rateLimiter.reply(100)).toEqual({ nextReportMs: 10_000, leaseMs: 30_000 });
  expect(rateLimiter.reply(5000)).toEqual({ nextReportMs: 10_000, leaseMs: 30_000 });
});

test('lengthens the interval so that a large fleet stays within the rate limit', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), options, idle);
  expect(rateLimiter.reply(200_000)).toEqual({ nextReportMs: 400_000, leaseMs: 1_200_000 });
});

test('keeps the report rate within the estimated capacity', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), options, { perSecond: 200, overloadFactor: 1 });
  expect(rateLimiter.reply(1000).nextReportMs).toBe(10_000);
  expect(rateLimiter.reply(50_000)).toEqual({ nextReportMs: 250_000, leaseMs: 750_000 });
});

test('caps the interval at ten minutes under load, unless the rate limit needs more', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), options, { perSecond: 35, overloadFactor: 1 });
  expect(rateLimiter.reply(50_000).nextReportMs).toBe(600_000);
  expect(rateLimiter.reply(400_000).nextReportMs).toBe(800_000);
});

test('keeps the configured interval for a small fleet on a busy machine', async () => {
  const clock = new FakeClock();
  const estimator = new CapacityEstimator(() => 1000);
  const rateLimiter = new ReportRateLimiter(clock, options, estimator);
  for (let second = 0; second < 60; second++) {
    for (let report = 0; report < 30; report++) estimator.recordReport();
    estimator.tick();
    expect(rateLimiter.reply(300).nextReportMs).toBe(10_000);
    await clock.advance(1000);
  }
});

test('lengthens the interval to at most five minutes during overload', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), options, { perSecond: 200, overloadFactor: 5 });
  expect(rateLimiter.reply(10)).toEqual({ nextReportMs: 50_000, leaseMs: 150_000 });
  expect(rateLimiter.reply(20_000).nextReportMs).toBe(300_000);
  expect(rateLimiter.reply(100_000).nextReportMs).toBe(500_000);
});

test('grants a lease of at least 30 s', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), { ...options, reportIntervalMs: 1000 }, idle);
  expect(rateLimiter.reply(1)).toEqual({ nextReportMs: 1000, leaseMs: 30_000 });
});

test('refuses excess reports with increasing retry delays', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), { ...options, maxReportsPerSecond: 10 }, idle);
  const waits = Array.from({ length: 40 }, () => rateLimiter.admit(false));
  expect(waits.slice(0, 10).every((wait) => wait === undefined)).toBe(true);
  expect(waits.slice(10, 15)).toEqual([500, 500, 500, 500, 500]);
  expect(waits.at(-1)).toBe(3000);
});

test('admits urgent reports above the limit and delays others to compensate', async () => {
  const clock = new FakeClock();
  const rateLimiter = new ReportRateLimiter(clock, { ...options, maxReportsPerSecond: 10 }, idle);
  for (let index = 0; index < 15; index++) expect(rateLimiter.admit(true)).toBeUndefined();
  await clock.advance(400);
  expect(rateLimiter.admit(false)).toBeDefined();
  await clock.advance(300);
  expect(rateLimiter.admit(false)).toBeUndefined();
});

test('admits a burst of 10,000 nodes within a minute and with few retries', async () => {
  const clock = new FakeClock();
  const rateLimiter = new ReportRateLimiter(clock, options, idle);
  let seed = 1;
  const random = () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  const arrivals = Array.from({ length: 10_000 }, () => ({ at: random() * 1000 }));
  const takenAt: number[] = [];
  let attempts = 0;
  for (let now = 0; takenAt.length < 10_000 && now < 300_000; now += 100) {
    for (const node of arrivals) {
      if (node.at > now) continue;
      attempts++;
      const wait = rateLimiter.admit(false);
      node.at = wait === undefined ? Number.POSITIVE_INFINITY : now + wait * (1 + random());
      if (wait === undefined) takenAt.push(now);
    }
    await clock.advance(100);
  }
  expect(takenAt).toHaveLength(10_000);
  expect(takenAt.at(-1)).toBeLessThan(60_000);
  expect(attempts).toBeLessThan(50_000);
});

test('caps the retry delay at two minutes', () => {
  const rateLimiter = new ReportRateLimiter(new FakeClock(), { ...options, maxReportsPerSecond: 1 }, idle);
  for (let index = 0; index < 10_000; index++) rateLimiter.admit(false);
  expect(rateLimiter.admit(false)).toBe(120_000);
});

test('spreads out the next reports of a fleet that arrived in a burst', async () => {
  const clock = new FakeClock();
  const rateLimiter = new ReportRateLimiter(clock, options, { perSecond: 100, overloadFactor: 1 });
  const nodes = 5000;
  // All nodes first report within ten seconds, and then follow the returned intervals.
  const due = Array.from({ length: nodes }, (_, index) => Math.floor(index / 500));
  const received: number[] = [];
  for (let second = 0; second < 200; second++) {
    received[second] = 0;
    for (const [node, at] of due.entries()) {
      if (at > second) continue;
      received[second] = (received[second] ?? 0) + 1;
      due[node] = second + rateLimiter.reply(nodes).nextReportMs / 1000;
    }
    await clock.advance(1000);
  }
  expect(Math.max(...received.slice(10))).toBeLessThanOrEqual(100);
});
