import { describe, expect, test } from 'vitest';
import { newBootId, newRunId } from '../../../shared/model/identity.ts';
import { parseCidr } from '../../../shared/net/dial-policy.ts';
import {
  announcement,
  type Boot,
  RegistryHarness,
} from '../../../test/support/harnesses/registry-harness.ts';
import type { Report } from '../model/announcement.ts';
import { nodeOf } from '../registry/lease.ts';
import { CapacityEstimator } from './capacity-estimator.ts';
import { CheckInPacer } from './check-in-pacer.ts';
import { Intake, type IntakeOptions } from './intake.ts';
import { RepeatBackoff } from './repeat-backoff.ts';
import { ReportRateLimiter } from './report-rate-limiter.ts';
import { SourceRateLimiter } from './source-rates.ts';

function setUp(
  options: Partial<IntakeOptions> & {
    readonly rate?: number;
    readonly perSource?: number;
    readonly maxNodes?: number;
  } = {},
) {
  const { maxNodes = 10_000 } = options;
  const harness = new RegistryHarness({ maxNodes });
  const estimator = new CapacityEstimator(() => 0);
  const events = { watchers: 1 };
  const intake = new Intake({
    registry: harness.registry,
    rateLimiter: new ReportRateLimiter(
      harness.clock,
      { reportIntervalMs: 10_000, maxReportsPerSecond: options.rate ?? 500 },
      estimator,
    ),
    checkIns: new CheckInPacer(harness.clock, 300_000, estimator),
    repeats: new RepeatBackoff({ maxIntervalMs: 300_000, events }),
    estimator,
    sourceLimiter: new SourceRateLimiter(harness.clock, options.perSource ?? 0),
    trustAdvertisedHost: false,
    nodeNetworks: [],
    lookup: () => Promise.reject(new Error('no such name')),
    ...options,
  });
  return { harness, intake, events };
}

function reportOf(boot: Boot, type: Report['type'], over: Partial<Report> = {}): Report {
  boot.sequence++;
  return { ...announcement(boot, type), port: 7430, host: '', ...over };
}

function addressesOf(harness: RegistryHarness): string[] {
  return [...harness.registry.live()].map(({ address }) => address);
}

test('uses the source address and ignores the advertised host by default', async () => {
  const { harness, intake } = setUp();
  const report = reportOf(harness.boot('a'), 'STARTUP', { host: '10.7.7.7', port: 99 });
  expect(await intake.submit(report, '10.0.0.5')).toMatchObject({ kind: 'ACCEPTED' });
  expect(addressesOf(harness)).toEqual(['10.0.0.5:99']);
});

test('resolves and uses the advertised host if it is trusted', async () => {
  const lookup = async (host: string) => (host === 'a.example' ? ['10.7.7.7'] : []);
  const { harness, intake } = setUp({ trustAdvertisedHost: true, lookup });
  await intake.submit(reportOf(harness.boot('a'), 'STARTUP', { host: 'a.example' }), '10.0.0.5');
  await intake.submit(reportOf(harness.boot('b'), 'STARTUP', { host: '::ffff:10.7.7.8' }), '10.0.0.5');
  await intake.submit(reportOf(harness.boot('c'), 'STARTUP'), '2001:db8::5');
  expect(addressesOf(harness)).toEqual(['10.7.7.7:7430', '10.7.7.8:7430', '[2001:db8::5]:7430']);
});

test.each([
  ['127.0.0.1', []],
  ['169.254.1.1', []],
  ['224.0.0.1', []],
  ['0.0.0.0', []],
  ['fe80::1', []],
  ['192.168.0.1', ['10.0.0.0/8']],
])('an address that may not be dialled is refused: %s', async (peer, networks) => {
  const { harness, intake } = setUp({ nodeNetworks: networks.map(parseCidr) });
  const outcome = await intake.submit(reportOf(harness.boot('a'), 'STARTUP'), peer);
  expect(outcome).toMatchObject({ kind: 'REFUSED', reason: 'ADDRESS_REFUSED' });
  expect(harness.registry.liveCount).toBe(0);
});

test('returns a retry delay if the advertised host does not resolve', async () => {
  const { harness, intake } = setUp({ trustAdvertisedHost: true });
  const outcome = await intake.submit(
    reportOf(harness.boot('a'), 'STARTUP', { host: 'gone.example' }),
    '10.0.0.5',
  );
  expect(outcome).toMatchObject({ reason: 'ADDRESS_REFUSED', retryAfterMs: 10_000 });
});

