import { describe, expect, it } from 'vitest';
import type { Outcome } from '../../model/outcome.ts';
import {
  afterRun,
  type DispositionPolicy,
  type FailureHistory,
  loopBackoffMs,
  type NextState,
  streakEffect,
} from './disposition.ts';

const policy: DispositionPolicy = { holdMs: 45_000, backoffMaxMs: 600_000, intervalMs: 60_000 };
const middle = () => 0.5;
const noHistory: FailureHistory = { failuresInRow: 0, loopCount: 0, outdated: false };

function nextAfter(outcome: Outcome, history: Partial<FailureHistory> = {}): NextState {
  return afterRun(outcome, { ...noHistory, ...history }, policy, middle);
}

function failed(failuresInRow: number, loopCount = 0): NextState {
  return nextAfter({ kind: 'FAILED', reason: 'UNREACHABLE', message: '' }, { failuresInRow, loopCount });
}

describe('after a run', () => {
  const rows: [string, Outcome, NextState][] = [
    ['PROVISIONED is held', { kind: 'PROVISIONED', unsettled: false }, { state: 'HELD', ms: 45_000 }],
    [
      'unsettled PROVISIONED is held',
      { kind: 'PROVISIONED', unsettled: true },
      { state: 'HELD', ms: 45_000 },
    ],
    ['SHUT_DOWN is held', { kind: 'SHUT_DOWN', message: '' }, { state: 'HELD', ms: 45_000 }],
    [
      'DEFERRED is released',
      { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: undefined },
      { state: 'RELEASED' },
    ],
    [
      'DEFERRED with a zero delay is released, which avoids a busy loop',
      { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 0 },
      { state: 'RELEASED' },
    ],
    [
      'DEFERRED backs off for the requested time',
      { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 90_000 },
      { state: 'BACKING_OFF', ms: 90_000 },
    ],
    [
      'DEFERRED backs off for a day at most',
      { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 1e12 },
      { state: 'BACKING_OFF', ms: 86_400_000 },
    ],
    [
      'DEFERRED by the node is released',
      { kind: 'DEFERRED', cause: 'NODE_DEFERRED', message: '', retryAfterMs: undefined },
      { state: 'RELEASED' },
    ],
    [
      'DEFERRED by the node backs off for the requested time',
      { kind: 'DEFERRED', cause: 'NODE_DEFERRED', message: '', retryAfterMs: 90_000 },
      { state: 'BACKING_OFF', ms: 90_000 },
    ],
    ['UPGRADED is released', { kind: 'UPGRADED', from: '1', to: '2' }, { state: 'RELEASED' }],
    ['SKIPPED_STALE is released', { kind: 'SKIPPED_STALE', message: '' }, { state: 'RELEASED' }],
    [
      'SUPERSEDED by a boot is queued at the tail',
      { kind: 'SUPERSEDED', by: 'BOOT', message: '' },
      { state: 'QUEUED', at: 'TAIL' },
    ],
    [
      'SUPERSEDED by a fence is held for a minute, regardless of the hold setting',
      { kind: 'SUPERSEDED', by: 'FENCE', message: '' },
      { state: 'HELD', ms: 60_000 },
    ],
    [
      'CANCELLED by a pause is queued at the head',
      { kind: 'CANCELLED', cause: 'PAUSED' },
      { state: 'QUEUED', at: 'HEAD' },
    ],
    [
      'CANCELLED by the breaker is queued at the head',
      { kind: 'CANCELLED', cause: 'BREAKER' },
      { state: 'QUEUED', at: 'HEAD' },
    ],
    [
      'CANCELLED as a failed probe is queued at the tail',
      { kind: 'CANCELLED', cause: 'BREAKER', probe: true },
      { state: 'QUEUED', at: 'TAIL' },
    ],
    ['CANCELLED by a release is released', { kind: 'CANCELLED', cause: 'RELEASED' }, { state: 'RELEASED' }],
    ['CANCELLED by a stop is released', { kind: 'CANCELLED', cause: 'STOPPING' }, { state: 'RELEASED' }],
  ];
  for (const [name, outcome, next] of rows) it(name, () => expect(nextAfter(outcome)).toEqual(next));

  it('SUPERSEDED by a boot that has not been sighted is released, because it is unreachable', () => {
    const superseded: Outcome = { kind: 'SUPERSEDED', by: 'BOOT', message: '' };
    expect(nextAfter(superseded, { outdated: true })).toEqual({ state: 'RELEASED' });
    expect(nextAfter(superseded, { outdated: true, failuresInRow: 3 }).state).toBe('BACKING_OFF');
  });
});

describe('after a failed upgrade', () => {
  it('the host is held for a minute the first time, then treated as for other failures', () => {
    const failure: Outcome = { kind: 'UPGRADE_FAILED', reason: 'UPGRADE_RPC_FAILED', message: '' };
    expect([1, 2, 3, 4].map((failuresInRow) => nextAfter(failure, { failuresInRow }))).toEqual([
      { state: 'HELD', ms: 60_000 },
      { state: 'RELEASED' },
      { state: 'BACKING_OFF', ms: 120_000 },
      { state: 'BACKING_OFF', ms: 240_000 },
    ]);
  });
});

