import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { boot } from '../../../../test/support/node-events.ts';
import { sampleEvents } from '../../../../test/support/provisioning-events.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { applyEvent, isUnexpectedReturn, type RecordedEvent } from './apply-event.ts';
import { takenOver } from './changes.ts';

const first = sampleEvents('a', newRunId());
const second = sampleEvents('a', newRunId());
const {
  HOST_QUEUED: queued,
  RUN_STARTED: started,
  RUN_FINISHED: provisioned,
  NODE_CONFIRMED: confirmed,
} = first;
const ended = {
  ...provisioned,
  nextState: 'RELEASED',
  nextStateMs: undefined,
  configurationDigest: '',
} as const;
const failed = {
  ...ended,
  outcome: 'FAILED',
  reason: 'UNREACHABLE',
  message: 'refused',
  failuresInRow: 1,
} as const;
const backingOff = { nextState: 'BACKING_OFF', nextStateMs: 500 } as const;
const returned = { ...queued, bootId: boot(3) };
const secondFailed = { ...failed, runId: second.RUN_STARTED.runId };
const done = [queued, started, provisioned, confirmed];

function recordAfter(events: readonly RecordedEvent[], from?: NodeRecord): NodeRecord {
  return events.reduce<NodeRecord | undefined>(
    (record, event) => applyEvent(record, event, 1_000),
    from,
  ) as NodeRecord;
}

const cases: readonly (readonly [string, readonly RecordedEvent[], Partial<NodeRecord>])[] = [
  ['queued', [queued], { state: 'WAITING', address: queued.address }],
  ['started', [queued, started], { state: 'RUNNING' }],
  ['configured', [queued, started, provisioned], { state: 'AWAITING_CONFIRMATION' }],
  ['confirmed and released', [...done, first.HOST_RELEASED], { state: 'CONFIRMED', expectConfigured: true }],
  ['confirmed before its run ends', [queued, started, confirmed, provisioned], { state: 'CONFIRMED' }],
  ['confirmed without a known run', [confirmed], { state: 'CONFIRMED' }],
  [
    'confirmed after its run failed',
    [queued, started, failed, confirmed],
    { state: 'CONFIRMED', reason: '', failures: 0 },
  ],
  [
    'confirmed during a later run that fails',
    [queued, started, failed, queued, second.RUN_STARTED, confirmed, secondFailed],
    { state: 'CONFIRMED' },
  ],
  [
    'run again after a late sighting of its old boot',
    [...done, queued, second.RUN_STARTED, secondFailed],
    { state: 'CONFIRMED', reason: '' },
  ],
  [
    'failed after a return, with its old report repeated',
    [...done, returned, second.RUN_STARTED, secondFailed, confirmed],
    { state: 'FAILED', expectConfigured: false },
  ],
  [
    'silent after its run',
    [queued, started, provisioned, first.CONFIRMATION_MISSED],
    { state: 'FAILED', reason: 'CONFIRMATION_MISSED' },
  ],
  [
    'rolled back',
    [queued, started, provisioned, first.ACTIVATION_FAILED],
    { state: 'FAILED', reason: 'ACTIVATION_FAILED', failures: 1, nextRetryAt: 61_000 },
  ],
  [
    'rolled back before its run ends',
    [queued, started, first.ACTIVATION_FAILED, provisioned],
    { state: 'FAILED', reason: 'ACTIVATION_FAILED', nextRetryAt: 61_000 },
  ],
  [
    'backing off',
    [queued, started, { ...failed, ...backingOff }],
    { state: 'FAILED', message: 'refused', nextRetryAt: 1_500 },
  ],
  [
    'retried',
    [queued, started, { ...failed, ...backingOff }, queued],
    { state: 'WAITING', reason: 'UNREACHABLE', nextRetryAt: undefined },
  ],
  [
    'deferred',
    [queued, started, { ...ended, ...backingOff, outcome: 'DEFERRED' }],
    { state: 'DEFERRED', nextRetryAt: 1_500 },
  ],
  [
    'released during a deferral',
    [
      queued,
      started,
      { ...ended, ...backingOff, outcome: 'DEFERRED' },
      { ...first.HOST_RELEASED, cause: 'OPERATOR' },
    ],
    { state: 'DEFERRED', nextRetryAt: undefined },
  ],
  [
    'shut down',
    [queued, started, { ...ended, outcome: 'SHUT_DOWN' }, { ...first.HOST_RELEASED, cause: 'GONE' }],
    { state: 'SHUT_DOWN' },
  ],
  ['cancelled', [queued, started, { ...ended, outcome: 'CANCELLED' }], { state: 'WAITING' }],
  [
    'deferred after its rollback failed',
    [
      ...[
        queued,
        started,
        provisioned,
        {
          ...first.ACTIVATION_FAILED,
          cause: 'ROLLBACK_FAILED' as const,
          message: 'rollback failed: no nginx',
        },
      ],
      ...[second.RUN_STARTED, { ...secondFailed, outcome: 'DEFERRED' } as const],
    ],
    { state: 'DEFERRED', reason: 'ROLLBACK_FAILED' },
  ],
  [
    'gone from the queue',
    [queued, { ...first.HOST_RELEASED, cause: 'GONE' }],
    { state: 'FAILED', reason: 'NODE_GONE' },
  ],
  [
    'skipped because it is already provisioned',
    [queued, { ...started, fence: 0n }, ended],
    { state: 'WAITING' },
  ],
  [
    'running when an older run ends',
    [queued, started, second.RUN_STARTED, failed],
    { state: 'RUNNING', reason: '' },
  ],
  [
    'failed with unstorable text',
    [queued, started, { ...failed, message: `\0\uD800${'x'.repeat(2_000)}` }],
    { message: `\uFFFD\uFFFD${'x'.repeat(995)}...` },
  ],
];

