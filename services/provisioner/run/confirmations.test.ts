import { describe, expect, it, vi } from 'vitest';
import { type Identity, newBootId, newRunId, parseIdentity } from '../../../shared/model/identity.js';
import { FakeClock, settle } from '../../../test/support/fakes/fake-clock.js';
import { RecordingSink } from '../../../test/support/fakes/recording-sink.js';
import { RunHarness } from '../../../test/support/harnesses/run-harness.js';
import type { NodeSource } from '../model/node-event.js';
import type { PastRun } from '../model/past-run.js';
import { Confirmations, confirmTimeoutMs } from './confirmations.js';

const identity = parseIdentity('n1.example.net') as Identity;
const other = parseIdentity('n2.example.net') as Identity;
const digest = 'ab'.repeat(32);
const timeoutMs = 120_000;
const confirmed = {
  type: 'NODE_CONFIRMED',
  identity,
  configurationDigest: digest,
  onItsOwnWord: false,
} as const;

function harness(options: { readonly source?: NodeSource; readonly answer?: Promise<boolean> } = {}) {
  const clock = new FakeClock();
  const sink = new RecordingSink();
  const polls: { fence: bigint; signal: AbortSignal }[] = [];
  const confirmations = new Confirmations({
    clock,
    events: sink,
    timeoutMs: () => timeoutMs,
    pollConfirmation: (_pending, fence, signal) => {
      polls.push({ fence, signal });
      return options.answer ?? new Promise(() => {});
    },
  });
  const runId = newRunId();
  const node = {
    identity,
    bootId: newBootId(),
    address: '192.0.2.1:7430',
    certificateSha256: '',
    source: options.source ?? 'REPORTED',
    discovery: 'discovery:7412',
    epoch: 'e1',
  } as const;
  confirmations.expect({ node, runId, configurationDigest: digest });
  return { clock, sink, polls, confirmations, runId };
}

const provisioned = { provisioned: true, fence: 7n };

describe('a node that starts with a configuration', () => {
  it('is confirmed once despite repeated reports', async () => {
    const { confirmations, sink, runId, clock } = harness();
    confirmations.runEnded(runId, provisioned);
    await clock.advance(1_000);
    for (let time = 0; time < 3; time += 1) {
      confirmations.handleReport({ identity, runId, configurationDigest: digest });
    }
    expect(sink.events).toEqual([{ ...confirmed, runId, afterMs: 1_000 }]);
    expect(confirmations.pending).toBe(0);
  });

  it('can be confirmed before its run has ended', async () => {
    const { confirmations, sink, runId, clock } = harness();
    confirmations.handleReport({ identity, runId, configurationDigest: digest.toUpperCase() });
    confirmations.runEnded(runId, provisioned);
    await clock.advance(timeoutMs);
    expect(sink.events).toEqual([{ ...confirmed, runId, afterMs: 0 }]);
  });

  it('is not confirmed with a different digest or identity', async () => {
    const { confirmations, sink, runId, clock } = harness();
    confirmations.runEnded(runId, provisioned);
    confirmations.handleReport({ identity, runId, configurationDigest: 'cd'.repeat(32) });
    confirmations.handleReport({ identity, runId, configurationDigest: '' });
    confirmations.handleReport({ identity: other, runId, configurationDigest: digest });
    expect(sink.events).toEqual([]);
    await clock.advance(timeoutMs);
    expect(sink.types).toEqual(['CONFIRMATION_MISSED']);
  });

  it('is confirmed once, as self-reported, if the run is unknown', () => {
    const { confirmations, sink } = harness();
    const runId = newRunId();
    confirmations.handleReport({ identity, runId, configurationDigest: digest });
    confirmations.handleReport({ identity, runId, configurationDigest: digest });
    expect(sink.events).toEqual([{ ...confirmed, runId, onItsOwnWord: true, afterMs: undefined }]);
  });

  it('is not confirmed if the run is unknown and acceptUnknownRun is false', () => {
    const { confirmations, sink } = harness();
    confirmations.handleReport({ identity, runId: newRunId(), configurationDigest: digest }, false);
    expect(sink.events).toEqual([]);
  });

  it('is confirmed even if its run failed', async () => {
    const { confirmations, sink, runId, clock } = harness();
    confirmations.runEnded(runId, { provisioned: false, fence: 7n });
    await clock.advance(1_000);
    confirmations.handleReport({ identity, runId, configurationDigest: digest });
    expect(sink.types).toEqual(['NODE_CONFIRMED']);
  });
});

