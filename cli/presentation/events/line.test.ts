import { describe, expect, test } from 'vitest';
import {
  BindingChange,
  Event,
  EventType,
  Gap,
  GapReason,
  OperatorAction,
  QueueCause,
  ReleaseCause,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { HostState, Outcome, Step, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { eventTypesFor } from '../../../shared/model/event-types.ts';
import { sampleProblem } from '../../../test/support/provisioning-events.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { formatPosition, parsePosition } from '../../options/log-position.ts';
import { enumNames } from '../text/enum-name.ts';
import { eventLine, gapLine } from './line.ts';

type Details = NonNullable<Parameters<typeof Event.create>[0]>['details'];

const seconds = (count: number) => toDuration(count * 1000);

const events: readonly (readonly [keyof typeof EventType, Details, string])[] = [
  [
    'HOST_QUEUED',
    { $case: 'hostQueued', value: { cause: QueueCause.NEW_BOOT, address: '10.0.0.7:1' } },
    'new boot, at 10.0.0.7:1',
  ],
  [
    'HOST_DROPPED',
    { $case: 'hostDropped', value: { count: 12n, examples: ['a', 'b'] } },
    '12 hosts dropped because the queue was full: a, b',
  ],
  [
    'HOST_RELEASED',
    { $case: 'hostReleased', value: { cause: ReleaseCause.GONE, message: 'the lease expired' } },
    'the lease expired',
  ],
  [
    'RUN_STARTED',
    { $case: 'runStarted', value: { address: '10.0.0.7:1', failuresInARow: 2 } },
    'at 10.0.0.7:1, after 2 failures in a row',
  ],
  [
    'STEP_COMPLETED',
    { $case: 'stepCompleted', value: { step: Step.HELPER, tries: 2, duration: seconds(1.5) } },
    'DECIDE in 1.5 s, 2 attempts',
  ],
  [
    'STEP_FAILED',
    {
      $case: 'stepFailed',
      value: {
        step: Step.CONFIGURE,
        attempt: 1,
        code: 'UNAVAILABLE',
        reason: 'STOPPING',
        message: 'refused',
        willRetry: true,
        duration: seconds(2),
      },
    },
    'CONFIGURE, attempt 1 after 2 s: UNAVAILABLE STOPPING: refused; will retry',
  ],
  [
    'RUN_FINISHED',
    {
      $case: 'runFinished',
      value: {
        outcome: Outcome.FAILED,
        reason: 'UNREACHABLE',
        message: 'refused',
        duration: seconds(2),
        nextState: HostState.BACKING_OFF,
        nextStateUntil: fromNoon(240),
        failuresInARow: 3,
      },
    },
    'FAILED UNREACHABLE in 2 s, 3 failures in a row: refused; then backing off until 12:04:00',
  ],
  [
    'NODE_CONFIRMED',
    { $case: 'nodeConfirmed', value: { onItsOwnWord: true, after: seconds(3) } },
    'confirmed 3 s after its run, self-reported',
  ],
  [
    'CONFIRMATION_MISSED',
    { $case: 'confirmationMissed', value: { timeout: seconds(120) } },
    'no confirmation within 2 min',
  ],
  [
    'PROVISION_LOOP',
    { $case: 'provisionLoop', value: { times: 3, within: seconds(3600), until: fromNoon(60) } },
    'returned to provisioning mode 3 times within 1 h; backing off until 12:01:00',
  ],
  [
    'NODE_CONFLICT',
    { $case: 'nodeConflict', value: { address: 'a:1', newcomerAddress: 'b:1' } },
    'identity conflict: kept a:1, rejected b:1',
  ],
  ['PAUSED', { $case: 'paused', value: { by: 'eve', message: 'switch' } }, 'by eve: switch'],
  ['RESUMED', { $case: 'resumed', value: { by: '', message: '' } }, ''],
  [
    'PROBLEM_STARTED',
    { $case: 'problemStarted', value: { ...sampleProblem, members: [] } },
    'CRITICAL STORE_UNWRITABLE: no space',
  ],
  [
    'PROBLEM_ENDED',
    { $case: 'problemEnded', value: { ...sampleProblem, members: [] } },
    'STORE_UNWRITABLE: data_dir',
  ],
  [
    'BREAKER_OPENED',
    { $case: 'breakerOpened', value: { failures: 20, reason: 'HELPER_EXIT', message: 'exit code 3' } },
    'runs are suspended because the helper failed 20 times in a row: HELPER_EXIT: exit code 3',
  ],
  [
    'BREAKER_CLOSED',
    { $case: 'breakerClosed', value: { after: seconds(90) } },
    'the helper recovered after 1 min 30 s',
  ],
  [
    'ACTIVATION_FAILED',
    {
      $case: 'activationFailed',
      value: {
        reason: 'ACTIVATION_FAILED',
        message: 'hooks.check failed\nno nginx',
        failuresInARow: 2,
        nextAttemptAt: fromNoon(60),
      },
    },
    'rolled back, 2 failures in a row: hooks.check failed | no nginx; next attempt at 12:01:00',
  ],
  [
    'OPERATOR_COMMAND',
    { $case: 'operatorCommand', value: { action: OperatorAction.REPROVISION, by: 'eve', unsettled: true } },
    'reprovision by eve; the result is unknown',
  ],
  [
    'UPDATE_STARTED',
    { $case: 'updateStarted', value: { renewal: true, credentials: ['TLS_CERTIFICATE'], cause: 'MISSING' } },
    'renewal of the TLS certificate: MISSING',
  ],
  [
    'NODE_RECONFIRMED',
    { $case: 'nodeReconfirmed', value: { address: 'a:1', configurationDigest: 'ab' } },
    'the record now follows the run that the node reports, at a:1',
  ],
  [
    'NODE_RECONFIRMED',
    { $case: 'nodeReconfirmed', value: { address: '10.0.0.7:7430' } },
    'back with its confirmed configuration, at 10.0.0.7:7430',
  ],
  [
    'ADDRESS_CHANGED',
    { $case: 'addressChanged', value: { address: '10.0.0.8:0', previousAddress: '10.0.0.7:0' } },
    'now at 10.0.0.8:0, was at 10.0.0.7:0',
  ],
  ['NODE_CHANGED', { $case: 'nodeChanged', value: {} }, ''],
  [
    'WEBHOOK_SKIPPED',
    { $case: 'webhookSkipped', value: { by: 'eve', webhook: 'cmdb', eventId: 'e1' } },
    'event e1 of webhook cmdb skipped by eve',
  ],
  [
    'BINDING_CHANGED',
    {
      $case: 'bindingChanged',
      value: { change: BindingChange.APPROVED, nodeKey: 'SHA256:b', previousNodeKey: 'SHA256:a', by: 'eve' },
    },
    'approved by eve: SHA256:b, was SHA256:a',
  ],
  [
    'BINDING_CHANGED',
    { $case: 'bindingChanged', value: { change: BindingChange.FORGOTTEN, previousNodeKey: 'SHA256:a' } },
    'forgotten after silence: was SHA256:a',
  ],
  [
    'ROLLOUT_COMMAND',
    {
      $case: 'rolloutCommand',
      value: { action: 'STOP', by: 'eve', rollout: 'r1', operation: 'UPDATE', nodes: 3 },
    },
    'stop by eve: update of 3 nodes, rollout r1',
  ],
  ['HOOK_OUTPUT_REQUEST', { $case: 'hookOutputRequest', value: { by: 'eve' } }, 'by eve'],
  ['STORE_EXPORTED', { $case: 'storeExported', value: { by: 'ops-2' } }, 'by ops-2'],
  ['ENROLMENT_OPENED', { $case: 'enrolmentOpened', value: { by: 'eve' } }, 'by eve'],
  [
    'OPERATOR_REVOKED',
    { $case: 'operatorRevoked', value: { by: 'ops-1', holder: 'ops-2', keyHash: 'ab' } },
    'ops-2 revoked by ops-1: ab',
  ],
  [
    'PROFILES_PUBLISHED',
    { $case: 'profilesPublished', value: { by: 'eve', revision: 'ab12', commit: 'cd34' } },
    'revision ab12 (commit cd34) by eve',
  ],
  [
    'PROFILES_PUBLISHED',
    { $case: 'profilesPublished', value: { by: 'eve', revision: 'ab12', change: '01234567-89ab' } },
    'change 01234567 by eve: revision ab12',
  ],
  [
    'CHANGE_UNDONE',
    { $case: 'changeUndone', value: { by: 'eve', change: '01234567-89ab', revision: 'ab12' } },
    'change 01234567 undone by eve: back to revision ab12',
  ],
  [
    'CHANGE_UNDONE',
    {
      $case: 'changeUndone',
      value: { by: 'eve', change: '01234567-89ab', revision: 'ab12', automatic: true },
    },
    'change 01234567 of eve undone automatically: back to revision ab12',
  ],
  [
    'SECRET_SET',
    { $case: 'secretSet', value: { by: 'eve', name: 'pw', node: 'db-1' } },
    'by eve: pw for db-1',
  ],
  ['SECRET_DELETED', { $case: 'secretDeleted', value: { by: 'eve', name: 'pw', node: '' } }, 'by eve: pw'],
  ['TOKEN_ISSUED', { $case: 'tokenIssued', value: { by: 'eve', fingerprint: 'ab' } }, 'by eve: ab'],
  [
    'OPERATOR_ADDED',
    { $case: 'operatorAdded', value: { by: 'ann', holder: 'eve', role: 'admin', keyHash: 'ab' } },
    'eve given the admin role by ann: ab',
  ],
  ['TOKEN_REVOKED', { $case: 'tokenRevoked', value: { by: 'eve', fingerprint: 'ab' } }, 'by eve: ab'],
  ['UPDATE_STARTED', { $case: 'updateStarted', value: { by: 'eve', force: true } }, 'update --force by eve'],
  [
    'UPDATE_FINISHED',
    {
      $case: 'updateFinished',
      value: { state: UpdateState.FAILED, reason: 'HELPER_EXIT', message: 'code 3' },
    },
    'update failed: HELPER_EXIT: code 3',
  ],
  ['UPDATE_CONFIRMED', { $case: 'updateConfirmed', value: { renewal: true } }, 'renewal confirmed'],
  [
    'UPDATE_FAILED',
    { $case: 'updateFailed', value: { reason: 'ACTIVATION_FAILED', message: 'bad\u001b' } },
    'update failed: ACTIVATION_FAILED: bad\\u{1b}',
  ],
];

describe('an event line', () => {
  test.each(events)('%s', (name, details, expected) => {
    const event = Event.create({ type: EventType[name], identity: 'n1', time: fromNoon(0.25), details });
    const before = `12:00:00.250  ${name.padEnd(19)}  n1                        `;
    expect(eventLine(event, plainView)).toBe(`${before}${expected}`.trimEnd());
  });

  test.each([
    [{ state: 'CONFIRMED', profile: 'web', version: '1\u001b' }, 'CONFIRMED, profile web, version 1\\u{1b}'],
    [{ deleted: true }, 'the record was deleted'],
  ])('summarises a changed node: %j', (node, expected) => {
    const details = { $case: 'nodeChanged', value: {} } as const;
    const event = Event.create({ type: EventType.NODE_CHANGED, identity: 'n1', node, details });
    expect(eventLine(event, plainView)).toContain(expected);
  });

  test('is tested for every event type that the provisioner emits', () => {
    const emitted = enumNames(EventType).filter((name) => !name.startsWith('LEADER_'));
    expect(new Set(events.map(([name]) => name))).toEqual(new Set(emitted));
  });

  test('shows the number of an unknown type', () => {
    expect(eventLine(Event.create({ type: 99 as EventType, time: fromNoon(0) }), plainView)).toContain('99');
  });

  test('is truncated and coloured on a terminal', () => {
    const [, , , , , [name, details] = []] = events;
    const event = Event.create({
      type: EventType[name ?? 'PAUSED'],
      identity: 'n1',
      time: fromNoon(0),
      details,
    });
    expect(eventLine(event, { ...plainView, columns: 90, colour: true })).toBe(
      '12:00:00.000  \u001b[33mSTEP_FAILED        \u001b[0m  n1                        CONFIGURE, attempt 1 after 2…',
    );
  });

  test.each(events.filter(([name]) => eventTypesFor('audit').some((type) => type === name)))(
    'keeps all of the audit event %s within 80 columns',
    (name, details, text) => {
      const event = Event.create({ type: EventType[name], time: fromNoon(-86_400), details });
      const lines = eventLine(event, { ...plainView, columns: 80 }).split('\n');
      expect(lines.join(' ').replaceAll(/ +/g, ' ')).toContain(text);
      expect(lines.filter((line) => line.length > 80)).toEqual([]);
    },
  );

  test('stays on one line and escapes control sequences', () => {
    const value = { step: Step.HELPER, attempt: 1, message: 'a\n\u001b[2Jb' };
    const event = Event.create({ type: EventType.STEP_FAILED, details: { $case: 'stepFailed', value } });
    expect(eventLine(event, plainView)).toContain('a | \\u{1b}[2Jb');
  });
});

describe('a gap line', () => {
  test.each([
    [
      { first: 12n, last: 40n, reason: GapReason.RETENTION },
      'events 12 to 40 are missing: removed by the retention limits',
    ],
    [
      { first: 7n, last: 7n, reason: GapReason.WRITE_FAILED },
      'event 7 is missing: the events were not stored',
    ],
    [
      { logId: 'old', first: 9n, last: 0n, reason: GapReason.LOG_REPLACED },
      'the events of log old from 9 on are missing: the event log was replaced',
    ],
  ])('shows the range and the reason (%#)', (gap, expected) => {
    expect(gapLine(Gap.create(gap), plainView)).toContain(expected);
  });
});

describe('the log position parser', () => {
  const logId = '0192f0c0-0000-4000-8000-000000000001';

  test('reads what formatPosition writes', () => {
    expect(parsePosition(formatPosition({ logId, sequence: 42n }))).toEqual({ logId, sequence: 42n });
  });

  test.each(['', '42', `${logId}:`, `${logId}:-1`, `${logId}:9223372036854775808`, `x${logId}:1`])(
    'rejects %j',
    (text) => {
      expect(() => parsePosition(text)).toThrow('Expected LOG_ID:SEQUENCE');
    },
  );
});
