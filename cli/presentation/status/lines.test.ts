import { describe, expect, test } from 'vitest';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  Rollout,
  RolloutOperation,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { fromNoon, hostileTitle, plainView } from '../../../test/support/views.ts';
import { statusLines } from './lines.ts';

const healthy: Parameters<typeof GetStatusResponse.create>[0] = {
  site: 'lab',
  provisioner: 'p-1',
  version: '1.2.3',
  startedAt: fromNoon(-7_200),
  ready: true,
  pause: { paused: false },
  queue: { entries: 12, limit: 50_000, oldest: toDuration(4_000) },
  workers: { busy: 64, total: 64 },
  hosts: { queued: 12, running: 64, held: 300, backingOff: 4 },
  rates: { sightings: 10.24, runs: 5, provisioned: 4.9, failed: 0.1, confirmed: 4.9 },
  outcomes: [
    { outcome: Outcome.FAILED, reason: 'UNREACHABLE', count: 3n },
    { outcome: Outcome.PROVISIONED, reason: '', count: 1200n },
  ],
  confirmations: { pending: 10, confirmed: 1190n },
  breaker: { limit: 20 },
  discoveries: [
    {
      address: 'd:7412',
      connected: true,
      since: fromNoon(-3_600),
      epoch: 'e',
      revision: 47n,
      interval: toDuration(60_000),
    },
  ],
  log: { logId: 'l-1', first: 1n, last: 480n, subscribers: 3 },
  credentials: [{ name: 'jwt_signing_token', expiresAt: fromNoon(86_400 * 30), usable: true }],
};

const well = GetFleetHealthResponse.create({ nodes: { total: 9, well: 9 }, nextExpiryAt: fromNoon(86_400) });

function lines(overrides: Parameters<typeof GetStatusResponse.create>[0] = {}, verbose = false): string {
  const status = GetStatusResponse.create({ ...healthy, ...overrides });
  return statusLines(status, plainView, { health: well }, verbose).join('\n');
}

type Overrides = NonNullable<Parameters<typeof lines>[0]>;

function listing(kind: string): Overrides {
  return { siteProblems: { problems: [{ kind, severity: 'CRITICAL', message: 'why' }] } };
}