describe('a node that does not confirm in time', () => {
  it('causes CONFIRMATION_MISSED one timeout after its run ends', async () => {
    const { confirmations, sink, runId, clock } = harness();
    await clock.advance(500_000);
    confirmations.runEnded(runId, provisioned);
    await clock.advance(timeoutMs - 1);
    expect(sink.events).toEqual([]);
    await clock.advance(1);
    expect(sink.events).toEqual([{ type: 'CONFIRMATION_MISSED', identity, runId, timeoutMs }]);
  });

  it('causes no event if its run failed', async () => {
    const { confirmations, sink, runId, clock } = harness();
    confirmations.runEnded(runId, { provisioned: false, fence: 7n });
    expect(confirmations.pending).toBe(0);
    await clock.advance(timeoutMs);
    expect(sink.events).toEqual([]);
    expect(confirmations.pending).toBe(0);
  });

  it('is still verified and confirmed if it reports late', async () => {
    const { confirmations, sink, runId, clock } = harness();
    confirmations.runEnded(runId, provisioned);
    await clock.advance(timeoutMs + 60_000);
    confirmations.handleReport({ identity, runId, configurationDigest: 'cd'.repeat(32) });
    confirmations.handleReport({ identity, runId, configurationDigest: digest });
    expect(sink.events.at(-1)).toEqual({ ...confirmed, runId, afterMs: timeoutMs + 60_000 });
    expect(sink.events).toHaveLength(2);
  });
});

describe('a node that does not report', () => {
  it('is polled after its run ends, and confirmed', async () => {
    const { confirmations, sink, runId, polls, clock } = harness({
      source: 'PROBED',
      answer: Promise.resolve(true),
    });
    expect(polls).toEqual([]);
    confirmations.runEnded(runId, provisioned);
    await settle();
    expect(polls.map(({ fence }) => fence)).toEqual([7n]);
    await clock.advance(timeoutMs);
    expect(sink.types).toEqual(['NODE_CONFIRMED']);
  });

  it('is no longer polled after the timeout', async () => {
    const { confirmations, sink, runId, polls, clock } = harness({ source: 'PROBED' });
    confirmations.runEnded(runId, provisioned);
    await clock.advance(timeoutMs);
    expect(polls[0]?.signal.aborted).toBe(true);
    expect(sink.types).toEqual(['CONFIRMATION_MISSED']);
  });

  it('is not polled if its run failed before Configure', () => {
    const { confirmations, runId, polls } = harness({ source: 'PROBED' });
    confirmations.runEnded(runId, { provisioned: false, fence: 7n });
    expect(polls).toEqual([]);
  });

  it('is polled after an incomplete run, because it may restart by itself', async () => {
    for (const incomplete of ['CONFIGURED', 'PERHAPS_CONFIGURED'] as const) {
      const { confirmations, runId, sink } = harness({ source: 'PROBED', answer: Promise.resolve(true) });
      confirmations.runEnded(runId, { provisioned: false, incomplete, fence: 7n });
      await settle();
      expect(sink.types).toEqual(['NODE_CONFIRMED']);
    }
  });
});

describe('a node that reports', () => {
  it('is not polled', () => {
    const { confirmations, runId, polls } = harness();
    confirmations.runEnded(runId, provisioned);
    expect(polls).toEqual([]);
  });
});

describe('confirmations', () => {
  it('cancel their timers and polls when closed', () => {
    const { confirmations, runId, clock, polls } = harness({ source: 'PROBED' });
    confirmations.runEnded(runId, provisioned);
    confirmations.close();
    expect(clock.pendingTimers).toBe(0);
    expect(polls[0]?.signal.aborted).toBe(true);
  });

  it("are pending before a run's first Configure call", async () => {
    const run = new RunHarness();
    let pending = 0;
    await run.runAnd('configure', () => {
      pending = run.confirmations.pending;
    });
    expect(pending).toBe(1);
  });

  it('are not pending for a run that never reaches Configure', async () => {
    const run = new RunHarness();
    run.helper.replies({ configuration: new Map() });
    await run.run();
    expect(run.confirmations.pending).toBe(0);
  });

  it('match the digest that the node computes', async () => {
    const run = new RunHarness();
    const { runId } = await run.run();
    const configurationDigest = run.node.records.get(runId)?.configurationDigest ?? '';
    run.confirmations.handleReport({ identity: run.node.identity, runId, configurationDigest });
    expect(run.sink.of('NODE_CONFIRMED')).toHaveLength(1);
  });

  it('time out after two intervals, or at least a minute', () => {
    expect(confirmTimeoutMs(1_000)).toBe(60_000);
    expect(confirmTimeoutMs(45_000)).toBe(90_000);
    expect(confirmTimeoutMs(45_000, 1_000)).toBe(90_000);
    expect(confirmTimeoutMs(60_000, 3_600_000)).toBe(3_660_000);
  });
});

