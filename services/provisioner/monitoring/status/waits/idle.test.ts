import { describe, expect, it } from 'vitest';
import {
  breaker,
  type Case,
  causes,
  messages,
  noDiscovery,
  now,
  pause,
  released,
  run,
  until,
  waits,
} from '../../../../../test/support/harnesses/waits-harness.ts';
import type { ReleaseCause } from '../../../model/event.ts';
import type { OutcomeKind } from '../../../model/outcome.ts';
import type { HostSituation, ShownRun } from './wait.ts';

describe('a held host', () => {
  const held: HostSituation = { state: 'HELD', until };
  const heldAfter = (
    outcome: OutcomeKind,
    over: Partial<ShownRun> = {},
    more: Omit<Case, 'situation'> = {},
  ) => waits({ situation: held, runs: [run({ outcome, reason: '', message: '', ...over })], ...more });

  it('waits for its hold to end after any outcome', () => {
    for (const outcome of ['PROVISIONED', 'SHUT_DOWN', 'UPGRADE_FAILED', 'SUPERSEDED'] as const) {
      const [wait] = heldAfter(outcome);
      expect(wait).toMatchObject({ cause: 'HOLD', until });
      expect(wait?.details).not.toBe('');
    }
  });

  it('also waits for its confirmation if it was provisioned', () => {
    const pending = { run: run({ outcome: 'PROVISIONED', unsettled: true }), until: until + 1 };
    const all = heldAfter('PROVISIONED', {}, { subject: { pending }, under: { pause } });
    expect(causes(all)).toEqual(['HOLD', 'CONFIRMATION']);
    expect(all[1]?.until).toBe(until + 1);
  });

  it('also waits for an open breaker, unless it was provisioned', () => {
    expect(causes(heldAfter('UPGRADE_FAILED', {}, { under: { breaker } }))).toEqual(['HOLD', 'BREAKER']);
    expect(causes(heldAfter('PROVISIONED', {}, { under: { breaker } }))).toEqual(['HOLD']);
  });

  it('also waits for a pause to end', () => {
    expect(causes(heldAfter('UPGRADE_FAILED', {}, { under: { pause } }))).toEqual(['HOLD', 'PAUSED']);
  });
});

describe('a host that is backing off', () => {
  const backingOff: HostSituation = { state: 'BACKING_OFF', until };

  it('waits for its backoff to end', () => {
    const [wait, ...others] = waits({ situation: backingOff, runs: [run()], past: { failures: 4 } });
    expect(others).toEqual([]);
    expect(wait).toMatchObject({ cause: 'BACKOFF', until });
  });

  it('counts the deferral of a looping node as a backoff', () => {
    const loop = { times: 3, withinMs: 3_600_000 };
    const all = waits({
      situation: backingOff,
      runs: [run({ outcome: 'DEFERRED', reason: '' })],
      past: { loop },
    });
    expect(causes(all)).toEqual(['BACKOFF']);
    expect(causes(waits({ situation: backingOff, past: { loop } }))).toEqual(['BACKOFF']);
  });

  it('also waits for a sighting if stale, and for a pause to end', () => {
    const subject = { isStale: true, lastSightedAt: now - 600_000 };
    const all = waits({ situation: backingOff, runs: [run()], subject, under: { pause } });
    expect(causes(all)).toEqual(['BACKOFF', 'SIGHTING', 'PAUSED']);
    expect(all[1]?.details).toMatch(/last sighted 10m ago/);
  });

  it('reports that no discovery service is connected', () => {
    const all = waits({ situation: backingOff, runs: [run()], under: { discoveryMissing: noDiscovery } });
    expect(causes(all)).toEqual(['BACKOFF', 'SIGHTING']);
    expect(all[1]?.details).toContain(noDiscovery);
  });
});