describe('slipway status for a provisioner', () => {
  test('that is healthy', () => {
    expect(lines()).toMatchInlineSnapshot(`
      "Site lab is well.
      nodes        9 nodes: 9 well
      credentials  the next expiry of a node's credential is in 1 d, at 2030-01-02 12:00:00
      provisioner  version 1.2.3, up for 2 h
      For more, run: slipway status --verbose"
    `);
  });

  test('that is healthy, with --verbose', () => {
    expect(lines({}, true)).toMatchInlineSnapshot(`
      "Site lab is well.
      nodes        9 nodes: 9 well
      credentials  the next expiry of a node's credential is in 1 d, at 2030-01-02 12:00:00
      provisioner  p-1, version 1.2.3, up for 2 h
      ready        yes
      paused       no
      queue        12 hosts of at most 50000, the oldest has waited 4 s
      helper       ok
      discovery    d:7412: connected for 1 h, since 11:00:00, nodes are sighted every 1 min, revision 47
      events       1 to 480 in log l-1; 3 subscribers
      keys         jwt_signing_token: expires in 30 d, at 2030-01-31 12:00:00
      workers      64 of 64 busy
      hosts        12 queued, 64 running, 300 held, 4 backing off
      per second   10.2 sightings, 5.0 runs, 4.9 provisioned, 0.1 failed, 4.9 confirmed (provisioning runs in the last minute)
      runs         1200 PROVISIONED
      failed       3 runs: 3 UNREACHABLE
      confirmed    1190 runs since startup; 10 pending, 0 missed"
    `);
  });

  test('that has a helper that fails intermittently, with --verbose', () => {
    expect(lines({ breaker: { failures: 2, limit: 20, reason: 'HELPER_EMPTY' } }, true)).toMatch(
      /helper +2 failures in a row; the circuit breaker opens at 20; last error: HELPER_EMPTY/,
    );
  });

  const cases: readonly (readonly [string, Overrides, RegExp])[] = [
    ['is not ready', { ready: false, notReadyBecause: 'no discovery' }, /is not ready\.\n {2}no discovery/],
    [
      'is paused',
      { pause: { paused: true, byOperator: true, since: fromNoon(-90), by: 'eve', message: 'switch' } },
      /is paused\.\n {2}Paused by eve for 1 min 30 s, since 11:58:30: switch/,
    ],
    [
      'drops sightings',
      { queue: { entries: 5, limit: 5, dropped: 7n } },
      /queue is full\.\n {2}5 hosts of at most 5; 7 sightings dropped/,
    ],
    [
      'has a helper that fails',
      {
        ...listing('HELPER_FAILING'),
        breaker: {
          open: true,
          failures: 20,
          limit: 20,
          since: fromNoon(-30),
          nextProbeAt: fromNoon(12),
          reason: 'HELPER_EXIT',
          message: 'exit code 3',
        },
      },
      /every node\.\n {2}failing: runs suspended for 30 s, since 11:59:30, after 20 failures in a row; next probe in 12 s, at 12:00:12; last error: HELPER_EXIT: exit code 3/,
    ],
    [
      'has yet to connect to a discovery instance',
      { discoveries: [{ address: 'd:1', connected: false, since: fromNoon(-5) }] },
      /is unreachable\.\n {2}discovery d:1 is not watched/,
    ],
    [
      'cannot write its log',
      { ...listing('STORE_UNWRITABLE'), log: { logId: 'l', failing: true, error: 'ENOSPC', lost: 2n } },
      /be written\.\n {2}why\.\n {2}cannot be written: ENOSPC\.\n +2 events could not be written and are lost/,
    ],
    [
      'has lost events',
      { log: { logId: 'l', lost: 2n } },
      /not being stored\.\n {2}2 events could not be written and are lost/,
    ],
    ['cannot sign', listing('SIGNER_UNAVAILABLE'), /is unusable\.\n {2}why/],
    ['has a key that has expired', listing('CREDENTIAL_EXPIRY'), /has expired\.\n {2}why/],
    [
      'has a short-lived key',
      { credentials: [{ name: 'tls.cert', usable: true, expiresAt: fromNoon(60) }] },
      /expires soon\.\n {2}tls\.cert expires at 2030-01-01T/,
    ],
  ];

  test.each(cases)('that %s', (_, overrides, expected) => {
    expect(lines(overrides)).toMatch(/^Site lab needs attention\.\n/);
    expect(lines(overrides)).toMatch(expected);
  });

  test.each<[Overrides, string]>([
    [
      { discoveries: [{ address: 'd:1', connected: false, since: fromNoon(-5), lastError: 'refused' }] },
      'd:1: disconnected for 5 s, since 11:59:55: refused',
    ],
    [
      { credentials: [{ name: 'jwt_signing_key', usable: false, message: 'ENOENT' }] },
      'jwt_signing_key: unusable, so runs are blocked: ENOENT',
    ],
    [
      { credentials: [{ name: 'tls.cert', usable: true, expiresAt: fromNoon(-60) }] },
      'tls.cert: expired 1 min ago, at 11:59:00',
    ],
  ])('that has a failing component, with --verbose: %#', (overrides, expected) => {
    expect(lines(overrides, true)).toContain(expected);
  });

  test('escapes terminal control sequences', () => {
    expect(lines({ notReadyBecause: '\u001b[2J', ready: false })).not.toContain('\u001b');
  });
});