test('accepts only PROVISIONED, repeated and urgent reports above the rate limit', async () => {
  const { harness, intake } = setUp({ rate: 2 });
  const known = harness.boot('known');
  const first = reportOf(known, 'STARTUP');
  await intake.submit(first, '10.0.0.1');
  await intake.submit(reportOf(harness.boot('other'), 'STARTUP'), '10.0.0.2');
  const late = harness.boot('late');
  const refused = reportOf(late, 'STARTUP');
  expect(await intake.submit(refused, '10.0.0.3')).toMatchObject({
    reason: 'RATE_LIMITED',
    retryAfterMs: 500,
  });
  expect(await intake.submit(first, '10.0.0.1')).toMatchObject({ kind: 'ACCEPTED' });
  expect(await intake.submit(reportOf(harness.boot('up'), 'PROVISIONED'), '10.0.0.4')).toMatchObject({
    kind: 'ACCEPTED',
  });
  expect(await intake.submit(reportOf(known, 'SHUTDOWN'), '10.0.0.1')).toMatchObject({ kind: 'ACCEPTED' });
  await harness.advance(5000);
  expect(await intake.submit(refused, '10.0.0.3')).toMatchObject({ kind: 'ACCEPTED' });
});

test('refuses a node above max_nodes without a DNS lookup or using up the rate limit', async () => {
  const asked: string[] = [];
  const lookup = async (host: string) => {
    asked.push(host);
    return ['10.7.7.7'];
  };
  const { harness, intake } = setUp({ trustAdvertisedHost: true, lookup, rate: 2, maxNodes: 1 });
  const known = harness.boot('known', '10.7.7.7:7430');
  await intake.submit(reportOf(known, 'STARTUP', { host: 'known.example' }), '10.0.0.1');
  for (let index = 0; index < 10; index++) {
    const report = reportOf(harness.boot(`n${index}`), 'STARTUP', { host: `n${index}.example` });
    expect(await intake.submit(report, '10.0.0.2')).toMatchObject({ reason: 'NODES_LIMIT' });
  }
  expect(asked).toEqual(['known.example']);
  const alive = reportOf(known, 'ALIVE', { host: 'known.example' });
  expect(await intake.submit(alive, '10.0.0.1')).toMatchObject({ kind: 'ACCEPTED' });
});

test('does not count PROVISIONED reports against the rate limit', async () => {
  const { harness, intake } = setUp({ rate: 2 });
  for (let index = 0; index < 50; index++) {
    await intake.submit(reportOf(harness.boot(`n${index}`), 'PROVISIONED'), `10.0.1.${index}`);
  }
  expect((await intake.submit(reportOf(harness.boot('new'), 'STARTUP'), '10.0.0.1')).kind).toBe('ACCEPTED');
});

test('lengthens the report interval as the fleet grows', async () => {
  const { harness, intake } = setUp({ rate: 2 });
  let outcome = {};
  for (let index = 0; index < 60; index++) {
    outcome = await intake.submit(reportOf(harness.boot(`n${index}`), 'PROVISIONED'), `10.0.0.${index}`);
  }
  expect(outcome).toEqual({ kind: 'ACCEPTED', reply: { nextReportMs: 29_500, leaseMs: 88_500 } });
});

test('refuses a source above its rate limit before reading the report', () => {
  const { intake } = setUp({ perSource: 1 });
  expect(intake.checkSourceRate('10.0.0.1')).toBeUndefined();
  expect(intake.checkSourceRate('10.0.0.1')).toMatchObject({
    reason: 'SOURCE_RATE_LIMITED',
    retryAfterMs: 2000,
  });
  expect(intake.checkSourceRate('10.0.0.2')).toBeUndefined();
});

test('counts each report towards the load, unless its source is rate limited', () => {
  const counts = { answered: 0 };
  const { intake } = setUp({ perSource: 1, estimator: { recordReport: () => counts.answered++ } });
  for (let report = 0; report < 3; report++) intake.checkSourceRate('10.0.0.1');
  intake.checkSourceRate('10.0.0.2');
  expect(counts.answered).toBe(2);
});

test('limits the retry delay of a known node so that its lease does not expire', async () => {
  const { harness, intake } = setUp({ rate: 1 });
  const known = harness.boot('a');
  await intake.submit(reportOf(known, 'STARTUP'), '10.0.0.1');
  for (let index = 0; index < 200; index++) {
    await intake.submit(reportOf(harness.boot(`n${index}`), 'STARTUP'), '10.0.0.2');
  }
  const outcome = await intake.submit(reportOf(known, 'ALIVE'), '10.0.0.1');
  expect(outcome).toMatchObject({ reason: 'RATE_LIMITED', retryAfterMs: 10_000 });
  // With full jitter the node waits twice as long. Its lease is then about to expire, so the report is urgent.
  await harness.clock.advance(2 * 10_000);
  expect(await intake.submit(reportOf(known, 'ALIVE'), '10.0.0.1')).toMatchObject({ kind: 'ACCEPTED' });
});