describe('after consecutive failures', () => {
  it('the host is released the first two times', () => {
    expect([failed(1), failed(2)]).toEqual([{ state: 'RELEASED' }, { state: 'RELEASED' }]);
  });

  it('the backoff starts with the third failure and then doubles', () => {
    expect([3, 4].map((row) => failed(row))).toEqual([
      { state: 'BACKING_OFF', ms: 120_000 },
      { state: 'BACKING_OFF', ms: 240_000 },
    ]);
  });

  it('the backoff has jitter and never exceeds backoff_max', () => {
    const outcome: Outcome = { kind: 'FAILED', reason: 'UNREACHABLE', message: '' };
    const waits = [0, 0.3, 0.999].flatMap((drawn) =>
      [3, 6, 50].map((failuresInRow) => {
        const next = afterRun(outcome, { ...noHistory, failuresInRow }, policy, () => drawn);
        return next.state === 'BACKING_OFF' ? next.ms : 0;
      }),
    );
    expect(Math.min(...waits)).toBe(60_000);
    expect(Math.max(...waits)).toBeLessThanOrEqual(600_000);
    expect(new Set(waits).size).toBeGreaterThan(3);
  });

  it('a host superseded by new boots is requeued twice and then backs off', () => {
    const superseded: Outcome = { kind: 'SUPERSEDED', by: 'BOOT', message: '' };
    expect(nextAfter(superseded, { failuresInRow: 2 })).toEqual({ state: 'QUEUED', at: 'TAIL' });
    expect(nextAfter(superseded, { failuresInRow: 3 })).toEqual({ state: 'BACKING_OFF', ms: 120_000 });
  });

  it('a host deferred by its node is released twice and then backs off', () => {
    const deferred: Outcome = {
      kind: 'DEFERRED',
      cause: 'NODE_DEFERRED',
      message: '',
      retryAfterMs: undefined,
    };
    expect(nextAfter(deferred, { failuresInRow: 2 })).toEqual({ state: 'RELEASED' });
    expect(nextAfter(deferred, { failuresInRow: 3 })).toEqual({ state: 'BACKING_OFF', ms: 120_000 });
  });

  it('the delay is the longer of the backoff and the time that the node requested', () => {
    const deferred: Outcome = {
      kind: 'DEFERRED',
      cause: 'NODE_DEFERRED',
      message: '',
      retryAfterMs: 150_000,
    };
    expect(nextAfter(deferred, { failuresInRow: 3 })).toEqual({ state: 'BACKING_OFF', ms: 150_000 });
    expect(nextAfter(deferred, { failuresInRow: 4 })).toEqual({ state: 'BACKING_OFF', ms: 240_000 });
  });

  it('a deferral by the helper adds no backoff', () => {
    const deferred: Outcome = {
      kind: 'DEFERRED',
      cause: 'HELPER_DEFERRED',
      message: '',
      retryAfterMs: undefined,
    };
    expect(nextAfter(deferred, { failuresInRow: 9 })).toEqual({ state: 'RELEASED' });
  });

  it('a provisioning loop backs off from the third return', () => {
    expect(failed(1, 2)).toEqual({ state: 'RELEASED' });
    expect(failed(1, 3)).toEqual({ state: 'BACKING_OFF', ms: 120_000 });
    expect(failed(1, 4)).toEqual({ state: 'BACKING_OFF', ms: 240_000 });
    expect(loopBackoffMs(3, policy, middle)).toBe(120_000);
  });
});

describe('the failure streak', () => {
  const rows: [string, Outcome, 'ADDS' | 'ENDS' | 'KEEPS'][] = [
    ['FAILED', { kind: 'FAILED', reason: 'UNREACHABLE', message: '' }, 'ADDS'],
    ['PROVISIONED', { kind: 'PROVISIONED', unsettled: true }, 'ENDS'],
    ['SHUT_DOWN', { kind: 'SHUT_DOWN', message: '' }, 'ENDS'],
    ['UPGRADED', { kind: 'UPGRADED', from: '1', to: '2' }, 'ENDS'],
    ['UPGRADE_FAILED', { kind: 'UPGRADE_FAILED', reason: 'UPGRADE_LOOP', message: '' }, 'ADDS'],
    [
      'DEFERRED by the helper',
      { kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: undefined },
      'ENDS',
    ],
    [
      'DEFERRED by the node',
      { kind: 'DEFERRED', cause: 'NODE_DEFERRED', message: '', retryAfterMs: 9_000 },
      'ADDS',
    ],
    ['SKIPPED_STALE', { kind: 'SKIPPED_STALE', message: '' }, 'KEEPS'],
    ['CANCELLED', { kind: 'CANCELLED', cause: 'PAUSED' }, 'KEEPS'],
    ['SUPERSEDED by a fence', { kind: 'SUPERSEDED', by: 'FENCE', message: '' }, 'KEEPS'],
    ['SUPERSEDED by a boot', { kind: 'SUPERSEDED', by: 'BOOT', message: '' }, 'ADDS'],
  ];
  for (const [name, outcome, effect] of rows) {
    it(`${effect} with ${name}`, () => expect(streakEffect(outcome)).toBe(effect));
  }
});
