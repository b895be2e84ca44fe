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
} from '../../../../../test/support/harnesses/waits-harness.js';
import { adviceByReason } from '../../../diagnosis/remediation.js';
import type { ReleaseCause } from '../../../model/event.js';
import type { OutcomeKind } from '../../../model/outcome.js';
import type { HostSituation, ShownRun } from './wait.js';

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
      expect(wait?.message).not.toBe('');
    }
  });

  it('also waits for its confirmation if it was provisioned', () => {
    const pending = { run: run({ outcome: 'PROVISIONED', unsettled: true }), until: until + 1 };
    const all = heldAfter('PROVISIONED', {}, { subject: { pending }, under: { pause } });
    expect(causes(all)).toEqual(['HOLD', 'CONFIRMATION']);
    expect(all[1]?.until).toBe(until + 1);
    expect(all[1]?.message).toMatch(/reply to Restart was lost/);
    expect(messages(heldAfter('PROVISIONED', { confirmation: 'CONFIRMED' }))).toMatch(/was confirmed/);
    expect(messages(heldAfter('PROVISIONED', { confirmation: 'MISSED' }))).toMatch(/did not confirm in time/);
  });

  it('reports the outcome of its last run', () => {
    const stopped = messages(heldAfter('SHUT_DOWN', { message: 'scrapped' }));
    expect(stopped).toMatch(
      /requested a shutdown: scrapped.*What to do: Nothing, unless you need the node again/,
    );
    expect(messages(heldAfter('SUPERSEDED', { message: 'a higher fence' }))).toMatch(
      /Another provisioner .*: a higher fence/,
    );
    const failed = heldAfter('UPGRADE_FAILED', { reason: 'UPGRADE_REFUSED', message: 'no repository' });
    expect(messages(failed)).toContain('UPGRADE_REFUSED: no repository');
    expect(messages(failed)).toContain(adviceByReason.UPGRADE_REFUSED);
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

  it('reports the failure count, the last failure and the advice', () => {
    const [wait, ...others] = waits({ situation: backingOff, runs: [run()], past: { failures: 4 } });
    expect(others).toEqual([]);
    expect(wait).toMatchObject({ cause: 'BACKOFF', until });
    expect(wait?.message).toBe(
      '4 runs in a row have failed. The last run failed at IDENTIFY: UNREACHABLE: connect ECONNREFUSED. After this ' +
        `delay, the host is queued if it was sighted recently, and otherwise released. What to do: ${adviceByReason.UNREACHABLE}`,
    );
  });

  it('reports whether the helper or the node deferred it', () => {
    const deferred = (lastStep: ShownRun['lastStep']) =>
      waits({
        situation: backingOff,
        runs: [run({ outcome: 'DEFERRED', reason: '', message: 'rack is not wired', lastStep })],
      });
    expect(causes(deferred('HELPER'))).toEqual(['DEFERRED']);
    expect(messages(deferred('HELPER'))).toMatch(/helper deferred the run: rack is not wired/);
    expect(messages(deferred('CONFIGURE'))).toMatch(/node deferred the run: rack is not wired/);
  });

  it('reports a provisioning loop', () => {
    const loop = { times: 3, withinMs: 3_600_000 };
    const all = waits({
      situation: backingOff,
      runs: [run({ outcome: 'DEFERRED', reason: '' })],
      past: { loop },
    });
    expect(causes(all)).toEqual(['BACKOFF']);
    expect(messages(all)).toMatch(/looping.* 3 times within 1h/);
    expect(causes(waits({ situation: backingOff, past: { loop } }))).toEqual(['BACKOFF']);
  });

  it('also waits for a sighting if stale, and for a pause to end', () => {
    const subject = { isStale: true, lastSightedAt: now - 600_000 };
    const all = waits({ situation: backingOff, runs: [run()], subject, under: { pause } });
    expect(causes(all)).toEqual(['BACKOFF', 'SIGHTING', 'PAUSED']);
    expect(all[1]?.message).toMatch(/last sighted 10m ago/);
  });

  it('reports that no discovery service is connected', () => {
    const all = waits({ situation: backingOff, runs: [run()], under: { discoveryMissing: noDiscovery } });
    expect(causes(all)).toEqual(['BACKOFF', 'SIGHTING']);
    expect(all[1]?.message).toContain(noDiscovery);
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
    expect(wait).toMatchObject({ cause: 'SIGHTING', until: undefined });
    expect(wait?.message).toContain(
      'The next sighting queues the host again; live nodes are sighted every 1m',
    );
    expect(wait?.message).toContain('The node was last sighted 5s ago');
  });

  it.each([
    ['DEFERRED', 'DEFERRED'],
    ['FAILED', 'BACKOFF'],
  ] as const)('also waits for the delay that its record holds after a %s run', (outcome, cause) => {
    const all = waits({ situation: afterRelease, runs: [run({ outcome })], past: { nextRetryAt: until } });
    expect(all).toMatchObject([{ cause: 'SIGHTING' }, { cause, until }]);
  });

  it('reports each outcome', () => {
    const texts: Partial<Record<OutcomeKind, RegExp>> = {
      UPGRADED: /was upgraded from 1 to 2 and restarts/,
      SHUT_DOWN: /requested a shutdown/,
      DEFERRED: /node deferred the run/,
      SKIPPED_STALE: /not been sighted for 2 intervals/,
      SUPERSEDED: /superseded: from 1 to 2/,
      CANCELLED: /cancelled: from 1 to 2; this does not count as a failure/,
    };
    for (const [outcome, text] of Object.entries(texts)) {
      const ended = { outcome: outcome as OutcomeKind, reason: '', message: 'from 1 to 2' };
      expect(messages(releasedBy('RUN_FINISHED', ended))).toMatch(text);
    }
  });

  it('reports that a full queue may be dropping its sightings', () => {
    const text = messages(releasedBy('RUN_FINISHED', {}, { under: { queueIsFull: true } }));
    expect(text).toContain('The queue is full (queue_limit 50000), so sightings of new hosts are dropped');
    expect(text).toContain('What to do: Increase queue_limit or workers if the delay is too long');
  });

  it('gets no advice about missing sightings if it was shut down', () => {
    const silent = { subject: { lastSightedAt: now - 600_000 } };
    expect(messages(releasedBy('HOLD_OVER', {}, silent))).toContain('Check that the node is running');
    const stopped = { outcome: 'SHUT_DOWN', reason: '', message: '' } as const;
    expect(messages(releasedBy('HOLD_OVER', stopped, silent))).not.toContain(
      'Check that the node is running',
    );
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
    expect(messages(missed)).toMatch(/did not confirm in time/);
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
    expect(all[1]?.message).toMatch(/may still restart by itself/);
  });

  it('reports a release cause other than the end of a run', () => {
    expect(messages(releasedBy('GONE'))).toMatch(/shut down or its lease expired.*last sighted 5s ago/);
    expect(messages(releasedBy('NOT_SIGHTED'))).toMatch(/last sighting was stale/);
    expect(messages(releasedBy('QUEUE_FULL'))).toMatch(/queue is full \(queue_limit 50000\)/);
    expect(messages(releasedBy('OPERATOR'))).toMatch(/An operator released the host/);
    const neverRun = waits({ situation: afterRelease, past: { released: released('GONE') } });
    expect(causes(neverRun)).toEqual(['SIGHTING']);
  });

  it('gets the advice about missing sightings first if it is stale', () => {
    const [wait] = releasedBy('RUN_FINISHED', {}, { subject: { lastSightedAt: now - 600_000 } });
    expect(wait?.message).toMatch(
      /The node was last sighted 10m ago\. What to do: Check that the node is running and reporting/,
    );
    expect(wait?.message).toContain(adviceByReason.UNREACHABLE);
  });

  it('also waits for an open breaker', () => {
    expect(causes(releasedBy('RUN_FINISHED', {}, { under: { breaker } }))).toEqual(['SIGHTING', 'BREAKER']);
  });

  it('reports a provisioner restart', () => {
    expect(messages(releasedBy(undefined))).toMatch(
      /^The node has not been sighted since the provisioner was restarted\. The last run failed at IDENTIFY/,
    );
    const neverRun = waits({ situation: afterRelease, past: { released: released(undefined) } });
    expect(messages(neverRun)).toMatch(/provisioner was restarted\. The next sighting queues/);
    const interrupted = run({ outcome: undefined, reason: '', message: '', earlier: true });
    const during = waits({
      situation: afterRelease,
      runs: [interrupted, run()],
      past: { released: released(undefined) },
    });
    expect(messages(during)).toMatch(/provisioner was restarted during its last run\. The last run failed/);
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
    expect(messages(held)).toMatch(/^The last run was confirmed/);
  });

  it("follows an operator's shutdown or reprovisioning instead of its confirmed run", () => {
    const runs = [run({ outcome: 'PROVISIONED', reason: '', confirmation: 'CONFIRMED' })];
    const waitsIn = (past: Case['past']) =>
      waits({ situation: afterRelease, runs, past: { released: released('CONFIGURED'), ...past } });
    expect(waitsIn({ state: 'SHUT_DOWN' })).toEqual([]);
    expect(messages(waitsIn({ state: 'WAITING', reprovisionedBy: 'ops' }))).toMatch(
      /^An operator returned the node/,
    );
  });

  it('waits for a pause first, and reports that no discovery service is connected', () => {
    const all = releasedBy('RUN_FINISHED', {}, { under: { pause, discoveryMissing: noDiscovery } });
    expect(causes(all)).toEqual(['PAUSED', 'SIGHTING']);
    expect(all[1]?.message).toMatch(/^No nodes can be sighted: no discovery service is watched/);
  });
});

it.each(Object.entries(adviceByReason))(
  'reports the reason, message and advice after %s',
  (reason, advice) => {
    const upgrade = reason.startsWith('UPGRADE_');
    const failed = run({ outcome: upgrade ? 'UPGRADE_FAILED' : 'FAILED', reason, message: 'some detail' });
    const states: readonly Case[] = [
      { situation: { state: 'RELEASED' }, past: { released: released('RUN_FINISHED') } },
      { situation: { state: 'BACKING_OFF', until } },
      ...(upgrade ? [{ situation: { state: 'HELD', until } as const }] : []),
    ];
    for (const state of states) {
      const [wait] = waits({ ...state, runs: [failed] });
      expect(wait?.message).toContain(`${reason}: some detail`);
      // The advice must come last, because the CLI prints everything after "What to do:" as advice.
      expect(wait?.message.endsWith(`What to do: ${advice}`)).toBe(true);
    }
  },
);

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
    expect(wait?.message).toMatch(/^[A-Z].{20,}[^.]$/);
    expect(wait?.message).not.toContain('undefined');
  }
});