describe('a repeated PROVISIONED report', () => {
  const checkIn = {
    updateRunId: undefined,
    renewalDue: false,
    routine: false,
    trustedCas: [],
    caStatement: 0,
  };

  function configuredNode(fields: Partial<Report> = { checkIn }, options: Parameters<typeof setUp>[0] = {}) {
    const site = setUp(options);
    const boot = site.harness.unreachableBoot('a');
    const same = { eventId: 'provisioned', runId: newRunId(), ...fields };
    let waitMs = 0;
    /** Reports at the requested times, and returns each interval in seconds. */
    const intervals = async (count: number, over: Partial<Report> = {}, from = '10.0.0.1') => {
      const seconds = [];
      while (seconds.length < count) {
        await site.harness.advance(waitMs);
        const outcome = await site.intake.submit(reportOf(boot, 'PROVISIONED', { ...same, ...over }), from);
        waitMs = outcome.kind === 'ACCEPTED' ? outcome.reply.nextReportMs : expect.fail(outcome.message);
        seconds.push(waitMs / 1000);
      }
      return seconds;
    };
    const { identity, bootId } = announcement(boot, 'PROVISIONED');
    const acknowledge = (sequence: bigint, ofBoot = bootId) =>
      site.harness.registry.acknowledge({ identity, bootId: ofBoot, sequence });
    const sighted = () => nodeOf(site.harness.registry.leaseOf(identity) ?? expect.fail());
    return { ...site, intervals, acknowledge, sighted };
  }

  test.each([7430, 0])('doubles the interval up to that of check-ins, with port %d', async (port) => {
    expect(await configuredNode({ checkIn, port }).intervals(7)).toEqual([10, 20, 40, 80, 160, 300, 300]);
  });

  test.each<[string, Partial<Report>, number[]]>([
    ['new facts', { checkIn: { ...checkIn, factsDigest: 'new' } }, [80, 160]],
    ['another installation', { checkIn: { ...checkIn, installationDigest: 'new' } }, [10, 20]],
    ['another CA statement', { checkIn: { ...checkIn, caStatement: 1 } }, [10, 20]],
    ['another event', { eventId: 'other' }, [10, 20]],
    ['a due renewal', { checkIn: { ...checkIn, renewalDue: true } }, [10, 10]],
    ['an invalid credential', { checkIn: { ...checkIn, outsideValidity: true } }, [10, 10]],
  ])('is paced after %s', async (_, change, expected) => {
    const { intervals } = configuredNode();
    await intervals(3);
    expect(await intervals(2, change)).toEqual(expected);
  });

  test('gets the interval of check-ins after an acknowledgement, even a late one', async () => {
    const { intervals, acknowledge, sighted } = configuredNode();
    await intervals(2);
    expect(sighted().unacknowledgedSequence).toBe(1n);
    acknowledge(1n);
    expect(await intervals(2)).toEqual([300, 300]);
    expect(sighted()).toMatchObject({ unacknowledgedSequence: undefined, checkInIntervalMs: 300_000 });
  });

  test.each<[string, Partial<Report>, number[]]>([
    ['new facts', { checkIn: { ...checkIn, factsDigest: 'new' } }, [20, 40]],
    ['an update', { checkIn: { ...checkIn, updateRunId: newRunId() } }, [10, 20]],
    ['a rollback', { activationFailure: { runId: newRunId(), message: 'failed' } }, [10, 20]],
  ])('needs its own acknowledgement after %s', async (_, change, expected) => {
    const { intervals, acknowledge } = configuredNode();
    await intervals(1);
    acknowledge(1n);
    const first = await intervals(1, change);
    acknowledge(1n);
    acknowledge(2n, newBootId());
    expect([...first, ...(await intervals(1, change))]).toEqual(expected);
    acknowledge(2n);
    expect(await intervals(1, change)).toEqual([300]);
  });

  test('keeps asking for a renewal after an acknowledgement', async () => {
    const { intervals, acknowledge } = configuredNode({ checkIn: { ...checkIn, renewalDue: true } });
    await intervals(1);
    acknowledge(1n);
    expect(await intervals(2)).toEqual([10, 10]);
  });

  test('promises watchers no early check-in if it only restores a stream', async () => {
    const { intervals, sighted } = configuredNode();
    await intervals(1, { isResent: true });
    expect(sighted().checkInIntervalMs).toBe(300_000);
  });

  test('starts again at another address', async () => {
    const { intervals } = configuredNode();
    await intervals(3);
    expect(await intervals(2, {}, '10.0.0.2')).toEqual([10, 20]);
  });

  test('keeps the report interval while no provisioner watches', async () => {
    const { intervals, events } = configuredNode();
    events.watchers = 0;
    expect(await intervals(3)).toEqual([10, 10, 10]);
    events.watchers = 1;
    expect(await intervals(2)).toEqual([20, 40]);
  });

  test('never gets less than the report interval', async () => {
    const repeats = new RepeatBackoff({ maxIntervalMs: 1_000, events: { watchers: 1 } });
    expect(await configuredNode({ checkIn }, { repeats }).intervals(3)).toEqual([10, 10, 10]);
  });

  test.each([7430, 0])(
    'keeps the report interval for a node that is not enrolled, with port %d',
    async (port) => {
      expect(await configuredNode({ port }).intervals(3)).toEqual([10, 10, 10]);
    },
  );
});