describe('a node configured by a previous provisioner process', () => {
  async function reportRepeatedly(past: PastRun | undefined) {
    const clock = new FakeClock();
    const sink = new RecordingSink();
    const confirmations = new Confirmations({
      clock,
      events: sink,
      timeoutMs: () => timeoutMs,
      pollConfirmation: () => new Promise(() => {}),
      pastRuns: { isUnsettled: async () => false, find: async () => past },
    });
    const runId = newRunId();
    const report = { identity, runId, configurationDigest: digest };
    confirmations.handleReport(report, false);
    for (let time = 0; time < 3; time += 1) confirmations.handleReport(report);
    await clock.advance(0);
    return { sink, runId, now: clock.now() };
  }

  it('is verified and confirmed once if the event log has the run', async () => {
    const endedAt = new FakeClock().now() - 5_000;
    const { sink, runId } = await reportRepeatedly({
      confirmed: false,
      endedAt,
      configurationDigest: digest,
    });
    expect(sink.events).toEqual([{ ...confirmed, runId, afterMs: 5_000 }]);
  });

  it.each(['cd'.repeat(32), ''])('is not confirmed if that run sent a different digest: %j', async (sent) => {
    const { sink } = await reportRepeatedly({ confirmed: false, endedAt: 0, configurationDigest: sent });
    expect(sink.events).toEqual([]);
  });

  it('is not confirmed twice', async () => {
    expect((await reportRepeatedly({ confirmed: true })).sink.events).toEqual([]);
  });

  it('is confirmed as self-reported if the event log lacks the run', async () => {
    const { sink, runId } = await reportRepeatedly(undefined);
    expect(sink.events).toEqual([{ ...confirmed, runId, onItsOwnWord: true, afterMs: undefined }]);
  });
});

describe('a rollback', () => {
  it.each(['before', 'after'])('is accepted once %s the run ends, and ends the wait', async (order) => {
    const { confirmations, sink, runId, clock } = harness();
    if (order === 'after') confirmations.runEnded(runId, provisioned);
    expect([1, 2].map(() => confirmations.rolledBack(identity, runId))).toEqual([true, false]);
    if (order === 'before') confirmations.runEnded(runId, provisioned);
    await clock.advance(2 * timeoutMs);
    expect([confirmations.pending, sink.events]).toEqual([0, []]);
  });

  it('is accepted after the confirmation was missed', async () => {
    const { confirmations, runId, clock } = harness();
    confirmations.runEnded(runId, provisioned);
    await clock.advance(timeoutMs);
    expect(confirmations.rolledBack(identity, runId)).toBe(true);
  });

  it("is rejected for another node's run, an unknown run and a confirmed run", () => {
    const { confirmations, runId } = harness();
    expect(confirmations.rolledBack(other, runId)).toBe(false);
    expect(confirmations.rolledBack(identity, newRunId())).toBe(false);
    expect(confirmations.pending).toBe(1);
    confirmations.handleReport({ identity, runId, configurationDigest: digest });
    expect(confirmations.rolledBack(identity, runId)).toBe(false);
  });

  it.each([true, false])(
    'reads the event log once for a repeated report (unsettled there: %s)',
    async (unsettled) => {
      const isUnsettled = vi.fn(async () => unsettled);
      const confirmations = new Confirmations({
        clock: new FakeClock(),
        events: new RecordingSink(),
        timeoutMs: () => timeoutMs,
        pollConfirmation: async () => false,
        pastRuns: { find: async () => undefined, isUnsettled },
      });
      const runId = newRunId();
      for (const expected of [unsettled, false]) {
        await confirmations.lookUpRollback(identity, runId);
        expect(confirmations.rolledBack(identity, runId)).toBe(expected);
      }
      expect(isUnsettled).toHaveBeenCalledOnce();
    },
  );
});