describe('a released host', () => {
  const afterRelease: HostSituation = { state: 'RELEASED' };
  const releasedBy = (
    cause: ReleaseCause | undefined,
    over: Partial<ShownRun> = {},
    more: Omit<Case, 'situation' | 'runs' | 'past'> = {},
  ) => waits({ situation: afterRelease, runs: [run(over)], past: { released: released(cause) }, ...more });

  it('waits for its next sighting', () => {
    const [wait, ...others] = releasedBy('RUN_FINISHED');
    expect(others).toEqual([]);
    expect(wait).toEqual({ cause: 'SIGHTING', details: expect.any(String) });
    expect(wait?.details).toContain('Live nodes are sighted every 1m');
    expect(wait?.details).toContain('last sighted 5s ago');
  });

  it.each([
    ['DEFERRED', 'DEFERRED'],
    ['FAILED', 'BACKOFF'],
  ] as const)('also waits for the delay that its record holds after a %s run', (outcome, cause) => {
    const all = waits({ situation: afterRelease, runs: [run({ outcome })], past: { nextRetryAt: until } });
    expect(all).toMatchObject([{ cause: 'SIGHTING' }, { cause, until }]);
  });

  it('reports that a full queue may be dropping its sightings', () => {
    const text = messages(releasedBy('RUN_FINISHED', {}, { under: { queueIsFull: true } }));
    expect(text).toContain('The queue is full (queue_limit 50000), so sightings of new hosts are dropped');
  });

  it('waits for nothing once confirmed', () => {
    const provisioned = { outcome: 'PROVISIONED', reason: '', message: '' } as const;
    expect(releasedBy('HOLD_OVER', { ...provisioned, confirmation: 'CONFIRMED' })).toEqual([]);
    expect(releasedBy('CONFIGURED', provisioned)).toEqual([]);
  });

  it('waits for its confirmation, and for a sighting if that is missed', () => {
    const provisioned = { outcome: 'PROVISIONED', reason: '', message: '' } as const;
    const pending = { run: run(provisioned), until };
    const all = releasedBy('HOLD_OVER', provisioned, { subject: { pending } });
    expect(all.map((wait) => [wait.cause, wait.until])).toEqual([['CONFIRMATION', until]]);
    const missed = releasedBy('HOLD_OVER', { ...provisioned, confirmation: 'MISSED' });
    expect(causes(missed)).toEqual(['SIGHTING']);
  });

  it('may still confirm if it was configured but not restarted', () => {
    const notRestarted = run({
      reason: 'RPC_FAILED',
      message: 'configured, but not restarted: x',
      lastStep: 'RESTART',
    });
    const all = waits({
      situation: afterRelease,
      runs: [notRestarted],
      past: { released: released('RUN_FINISHED') },
      subject: { pending: { run: notRestarted, until } },
    });
    expect(causes(all)).toEqual(['SIGHTING', 'CONFIRMATION']);
    expect(all[1]?.details).toMatch(/may still restart by itself/);
  });

  it('also waits for an open breaker', () => {
    expect(causes(releasedBy('RUN_FINISHED', {}, { under: { breaker } }))).toEqual(['SIGHTING', 'BREAKER']);
  });

  it('waits for nothing if confirmed before a provisioner restart, unless sighted since', () => {
    const up = { outcome: 'PROVISIONED', reason: '', confirmation: 'CONFIRMED' } as const;
    expect(releasedBy(undefined, up)).toEqual([]);
    const again = waits({ situation: afterRelease, runs: [run(up)], past: { state: 'WAITING' } });
    expect(causes(again)).toEqual(['SIGHTING']);
  });

  it('waits for nothing if it confirmed a run that a crash interrupted', () => {
    const confirmed = { confirmation: 'CONFIRMED', confirmationAt: now - 4_000 } as const;
    const runs = [run({ outcome: undefined, reason: '', message: '', earlier: true, ...confirmed }), run()];
    expect(waits({ situation: afterRelease, runs })).toEqual([]);
    expect(causes(waits({ situation: afterRelease, runs, past: { state: 'WAITING' } }))).toEqual([
      'SIGHTING',
    ]);
    const held = waits({ situation: { state: 'HELD', until }, runs, under: { pause } });
    expect(causes(held)).toEqual(['HOLD']);
  });

  it("follows an operator's shutdown or reprovisioning instead of its confirmed run", () => {
    const runs = [run({ outcome: 'PROVISIONED', reason: '', confirmation: 'CONFIRMED' })];
    const waitsIn = (past: Case['past']) =>
      waits({ situation: afterRelease, runs, past: { released: released('CONFIGURED'), ...past } });
    expect(waitsIn({ state: 'SHUT_DOWN' })).toEqual([]);
    expect(causes(waitsIn({ state: 'WAITING', reprovisionedBy: 'ops' }))).toEqual(['SIGHTING']);
  });

  it('waits for a pause first, and reports that no discovery service is connected', () => {
    const all = releasedBy('RUN_FINISHED', {}, { under: { pause, discoveryMissing: noDiscovery } });
    expect(causes(all)).toEqual(['PAUSED', 'SIGHTING']);
    expect(all[1]?.details).toMatch(/^No nodes can be sighted: no discovery service is watched/);
  });
});

const outcomes: Readonly<Record<OutcomeKind, true>> = {
  PROVISIONED: true,
  UPGRADED: true,
  UPGRADE_FAILED: true,
  SHUT_DOWN: true,
  DEFERRED: true,
  REFUSED: true,
  FAILED: true,
  SKIPPED_STALE: true,
  SUPERSEDED: true,
  CANCELLED: true,
};

it.each(Object.keys(outcomes) as OutcomeKind[])('has a message in every idle state after %s', (outcome) => {
  const runs = [run({ outcome, reason: '', message: 'some detail' })];
  const causes = ['HOLD_OVER', 'RUN_FINISHED', 'GONE', 'NOT_SIGHTED', 'QUEUE_FULL', 'OPERATOR'] as const;
  const states: readonly Case[] = [
    { situation: { state: 'HELD', until }, runs },
    { situation: { state: 'BACKING_OFF', until }, runs },
    ...causes.map((cause) => ({
      situation: { state: 'RELEASED' } as const,
      runs,
      past: { released: released(cause) },
    })),
    { situation: { state: 'RELEASED' }, runs },
  ];
  for (const state of states) {
    const [wait] = waits(state);
    expect(wait?.details).toMatch(/^[A-Z].{20,}[^.]$/);
    expect(wait?.details).not.toContain('undefined');
  }
});
