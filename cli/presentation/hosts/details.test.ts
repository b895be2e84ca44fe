import { describe, expect, test } from 'vitest';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState, Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  Confirmation,
  GetHostResponse,
  Host,
  WaitCause,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { recordReasons } from '../describe/reasons.ts';
import { enumNames } from '../text/enum-name.ts';
import { hostDetails } from './details.ts';
import { hostRow } from './rows.ts';

type Given = NonNullable<Parameters<typeof GetHostResponse.create>[0]>;

function details(given: Given, columns?: number): string {
  const host = { identity: 'n1.example.net', state: HostState.QUEUED, ...given.host };
  return hostDetails(GetHostResponse.create({ ...given, host }), { ...plainView, columns }).join('\n');
}

const unreachable = {
  startedAt: fromNoon(-245),
  duration: toDuration(2_000),
  outcome: Outcome.FAILED,
  reason: 'UNREACHABLE',
  message: 'connect ECONNREFUSED 10.0.0.7:7430',
  lastStep: Step.IDENTIFY,
};

describe('slipway why --verbose', () => {
  test('shows the state, the sighting and the failures of a host that is backing off', () => {
    const host = {
      state: HostState.BACKING_OFF,
      stateSince: fromNoon(-243),
      lastSightedAt: fromNoon(-8),
      failuresInARow: 3,
    };
    expect(details({ host })).toBe(`n1.example.net
state    backing off, for 4 min 3 s, since 11:55:57
sighted  8 s ago, at 11:59:52
failed   3 runs in a row`);
  });

  test("shows a wait's details instead of its message", () => {
    const waits = [{ cause: WaitCause.PAUSED, details: 'By eve', message: 'It failed. By eve' }];
    expect(details({ waits, record: { health: NodeHealth.FAILING } })).toMatch(/resumed\n +By eve$/);
  });

  test('shows the position of a queued host', () => {
    expect(details({ host: { stateSince: fromNoon(-3), queuePlace: 12 } })).toContain('queued #12, for 3 s');
  });

  test('shows the step of a running host, without naming a helper that the site may lack', () => {
    const host = { state: HostState.RUNNING, stateSince: fromNoon(-3), step: Step.HELPER };
    const text = details({ host, runs: [{ duration: toDuration(3_000), lastStep: Step.HELPER }] });
    expect(text).toMatch(/running DECIDE, for 3 s.*3 s +running +DECIDE$/s);
  });

  test.each([
    [Confirmation.CONFIRMED, 'confirmed 1 min ago, at 11:59:00'],
    [Confirmation.MISSED, 'confirmation timed out 1 min ago, at 11:59:00'],
    [Confirmation.PENDING, 'the reply to Restart was lost; confirmation pending until 11:59:00'],
    [Confirmation.UNSPECIFIED, 'no confirmation was recorded'],
  ])('shows the confirmation of a run (%s)', (confirmation, expected) => {
    const run = {
      outcome: Outcome.PROVISIONED,
      confirmationAt: fromNoon(-60),
      unsettled: true,
      earlier: true,
    };
    expect(details({ runs: [{ ...run, confirmation }] })).toContain(expected);
  });

  test('does not attribute the runs of another cluster member to a restart', () => {
    const runs = [-10, -20, -30].map((at) => ({ earlier: at === -20, startedAt: fromNoon(at) }));
    expect(details({ provisionerStartedAt: fromNoon(-60), runs })).toMatch(
      /up to 11:59:40 are from before this cluster member took over.*11:59:50.*11:59:40.*11:59:30/s,
    );
  });

  test('identifies the runs of a previous provisioner process', () => {
    const runs = [{ earlier: true, startedAt: fromNoon(-70), lastStep: Step.CONFIGURE }];
    const text = details({ provisionerStartedAt: fromNoon(-60), runs });
    expect(text).toContain('up to 11:58:50 are from before the provisioner restarted 1 min ago, at 11:59:00');
    expect(text).toMatch(/11:58:50 +interrupted +CONFIGURE\n {2}the provisioner exited during the run/);
  });

  test('shows the first and last line of multi-line helper output', () => {
    const message = 'the helper exited with code 1: Traceback:\n  File "a.py"\n\nKeyError: rack';
    const text = details({ runs: [{ ...unreachable, reason: 'HELPER_EXIT', message }] });
    expect(text).toContain('\n  the helper exited with code 1: Traceback: … KeyError: rack');
  });

  test('spells out a cancellation, and omits a description that equals the message', () => {
    const cancelled = { ...unreachable, outcome: Outcome.CANCELLED, reason: '', message: 'BREAKER' };
    const empty = { ...unreachable, reason: 'HELPER_EMPTY', message: 'the helper printed nothing' };
    const text = details({ runs: [cancelled, empty] });
    expect(text).toContain(
      "  cancelled before the node was configured: the helper's circuit breaker opened\n",
    );
    expect(text).toContain('  the helper printed nothing');
    expect(text).not.toContain('nothing: the helper');
  });

  test('keeps the message of every run on a narrow terminal', () => {
    const lines = details({ runs: Array.from({ length: 8 }, () => unreachable) }, 60).split('\n');
    expect(lines.filter((line) => line.endsWith('10.0.0.7:7430'))).toHaveLength(8);
    expect(lines.filter((line) => line.length > 60)).toEqual([]);
  });

  test.each(recordReasons)('shows the message of %s, or else its meaning', (reason) => {
    const text = details({ runs: [{ ...unreachable, reason }] });
    expect(text).toContain(`FAILED ${reason}`);
    expect(text).toContain('\n  connect ECONNREFUSED');
    expect(details({ runs: [{ ...unreachable, reason, message: '' }] })).toMatch(/\n {2}[a-z].+$/);
  });

  test('shows an unknown reason unchanged', () => {
    expect(details({ runs: [{ ...unreachable, reason: 'NEW_ONE' }] })).toContain('FAILED NEW_ONE');
  });

  test.each(enumNames(WaitCause))('describes the wait cause %s', (name) => {
    const cause = WaitCause[name as keyof typeof WaitCause];
    expect(details({ waits: [{ cause }] })).toMatch(/\nwaiting for +(the|a|this|provisioning|usable) /);
  });

  test.each(enumNames(Outcome))('describes the outcome %s', (name) => {
    const outcome = Outcome[name as keyof typeof Outcome];
    expect(details({ runs: [{ ...unreachable, outcome, reason: '' }] })).toMatch(
      new RegExp(`${name}.+\n {2}[a-z]`),
    );
  });
});

