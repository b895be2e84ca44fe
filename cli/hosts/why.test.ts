import { describe, expect, test } from 'vitest';
import { HostState, Outcome, Step } from '../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  GetHostResponse,
  Host,
  WaitCause,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { toDuration } from '../../shared/grpc/time.js';
import { fromNoon, plainView } from '../../test/support/views.js';
import { reasonMeanings } from '../describe/reasons.js';
import { enumNames } from '../text/enum-name.js';
import { hostDetails } from './details.js';
import { hostRow } from './rows.js';
import { whyLines } from './why.js';

type Given = NonNullable<Parameters<typeof GetHostResponse.create>[0]>;

function why(given: Given, columns?: number): string {
  const host = { identity: 'n1.example.net', ...given.host };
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
          message: 'Its last run failed. What to do: see that the agent runs',
        },
        { cause: WaitCause.PAUSED, message: 'Paused by eve.' },
      ],
      runs: [unreachable],
    });
    expect(text).toBe(`n1.example.net waits until it may be tried again, for 4 min 3 s, since 11:55:57.
3 runs in a row have failed. Last sighted 8 s ago, at 11:59:52.

It waits for the end of its backing off, for 4 min 12 s more, until 12:04:12.
  Its last run failed.
  What to do: see that the agent runs.
Then also for the end of the pause.
  Paused by eve.

Its runs, newest first:
  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node did not answer: connect ECONNREFUSED 10.0.0.7:7430`);
  });

  test('shows the number of consecutive failures once', () => {
    const host = { state: HostState.BACKING_OFF, failuresInARow: 3 };
    const text = why({ host, waits: [{ cause: WaitCause.BACKOFF, message: '3 runs in a row have failed' }] });
    expect(text.match(/in a row/g)).toHaveLength(1);
  });

  test('shows the position of a queued host', () => {
    const host = { state: HostState.QUEUED, stateSince: fromNoon(-3), queuePlace: 12 };
    const waits = [{ cause: WaitCause.TURN, message: '11 hosts are before it in the queue' }];
    const text = why({ host, waits });
    expect(text).toContain('n1.example.net waits for its turn (#12), for 3 s, since 11:59:57.');
    expect(text).toContain('It waits for its turn.\n  11 hosts are before it in the queue.');
    expect(text).toContain('No run of it is known.');
  });

  test('shows the step and duration of a running host', () => {
    const host = { state: HostState.RUNNING, stateSince: fromNoon(-3), step: Step.HELPER };
    const runs = [{ startedAt: fromNoon(-3), duration: toDuration(3_000), lastStep: Step.HELPER }];
    const text = why({ host, runs, waits: [{ cause: WaitCause.HELPER, until: fromNoon(7) }] });
    expect(text).toContain('n1.example.net is being worked on at HELPER, for 3 s, since 11:59:57.');
    expect(text).toContain('It waits for the helper, for 7 s more, until 12:00:07.');
    expect(text).toContain('  11:59:57  goes on for 3 s, at HELPER');
  });

  test('shows no waits for a confirmed and released host', () => {
    const confirmed = { confirmation: Confirmation.CONFIRMED, confirmationAt: fromNoon(-60) };
    const runs = [
      { startedAt: fromNoon(-90), duration: toDuration(1_000), outcome: Outcome.PROVISIONED, ...confirmed },
    ];
    const text = why({ host: { state: HostState.RELEASED, stateSince: fromNoon(-5) }, runs });
    expect(text).toContain('n1.example.net is not known at present: it was released 5 s ago, at 11:59:55.\n');
    expect(text).toContain('It waits for nothing: it is done with.');
    expect(text).toContain(
      '    configured and restarted\n    it came up with that configuration 1 min ago, at 11:59:00',
    );
  });

  test.each([
    [Confirmation.MISSED, 'it did not say in time that it came up; given up 1 min ago, at 11:59:00'],
    [
      Confirmation.PENDING,
      'its word on the restart is missing; it has still to say that it came up (until 11:59:00)',
    ],
  ])('shows the confirmation state of a held host (%s)', (confirmation, said) => {
    const run = {
      outcome: Outcome.PROVISIONED,
      confirmation,
      confirmationAt: fromNoon(-60),
      unsettled: true,
    };
    expect(why({ host: { state: HostState.HELD }, runs: [run] })).toContain(said);
  });

  test('marks a wait whose deadline has passed', () => {
    const waits = [{ cause: WaitCause.HOLD, until: fromNoon(-1) }];
    expect(why({ waits })).toContain('It waits for the end of its hold, until 11:59:59, which is now.');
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
    expect(text).toContain(`Its runs, newest first:
  11:59:30  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node did not answer: connect ECONNREFUSED 10.0.0.7:7430
Its runs before the provisioner was started 1 min ago, at 11:59:00:
  11:58:50  broken off, last step CONFIGURE
    the provisioner ended while it went on
  11:55:55  PROVISIONED after 2 s, last step IDENTIFY
    configured and restarted
    nothing was heard of whether it came up`);
    const [, ...earlier] = response.runs;
    expect(why({ ...response, runs: earlier })).not.toContain('newest first');
    const details = hostDetails(GetHostResponse.create(response), plainView).join('\n');
    expect(details).toMatch(
      /restarted +the provisioner, 1 min ago, at 11:59:00; what started before is told by/,
    );
    expect(details).toMatch(/11:58:50 +broken off +CONFIGURE/);
  });

  test('does not repeat the message of consecutive identical failures', () => {
    const other = { ...unreachable, message: 'read ECONNRESET' };
    const cut = { ...unreachable, message: 'connect ECONNREFUSED 10...' };
    const text = why({ runs: [unreachable, cut, other, unreachable] });
    expect(text).toContain(`  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node did not answer: connect ECONNREFUSED 10.0.0.7:7430
  11:55:55  FAILED UNREACHABLE after 2 s, as above
  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node did not answer: read ECONNRESET
  11:55:55  FAILED UNREACHABLE after 2 s, last step IDENTIFY
    the node did not answer: connect`);
  });

  test('shows the first and last line of multi-line helper output', () => {
    const message = 'the helper exited with code 1: Traceback:\n  File "a.py"\n\nKeyError: rack';
    const text = why({ runs: [{ ...unreachable, reason: 'HELPER_EXIT', message }] });
    expect(text).toContain(
      '\n    the helper ended with an error: the helper exited with code 1: Traceback: … KeyError: rack',
    );
  });

  test('spells out a cancellation, and omits a description that equals the message', () => {
    const cancelled = { ...unreachable, outcome: Outcome.CANCELLED, reason: '', message: 'BREAKER' };
    const empty = { ...unreachable, reason: 'HELPER_EMPTY', message: 'the helper printed nothing' };
    const text = why({ runs: [cancelled, empty] });
    expect(text).toContain('    stopped before the node was configured: the helper fails for every node\n');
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
    const tall = why({ waits: waits(8), runs: all }, 60).split('\n');
    expect(tall.length).toBeLessThanOrEqual(23);
    expect(tall.at(-1)).toBe('  … and 4 more: slipway host n1.example.net');
    expect(why({ waits: waits(30), runs: all }, 60)).toContain('… and 7 more');
    expect(why({ waits: waits(30), runs: all })).toContain('… and 3 more');
  });

  test('shows a pending confirmation once for consecutive runs', () => {
    const pending = { ...unreachable, confirmation: Confirmation.PENDING };
    const missed = { ...unreachable, confirmation: Confirmation.MISSED };
    const text = why({ runs: [pending, pending, missed] });
    expect(text.match(/it has still to say/g)).toHaveLength(1);
    expect(text.match(/it did not say in time/g)).toHaveLength(1);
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
    expect(why({ waits: [{ cause }] })).toMatch(/\nIt waits for (the|its|a|this|signing) /);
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
waits for    the end of its hold, in 30 s, at 12:00:30
address      10.0.0.7:7430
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
    expect(why({ host: { state: HostState.BACKING_OFF }, runs: [rolledBack] }, 80)).toContain(`
Activation failed and was rolled back 8 s ago, at 11:59:52:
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