test('shows each finding with its cause and advice, a missing member, and a failed rollout', () => {
  const first = { cause: 'had an update fail', origin: 'r1', details: 'exit 1\n\u001b[2J' };
  const health = GetFleetHealthResponse.create({
    nodes: { total: 10, failing: 9, inactive: 1 },
    causes: [
      {
        code: 'UPDATE_FAILED',
        severity: 'WARNING',
        title: 'failed an update',
        count: 9,
        identities: ['a'],
        first,
        advice: 'Fix the hook of the node, and then update the node again',
      },
      { code: 'RETIRED', severity: 'INFO', title: 'retired', count: 1, identities: ['z'], advice: 'Nothing' },
    ],
    unavailable: ['b is down'],
  });
  const rollout = Rollout.create({
    id: 'r1',
    operation: RolloutOperation.UPDATE,
    state: RolloutState.STOPPED,
    nodes: 1,
    advice: 'Fix or revert the profile, or repair the failed nodes and update them',
    failed: 1,
    servesFailedProfile: true,
  });
  const extras = { health, rollouts: { rollouts: [rollout] } };
  const text = statusLines(GetStatusResponse.create(healthy), { ...plainView, columns: 72 }, extras).join(
    '\n',
  );
  expect(text).toMatchInlineSnapshot(`
    "Site lab needs attention.

    Update of 1 node failed: 0 updated, 1 failed.
      New machines still receive the failed profile.
      9 nodes failed an update: a and 8 more.
      a had an update fail.
        exit 1
        \\u{1b}[2J
      What to do: Fix or revert the profile, or repair the failed nodes and
      update them.

    nodes        10 nodes: 9 failing, 1 inactive
                 incomplete: b is down
    notes        1 node retired: z
    provisioner  version 1.2.3, up for 2 h
    For more, run: slipway status --verbose"
  `);
});

test("shows the provisioner's advice for a stopped rollout, and what a rollout waits for", () => {
  const advice = 'Run "slipway rollout resume r1"';
  const rollouts = [
    Rollout.create({
      id: 'r1',
      state: RolloutState.STOPPED,
      stopReason: 'NOT_READY',
      needsFollowUp: true,
      advice,
    }),
    Rollout.create({ absent: 2, endedAt: new Date(), waitingFor: '2 absent nodes' }),
  ];
  const text = statusLines(GetStatusResponse.create(healthy), plainView, {
    health: well,
    rollouts: { rollouts },
  });
  expect(text.join('\n')).toMatch(
    /What to do: Run "slipway rollout resume r1".*It waits for 2 absent nodes/s,
  );
});

test('names a running change and the change in use by their titles', () => {
  const change = Change.create({
    id: 'c0ffee00-1',
    title: hostileTitle.typed,
    revision: 'abcdef01',
    rollout: 'r1',
    startedBy: 'ci',
    published: true,
    active: true,
    result: ChangeResult.RUNNING,
    machines: { awaited: 2 },
  });
  const rollout = Rollout.create({ id: 'r1', operation: RolloutOperation.UPDATE, nodes: 2, untouched: 2 });
  const status = GetStatusResponse.create({ ...healthy, profiles: { revision: 'abcdef01-99' } });
  const extras = { health: well, changes: { changes: [change] }, rollouts: { rollouts: [rollout] } };
  const text = statusLines(status, plainView, extras).join('\n');
  expect(text).toContain(`c0ffee00 "${hostileTitle.shown}" running: 0 updated, 2 untouched`);
  expect(text).toContain('Waits for the first configuration of 2 machines.');
  expect(text).toContain(`change c0ffee00 "${hostileTitle.shown}" by ci`);
  expect(text).not.toMatch(/r1|abcdef01/);
  expect(statusLines(status, plainView, extras, true).join('\n')).toContain('revision abcdef01');
});

test('names the machines that wait for approval, but is well if one only claims a bound name', () => {
  const textFor = (boundKey: string) => {
    const pending = ListPendingMachinesResponse.create({
      machines: [{ refusal: { identity: 'db-2' }, boundKey }],
    });
    return statusLines(GetStatusResponse.create(healthy), plainView, { health: well, pending }).join('\n');
  };
  expect(textFor('')).toMatch(/^Site lab needs attention.*1 machine waiting for approval: db-2/s);
  expect(textFor('SHA256:abc')).toMatch(/^Site lab is well/);
});

test('does not call a site well while the provisioner has nodes to check', () => {
  const text = statusLines(GetStatusResponse.create(healthy), plainView, {
    health: { ...well, unassessed: 7 },
  }).join('\n');
  expect(text).toMatch(
    /^Site lab is checking its nodes\..*incomplete: the provisioner has yet to check 7 nodes/s,
  );
});