describe.each(cases)('a node that is %s', (_, events, expected) => {
  it('has the expected record', () => {
    expect(recordAfter(events)).toMatchObject(expected);
  });

  it('keeps its state if its last event is replayed', () => {
    expect(recordAfter(events.slice(-1), recordAfter(events))).toEqual(recordAfter(events));
  });

  it('is not running after a takeover', () => {
    expect(takenOver(recordAfter(events), 2_000).state).not.toBe('RUNNING');
  });
});

it('creates no record for a conflict or a release', () => {
  expect(recordAfter([first.NODE_CONFLICT, first.HOST_RELEASED])).toBeUndefined();
});

it('treats only an unrequested new boot of a confirmed node as an unexpected return', () => {
  const record = recordAfter(done);
  expect(isUnexpectedReturn(record, returned, 2_000)).toBe(true);
  expect(isUnexpectedReturn(record, queued, 2_000)).toBe(false);
  expect(isUnexpectedReturn(record, { ...returned, cause: 'OPERATOR' }, 2_000)).toBe(false);
  expect(isUnexpectedReturn({ ...record, returnRequested: true }, returned, 2_000)).toBe(false);
  expect(isUnexpectedReturn(recordAfter([queued, started, provisioned]), returned, 2_000)).toBe(false);
});

it('treats the boot that was configured as a return if it is sighted long after the confirmation', () => {
  const record = recordAfter(done);
  expect(isUnexpectedReturn(record, queued, 3_600_000)).toBe(true);
  expect(applyEvent(record, queued, 3_600_000)).toMatchObject({ expectConfigured: false });
});

it('accepts a self-reported confirmation of an unknown run unless the node is known to be configured', () => {
  const report = { ...second.NODE_CONFIRMED, onItsOwnWord: true };
  expect(recordAfter([...done, report])).toEqual(recordAfter(done));
  expect(recordAfter([...done, returned, report]).confirmed?.runId).toBe(report.runId);
});

it('keeps its record if a requested return and the start of its run are replayed together', () => {
  const events = [{ ...returned, requestedBy: 'eve' }, second.RUN_STARTED];
  const record = recordAfter([...done, ...events]);
  expect(recordAfter(events, record)).toEqual(record);
});

describe('a refused machine', () => {
  const refused = { ...failed, outcome: 'REFUSED', reason: 'NODE_REFUSED', message: 'not ours' } as const;
  const retried = [queued, started, refused, queued, second.RUN_STARTED];
  const released = { ...first.HOST_RELEASED, cause: 'GONE' } as const;

  it.each([
    { reason: 'UNREACHABLE', lastStep: 'IDENTIFY' },
    { reason: 'RPC_FAILED', lastStep: 'GET_INVENTORY' },
    { outcome: 'DEFERRED', reason: '', cause: 'NODE_DEFERRED', lastStep: 'GET_JWT' },
  ] as const)('stays refused if it is deleted, and its retry ends with %j', (end) => {
    expect(recordAfter([...retried, { ...secondFailed, ...end }, queued, released])).toMatchObject({
      state: 'REFUSED',
      message: 'not ours',
    });
  });

  it.each([
    { reason: 'UNREACHABLE', lastStep: 'CONFIGURE' },
    { reason: 'TOKEN_INVALID', lastStep: 'GET_JWT' },
  ] as const)('fails if its retry ends with %j', (end) => {
    expect(recordAfter([...retried, { ...secondFailed, ...end }])).toMatchObject({
      state: 'FAILED',
      reason: end.reason,
    });
  });
});