test('slipway host shows the record, waits and runs', () => {
  const response = GetHostResponse.create({
    host: {
      identity: 'n1.example.net',
      state: HostState.HELD,
      stateSince: fromNoon(-30),
      stateUntil: fromNoon(30),
      address: '10.0.0.7:7430',
      certificateSha256: Buffer.from('ab'.repeat(32), 'hex'),
      discovery: 'd:7412',
      lastOutcome: Outcome.PROVISIONED,
    },
    waits: [{ cause: WaitCause.HOLD, until: fromNoon(30) }],
    runs: [{ ...unreachable, runId: 'r-1' }],
  });
  expect(hostDetails(response, plainView).join('\n')).toBe(`n1.example.net
state        held, for 30 s, since 11:59:30
until        in 30 s, at 12:00:30
waiting for  the hold to end, in 30 s, at 12:00:30
address      10.0.0.7:7430
route        direct
certificate  ${'ab'.repeat(32)}
discovery    d:7412
last run     PROVISIONED

STARTED   TOOK  OUTCOME             LAST STEP  RUN
11:55:55   2 s  FAILED UNREACHABLE  IDENTIFY   r-1
  connect ECONNREFUSED 10.0.0.7:7430`);
});

describe('an activation failure', () => {
  const nginxError = 'nginx: [emerg] unknown directive "lisen" in /etc/nginx/a.conf:2';
  const rolledBack = {
    startedAt: fromNoon(-20),
    outcome: Outcome.PROVISIONED,
    confirmation: Confirmation.ACTIVATION_FAILED,
    confirmationAt: fromNoon(-8),
    activationReason: 'ACTIVATION_FAILED',
    activationMessage: `hooks.activate exited with code 1\n${nginxError}\r\n\u001b[31mtest\tfailed\n`,
  };

  test('is shown with every line of the output, escaped', () => {
    expect(
      details({ host: { state: HostState.BACKING_OFF }, runs: [rolledBack] }, 100),
    ).toContain(`activation  failed and was rolled back 8 s ago, at 11:59:52
            hooks.activate exited with code 1
            ${nginxError}
            \\u{1b}[31mtest failed
`);
  });

  test('is not called rolled back if the rollback has failed', () => {
    expect(details({ runs: [{ ...rolledBack, activationReason: 'ROLLBACK_FAILED' }] })).toContain(
      'failed and the rollback failed too (ROLLBACK_FAILED) 8 s ago',
    );
  });

  test('keeps the error line if the output is longer than the screen', () => {
    const activationMessage = `${'noise\n'.repeat(30)}${nginxError}${'\nnoise'.repeat(30)}`;
    expect(details({ runs: [{ ...rolledBack, activationMessage }] }, 80)).toContain(nginxError);
  });

  test('stays visible during the next run, until a run is confirmed', () => {
    const running = details({ host: { state: HostState.RUNNING }, runs: [{}, rolledBack] });
    expect(running).toContain('activation  failed and was rolled back');
    expect(running).toContain(nginxError);
    expect(details({ runs: [{ confirmation: Confirmation.CONFIRMED }, rolledBack] })).not.toContain(
      nginxError,
    );
  });

  test('is shown by slipway host and slipway hosts', () => {
    const host = { lastOutcome: Outcome.PROVISIONED, lastConfirmation: Confirmation.ACTIVATION_FAILED };
    const text = hostDetails(GetHostResponse.create({ host, runs: [rolledBack] }), plainView).join('\n');
    expect(text).toContain(nginxError);
    expect(text).toMatch(/PROVISIONED\n.*\n +activation failed/);
    expect(hostRow(Host.create(host), plainView)).toContainEqual({ text: 'ACTIVATION_FAILED', style: 'bad' });
  });
});

