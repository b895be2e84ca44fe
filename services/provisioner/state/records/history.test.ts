import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { boot, identity } from '../../../../test/support/node-events.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import { eventEncoder } from '../../api/convert-event.ts';
import { createHistoryLoader } from '../../api/recorded-events.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import type { LogItem, ReadRange } from '../../model/log-reader.ts';
import { headerOf } from '../events/log/header.ts';

const node = identity('a.example.net');
const [first, second] = [newRunId(), newRunId()];

/** Loads a history from events that are one second apart, starting at 1 s. */
async function historyOf(events: readonly ProvisioningEvent[]) {
  const encode = eventEncoder({ site: 'lab', provisioner: 'that' });
  const items = events.map((each, index): LogItem => {
    const sequence = index + 1;
    const bytes = Buffer.from(encode(each, { sequence, id: '', at: sequence * 1_000 }));
    return { kind: 'EVENT', sequence, bytes, header: headerOf(each) };
  });
  const readOf = async (_: string, { max }: ReadRange) => items.toReversed().slice(0, max);
  const history = await createHistoryLoader({ readOf, flush: async () => {} }, new FakeClock(), {
    warn: () => {},
  })(node);
  return { record: history?.record, runs: [...(history?.runs.values() ?? [])].reverse() };
}

const started = (runId = first) => event('RUN_STARTED', { runId, bootId: boot(2), fence: 7n });
const finished = (runId = first) =>
  event('RUN_FINISHED', {
    runId,
    outcome: 'FAILED',
    reason: 'UNREACHABLE',
    message: 'refused',
    durationMs: 1_500,
    // Release 0.2.0 did not log it.
    lastStep: undefined,
  });

describe('a history loaded from the event log', () => {
  it('lists runs newest first, with their outcomes', async () => {
    const past = await historyOf([
      started(),
      event('STEP_FAILED', { runId: first, step: 'IDENTIFY' }),
      finished(),
      started(second),
      event('STEP_COMPLETED', { runId: second, step: 'RESTART' }),
      event('RUN_FINISHED', { runId: second, outcome: 'PROVISIONED', reason: '', unsettled: true }),
      event('NODE_CONFIRMED', { runId: second }),
    ]);
    expect(past.runs).toMatchObject([
      { runId: second, outcome: 'PROVISIONED', unsettled: true, lastStep: 'RESTART', startedAt: 4_000 },
      { runId: first, fence: '7', bootId: boot(2), startedAt: 1_000, durationMs: 1_500, outcome: 'FAILED' },
    ]);
    expect(past.runs[0]).toMatchObject({ confirmation: 'CONFIRMED', confirmationAt: 7_000 });
    expect(past.runs[1]).toMatchObject({ reason: 'UNREACHABLE', message: 'refused', lastStep: 'IDENTIFY' });
    expect(past.runs[1]?.confirmation).toBeUndefined();
  });

  it('records a missed confirmation', async () => {
    const past = await historyOf([started(), finished(), event('CONFIRMATION_MISSED', { runId: first })]);
    expect(past.runs[0]).toMatchObject({ confirmation: 'MISSED', confirmationAt: 3_000 });
  });

  it('records the last step of an unfinished run', async () => {
    const past = await historyOf([started(), event('STEP_COMPLETED', { runId: first, step: 'GET_JWT' })]);
    expect(past.runs).toMatchObject([{ provisioner: 'that', lastStep: 'GET_JWT' }]);
    expect(past.runs[0]?.outcome).toBeUndefined();
  });

  it('omits a run whose start event has expired', async () => {
    expect((await historyOf([finished(), started(second)]))?.runs.map(({ runId }) => runId)).toEqual([
      second,
    ]);
  });

  it('records the time and cause of the release, and the last address', async () => {
    const location = { address: '192.0.2.7:1', bootId: boot(3) };
    const past = await historyOf([
      event('HOST_QUEUED', { ...location, cause: 'ADMITTED' }),
      started(),
      event('HOST_QUEUED', { ...location, cause: 'CANCELLED' }),
      event('HOST_RELEASED', { cause: 'GONE' }),
    ]);
    expect(past.record).toMatchObject({
      ...location,
      released: { cause: 'GONE', at: 4_000 },
      admittedAt: 1_000,
      lastSightedAt: 1_000,
    });
  });

  it('has no release if the host was queued again afterwards', async () => {
    const past = await historyOf([
      event('HOST_RELEASED', { cause: 'GONE' }),
      event('HOST_QUEUED', { cause: 'ADMITTED' }),
    ]);
    expect(past.record).toMatchObject({ address: '192.0.2.1:7430', released: undefined });
  });

  it('has no record for a node without runs or host events', async () => {
    expect((await historyOf([])).record).toBeUndefined();
    expect((await historyOf([event('NODE_CONFLICT')])).record).toBeUndefined();
  });

  it.each([
    { write: 'succeeds', readAt: 50 },
    { write: 'fails', readAt: 50 },
    { write: 'hangs', readAt: 1_000 },
  ])('is read after $readAt ms if the write of buffered events $write', async ({ write, readAt }) => {
    const clock = new FakeClock();
    const flush = () =>
      new Promise<void>((resolve, reject) => {
        if (write !== 'hangs')
          clock.setTimer(50, () => (write === 'fails' ? reject(new Error('full')) : resolve()));
      });
    const reads: number[] = [];
    const readOf = async () => {
      reads.push(clock.monotonic());
      return [];
    };
    void createHistoryLoader({ readOf, flush }, clock, { warn: () => {} })(node);
    await clock.advance(2_000);
    expect(reads).toEqual([readAt]);
  });

  it('is undefined, with a warning, if the log cannot be read', async () => {
    const warnings: unknown[] = [];
    const error = new Error('damaged');
    const readOf = async () => {
      throw error;
    };
    const warn = (fields: unknown) => warnings.push(fields);
    const loadHistory = createHistoryLoader({ readOf, flush: async () => {} }, new FakeClock(), { warn });
    expect(await loadHistory(node)).toBeUndefined();
    expect(warnings).toEqual([{ event: 'history_load_failed', err: error, identity: node }]);
  });
});
