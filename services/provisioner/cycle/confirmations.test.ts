import { describe, expect, it } from 'vitest';
import { type Identity, newBootId, newRunId, parseIdentity } from '../../../shared/model/identity.ts';
import type { WithServiceProblems } from '../../../shared/model/installation.ts';
import { FakeClock, settle } from '../../../test/support/fakes/fake-clock.ts';
import { RecordingSink } from '../../../test/support/fakes/recording-sink.ts';
import { RunHarness } from '../../../test/support/harnesses/run-harness.ts';
import type { NodeSource } from '../model/node-event.ts';
import { Confirmations, confirmTimeoutMs } from './confirmations.ts';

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

function harness(
  options: { readonly source?: NodeSource; readonly answer?: Promise<WithServiceProblems> } = {},
) {
  const clock = new FakeClock();
  const sink = new RecordingSink();
  const polls: { fence: bigint; signal: AbortSignal }[] = [];
  const closed = new AbortController();
  const confirmations = new Confirmations({
    signal: closed.signal,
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
  return { clock, sink, polls, confirmations, runId, closed };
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
});

describe('a node that does not report', () => {
  it('is polled after its run ends, and confirmed', async () => {
    const { confirmations, sink, runId, polls, clock } = harness({
      source: 'PROBED',
      answer: Promise.resolve({}),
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
      const { confirmations, runId, sink } = harness({ source: 'PROBED', answer: Promise.resolve({}) });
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
    const { closed, confirmations, runId, clock, polls } = harness({ source: 'PROBED' });
    confirmations.runEnded(runId, provisioned);
    closed.abort();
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

  it('time out after two intervals, or at least ten minutes', () => {
    expect(confirmTimeoutMs(1_000)).toBe(600_000);
    expect(confirmTimeoutMs(450_000)).toBe(900_000);
    expect(confirmTimeoutMs(450_000, 1_000)).toBe(900_000);
    expect(confirmTimeoutMs(60_000, 3_600_000)).toBe(3_900_000);
  });
});