describe('a node whose state changed after its last run', () => {
  const confirmed = {
    outcome: Outcome.PROVISIONED,
    confirmation: Confirmation.CONFIRMED,
    startedAt: fromNoon(-245),
  };
  const deferred = { outcome: Outcome.DEFERRED, startedAt: fromNoon(-245) };
  const shutDown = { state: NodeState.SHUT_DOWN, message: 'an operator shut the node down (eve\u001b)' };
  const given = (record: Given['record'], runs: Given['runs'], state: HostState = HostState.RELEASED) =>
    ({ host: { identity: 'n1', state }, record: { stateSince: fromNoon(-60), ...record }, runs }) as Given;

  test.each([
    [
      'shut down, for 1 min, since 11:59:00 an operator shut the node down (eve\\u{1b})',
      shutDown,
      [confirmed],
    ],
    ['waiting, for 1 min', { state: NodeState.WAITING }, [confirmed]],
    ['confirmed, for 1 min', { state: NodeState.CONFIRMED }, [deferred]],
    ['confirmed, for 1 min', { state: NodeState.CONFIRMED }, []],
    [
      'failed, for 1 min, since 11:59:00, NODE_GONE gone',
      { state: NodeState.FAILED, reason: 'NODE_GONE', message: 'gone' },
      [],
    ],
  ])('%s', (expected, record, runs) => {
    for (const state of [HostState.RELEASED, HostState.HELD])
      expect(details(given(record, runs, state)).replaceAll(/\s+/g, ' ')).toContain(`state ${expected}`);
  });

  test("is shown by slipway host in its record's state, never as released", () => {
    const text = (state: HostState) =>
      hostDetails(
        GetHostResponse.create(given({ state: NodeState.CONFIRMED }, [confirmed], state)),
        plainView,
      ).join('\n');
    expect(text(HostState.RELEASED)).toMatch(/^ *state +confirmed, for 1 min/m);
    expect(text(HostState.RELEASED)).not.toMatch(/released/i);
    expect(text(HostState.HELD)).toMatch(/^ *state +confirmed.*\n *scheduling +held/m);
  });
});
