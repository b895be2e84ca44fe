import { describe, expect, test } from 'vitest';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { HostState, Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  GetHostResponse,
  Host,
  WaitCause,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { toDuration } from '../../../shared/grpc/time.js';
import { fromNoon, plainView } from '../../../test/support/views.js';
import { reasonMeanings } from '../describe/reasons.js';
import { enumNames } from '../text/enum-name.js';
import { hostDetails } from './details.js';
import { hostRow } from './rows.js';
import { whyLines } from './why.js';

type Given = NonNullable<Parameters<typeof GetHostResponse.create>[0]>;

function why(given: Given, columns?: number): string {
  // The default state is QUEUED, so that every run is described in the list instead of the headline.
  const host = { identity: 'n1.example.net', state: HostState.QUEUED, ...given.host };
  return whyLines(GetHostResponse.create({ ...given, host }), { ...plainView, columns }).join('\n');
}

const unreachable = {
  startedAt: fromNoon(-245),
  duration: toDuration(2_000),
  outcome: Outcome.FAILED,
  reason: 'UNREACHABLE',
  message: 'connect ECONNREFUSED 10.0.0.7:7430',
  lastStep: Step.IDENTIFY,
};

describe('slipway why', () => {
  test('shows the failure, the waits and the advice for a host that is backing off', () => {
    const text = why({
      host: {
        state: HostState.BACKING_OFF,
        stateSince: fromNoon(-243),
        stateUntil: fromNoon(252),
        lastSightedAt: fromNoon(-8),
        failuresInARow: 3,
      },
      waits: [
        {
          cause: WaitCause.BACKOFF,
          until: fromNoon(252),
          message: `The last run failed: UNREACHABLE: ${unreachable.message}. What to do: check the agent`,
        },
        { cause: WaitCause.PAUSED, message: 'Paused by eve.' },
      ],
      runs: [unreachable],
    });
    expect(
      text,
    ).toBe(`n1.example.net failed at the identify step: the node is unreachable: connect ECONNREFUSED 10.0.0.7:7430.
The host has been backing off for 4 min 3 s, since 11:55:57. 3 runs in a row have failed. Last sighted 8 s ago, at 11:59:52.

Waiting for the backoff to end, until 12:04:12 (4 min 12 s left).
  The last run failed: UNREACHABLE.
  What to do: check the agent.
Also waiting for provisioning to be resumed.
  Paused by eve.

Runs, newest first:
  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY`);
  });

  const provisioned = { outcome: Outcome.PROVISIONED, confirmationAt: fromNoon(-241) };
  const helper = { lastStep: Step.HELPER, message: 'rack unknown' };

  test.each([
    [
      'was provisioned at 11:55:57 and confirmed 2 s later',
      { ...provisioned, confirmation: Confirmation.CONFIRMED },
    ],
    [
      'was provisioned at 11:55:57 and has not confirmed yet',
      { ...provisioned, confirmation: Confirmation.PENDING },
    ],
    [
      'was provisioned at 11:55:57 but did not confirm in time',
      { ...provisioned, confirmation: Confirmation.MISSED },
    ],
    ['was provisioned at 11:55:57 but no confirmation was recorded', provisioned],
    [
      'was provisioned at 11:55:57 and confirmed immediately',
      { outcome: Outcome.FAILED, confirmation: Confirmation.CONFIRMED, confirmationAt: fromNoon(-244) },
    ],
    [
      'failed at the helper step: the helper exited with code 3',
      { ...helper, outcome: Outcome.FAILED, reason: 'HELPER_EXIT', message: 'the helper exited with code 3' },
    ],
    ['was deferred by the helper at 11:55:57: rack unknown', { ...helper, outcome: Outcome.DEFERRED }],
    ['was deferred by the node at 11:55:57', { outcome: Outcome.DEFERRED, lastStep: Step.CONFIGURE }],
    ['was shut down by the helper at 11:55:57: rack unknown', { ...helper, outcome: Outcome.SHUT_DOWN }],
    ['was upgraded at 11:55:57: from 1 to 2', { outcome: Outcome.UPGRADED, message: 'from 1 to 2' }],
    [
      'had its run cancelled at 11:55:57: the provisioner stopped',
      { outcome: Outcome.CANCELLED, message: 'STOPPING' },
    ],
    [
      'had its run interrupted at the configure step because the provisioner exited',
      { earlier: true, lastStep: Step.CONFIGURE },
    ],
  ])('opens with "%s"', (expected, result) => {
    const runs = [{ startedAt: fromNoon(-245), duration: toDuration(2_000), ...result }];
    expect(why({ host: { state: HostState.RELEASED }, runs }).split('\n')[0]).toBe(
      `n1.example.net ${expected}.`,
    );
  });

  test('opens with the loop if a provisioned host is backing off', () => {
    const runs = [{ ...provisioned, confirmation: Confirmation.CONFIRMED }];
    expect(why({ host: { state: HostState.BACKING_OFF }, runs })).toMatch(
      /^.+ but keeps returning to provisioning mode\./,
    );
  });

  test('opens with the lack of runs for a host that never ran', () => {
    expect(why({ host: { state: HostState.RELEASED } })).toBe('n1.example.net has no recorded runs.');
  });

  test('shows the number of consecutive failures once', () => {
    const host = { state: HostState.BACKING_OFF, failuresInARow: 3 };
    const text = why({ host, waits: [{ cause: WaitCause.BACKOFF, message: '3 runs in a row have failed' }] });
    expect(text.match(/in a row/g)).toHaveLength(1);
  });

  test('shows the position of a queued host', () => {
    const host = { state: HostState.QUEUED, stateSince: fromNoon(-3), queuePlace: 12 };
    const waits = [{ cause: WaitCause.TURN, message: '11 hosts are ahead of it in the queue' }];
    const text = why({ host, waits });
    expect(text).toContain('n1.example.net has been queued for 3 s and is at position 12.');
    expect(text).toContain('Waiting for a free worker.\n  11 hosts are ahead of it in the queue.');
    expect(text).not.toContain('Runs');
  });

  test('shows the step and duration of a running host', () => {
    const host = { state: HostState.RUNNING, stateSince: fromNoon(-3), step: Step.HELPER };
    const runs = [{ startedAt: fromNoon(-3), duration: toDuration(3_000), lastStep: Step.HELPER }];
    const text = why({ host, runs, waits: [{ cause: WaitCause.HELPER, until: fromNoon(7) }] });
    expect(text).toContain('n1.example.net has been running for 3 s and is at the helper step.');
    expect(text).toContain('Waiting for the helper, until 12:00:07 (7 s left).');
    expect(text).toContain('  11:59:57  running for 3 s, at HELPER');
  });

  test('shows no waits for a confirmed and released host', () => {
    const confirmed = { confirmation: Confirmation.CONFIRMED, confirmationAt: fromNoon(-60) };
    const runs = [
      { startedAt: fromNoon(-90), duration: toDuration(1_000), outcome: Outcome.PROVISIONED, ...confirmed },
    ];
    const text = why({ host: { state: HostState.RELEASED, stateSince: fromNoon(-5) }, runs });
    expect(text).toBe(`n1.example.net was provisioned at 11:58:31 and confirmed 29 s later.

Runs, newest first:
  11:58:30  PROVISIONED after 1 s`);
  });

  test.each([
    [Confirmation.MISSED, 'confirmation timed out 1 min ago, at 11:59:00'],
    [Confirmation.PENDING, 'the reply to Restart was lost; confirmation pending until 11:59:00'],
  ])('shows the confirmation state of a held host (%s)', (confirmation, expected) => {
    const run = {
      outcome: Outcome.PROVISIONED,
      confirmation,
      confirmationAt: fromNoon(-60),
      unsettled: true,
    };
    expect(why({ host: { state: HostState.HELD }, runs: [run] })).toContain(expected);
  });

  test('marks a wait whose deadline has passed', () => {
    const waits = [{ cause: WaitCause.HOLD, until: fromNoon(-1) }];
    expect(why({ waits })).toContain('Waiting for the hold to end, until 11:59:59 (due now).');
  });

  test('does not attribute the runs of another cluster member to a restart', () => {
    const runs = [{ ...unreachable, earlier: true, startedAt: fromNoon(-30) }];
    const response = { provisionerStartedAt: fromNoon(-60), runs };
    expect(why(response)).toContain('Runs before this cluster member took over the node:\n  11:59:30');
    expect(hostDetails(GetHostResponse.create(response), plainView).join('\n')).not.toContain('restarted');
  });

  test('keeps the runs in order if a cluster member has regained the node', () => {
    const runs = [-10, -20, -30].map((at) => ({
      ...unreachable,
      earlier: at === -20,
      startedAt: fromNoon(at),
    }));
    expect(why({ provisionerStartedAt: fromNoon(-60), runs })).toMatch(
      /11:59:50.*took over the node:\n {2}11:59:40.*11:59:30/s,
    );
  });

  test('lists the runs of a previous provisioner process separately', () => {
    const response = {
      provisionerStartedAt: fromNoon(-60),
      runs: [
        { ...unreachable, startedAt: fromNoon(-30) },
        { earlier: true, startedAt: fromNoon(-70), lastStep: Step.CONFIGURE },
        { ...unreachable, earlier: true, outcome: Outcome.PROVISIONED, reason: '', message: '' },
      ],
    };
    const text = why(response);
    expect(text).toContain(`Runs, newest first:
  11:59:30  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node is unreachable: connect ECONNREFUSED 10.0.0.7:7430
Runs before the provisioner restarted 1 min ago, at 11:59:00:
  11:58:50  interrupted, last step CONFIGURE
    the provisioner exited during the run
  11:55:55  PROVISIONED after 2 s, last step IDENTIFY
    configured and restarted
    no confirmation was recorded`);
    const [, ...earlier] = response.runs;
    expect(why({ ...response, runs: earlier })).not.toContain('newest first');
    const details = hostDetails(GetHostResponse.create(response), plainView).join('\n');
    expect(details).toMatch(
      /restarted +the provisioner, 1 min ago, at 11:59:00; earlier runs were read from/,
    );
    expect(details).toMatch(/11:58:50 +interrupted +CONFIGURE/);
  });

  test('does not repeat the message of consecutive identical failures', () => {
    const other = { ...unreachable, message: 'read ECONNRESET' };
    const cut = { ...unreachable, message: 'connect ECONNREFUSED 10...' };
    const text = why({ runs: [unreachable, cut, other, unreachable] });
    expect(text).toContain(`  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node is unreachable: connect ECONNREFUSED 10.0.0.7:7430
  11:55:55  FAILED UNREACHABLE after 2 s, as above
  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node is unreachable: read ECONNRESET
  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node is unreachable: connect`);
  });

  test('shows the first and last line of multi-line helper output', () => {
    const message = 'the helper exited with code 1: Traceback:\n  File "a.py"\n\nKeyError: rack';
    const text = why({ runs: [{ ...unreachable, reason: 'HELPER_EXIT', message }] });
    expect(text).toContain('\n    the helper exited with code 1: Traceback: … KeyError: rack');
  });

  test('spells out a cancellation, and omits a description that equals the message', () => {
    const cancelled = { ...unreachable, outcome: Outcome.CANCELLED, reason: '', message: 'BREAKER' };
    const empty = { ...unreachable, reason: 'HELPER_EMPTY', message: 'the helper printed nothing' };
    const text = why({ runs: [cancelled, empty] });
    expect(text).toContain(
      "    cancelled before the node was configured: the helper's circuit breaker opened\n",
    );
    expect(text).toContain('    the helper printed nothing');
    expect(text).not.toContain('nothing: the helper');
  });

  test('shows at most five runs and wraps to the terminal width', () => {
    const host = { state: HostState.BACKING_OFF, stateSince: fromNoon(-243), lastSightedAt: fromNoon(-8) };
    const waits = [{ cause: WaitCause.BACKOFF, until: fromNoon(252) }];
    const text = why({ host, waits, runs: Array.from({ length: 8 }, () => unreachable) }, 60);
    expect(text).toContain('  … and 3 more: slipway host n1.example.net');
    const lines = text.split('\n');
    expect(lines.length).toBeLessThan(24);
    expect(lines.filter((line) => line.length > 60)).toEqual([]);
  });

  test('drops older runs to fit the screen, but keeps the newest', () => {
    const waits = (lines: number) => [
      { cause: WaitCause.BACKOFF, message: Array.from({ length: lines }, () => 'x'.repeat(50)).join(' ') },
    ];
    const all = Array.from({ length: 8 }, (_, index) => ({ ...unreachable, message: `refused ${index}` }));
    const tall = why({ waits: waits(9), runs: all }, 60).split('\n');
    expect(tall.length).toBeLessThanOrEqual(23);
    expect(tall.at(-1)).toBe('  … and 4 more: slipway host n1.example.net');
    expect(why({ waits: waits(30), runs: all }, 60)).toContain('… and 7 more');
    expect(why({ waits: waits(30), runs: all })).toContain('… and 3 more');
  });

  test('shows a pending confirmation once for consecutive runs', () => {
    const pending = { ...unreachable, confirmation: Confirmation.PENDING };
    const missed = { ...unreachable, confirmation: Confirmation.MISSED };
    const text = why({ runs: [pending, pending, missed] });
    expect(text.match(/confirmation pending/g)).toHaveLength(1);
    expect(text.match(/confirmation timed out/g)).toHaveLength(1);
  });

  test.each(Object.keys(reasonMeanings))('describes the failure reason %s', (reason) => {
    const text = why({ runs: [{ ...unreachable, reason }] });
    expect(text).toContain(`FAILED ${reason} after 2 s`);
    expect(text).toMatch(/\n {4}[a-z].+: connect ECONNREFUSED/);
  });

  test('shows an unknown reason unchanged', () => {
    expect(why({ runs: [{ ...unreachable, reason: 'NEW_ONE' }] })).toContain('FAILED NEW_ONE after 2 s');
  });

  test.each(enumNames(WaitCause))('describes the wait cause %s', (name) => {
    const cause = WaitCause[name as keyof typeof WaitCause];
    expect(why({ waits: [{ cause }] })).toMatch(/\nWaiting for (the|a|this|provisioning|usable) /);
  });

  test.each(enumNames(Outcome))('describes the outcome %s', (name) => {
    const outcome = Outcome[name as keyof typeof Outcome];
    expect(why({ runs: [{ ...unreachable, outcome, reason: '' }] })).toMatch(
      new RegExp(`${name} after 2 s.+\n {4}[a-z]`),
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

STARTED   TOOK  OUTCOME             LAST STEP  RUN  MESSAGE
11:55:55   2 s  FAILED UNREACHABLE  IDENTIFY   r-1  connect ECONNREFUSED 10.0.0.7:7430`);
});

describe('an activation failure', () => {
  const nginxError = 'nginx: [emerg] unknown directive "lisen" in /etc/nginx/a.conf:2';
  const rolledBack = {
    startedAt: fromNoon(-20),
    outcome: Outcome.PROVISIONED,
    confirmation: Confirmation.ACTIVATION_FAILED,
    confirmationAt: fromNoon(-8),
    activationMessage: `hooks.activate exited with code 1\n${nginxError}\r\n\u001b[31mtest\tfailed\n`,
  };

  test('is shown with every line of the output, escaped', () => {
    expect(
      why({ host: { state: HostState.BACKING_OFF }, runs: [rolledBack] }, 100),
    ).toContain(`n1.example.net failed to activate its configuration and was rolled back at 11:59:52:
  hooks.activate exited with code 1
  ${nginxError}
  \\u{1b}[31mtest failed
`);
  });

  test('keeps the error line if the output is longer than the screen', () => {
    const activationMessage = `${'noise\n'.repeat(30)}${nginxError}${'\nnoise'.repeat(30)}`;
    expect(why({ runs: [{ ...rolledBack, activationMessage }] }, 80)).toContain(nginxError);
  });

  test('stays visible during the next run, until a run is confirmed', () => {
    const running = why({ host: { state: HostState.RUNNING }, runs: [{}, rolledBack] });
    expect(running).toContain('Activation of an earlier run failed and was rolled back');
    expect(running).toContain(nginxError);
    expect(why({ runs: [{ confirmation: Confirmation.CONFIRMED }, rolledBack] })).not.toContain(nginxError);
  });

  test('is shown by slipway host and slipway hosts', () => {
    const host = { lastOutcome: Outcome.PROVISIONED, lastConfirmation: Confirmation.ACTIVATION_FAILED };
    const text = hostDetails(GetHostResponse.create({ host, runs: [rolledBack] }), plainView).join('\n');
    expect(text).toContain(nginxError);
    expect(text).toMatch(/PROVISIONED +activation failed/);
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
      'has been shut down since 11:59:00: an operator shut the node down (eve\\u{1b}).',
      shutDown,
      [confirmed],
    ],
    ['has been waiting since 11:59:00.', { state: NodeState.WAITING }, [confirmed]],
    ['has been confirmed since 11:59:00.', { state: NodeState.CONFIRMED }, [deferred]],
    ['has been confirmed since 11:59:00.', { state: NodeState.CONFIRMED }, []],
    [
      'failed at 11:59:00: NODE_GONE: gone.',
      { state: NodeState.FAILED, reason: 'NODE_GONE', message: 'gone' },
      [],
    ],
  ])('%s', (expected, record, runs) => {
    for (const state of [HostState.RELEASED, HostState.HELD])
      expect(why(given(record, runs, state)).split('\n')[0]).toBe(`n1 ${expected}`);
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
