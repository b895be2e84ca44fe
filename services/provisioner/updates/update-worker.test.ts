import { expect, test } from 'vitest';
import { Semaphore } from '../../../shared/async/semaphore.js';
import { type Identity, newRunId } from '../../../shared/model/identity.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import { FakeRecords } from '../../../test/support/fakes/fake-records.js';
import { FakeRuns } from '../../../test/support/fakes/fake-runs.js';
import { UpdateWorker } from './update-worker.js';

test.each([
  ['', 'ARGUMENT_INVALID', 'FAILED', 1],
  ['', 'STORAGE_FAILED', 'FAILED', 1],
  ['INVALID_ARGUMENT', '', 'FAILED', 1],
  ['OUT_OF_RANGE', '', 'FAILED', 1],
  ['UNIMPLEMENTED', '', 'FAILED', 1],
  ['UNAVAILABLE', '', 'PENDING', 2],
])(
  'a call that fails with the code "%s" and the reason "%s" leaves the update %s, with %i attempts',
  async (code, reason, state, attempts) => {
    const [clock, runs, identity] = [new FakeClock(), new FakeRuns(), 'n1' as Identity];
    const records = new FakeRecords(clock);
    records.upsert(identity, () => ({
      state: 'CONFIRMED',
      confirmed: { at: clock.now(), runId: newRunId() },
    }));
    const request = { by: 'operator', force: false, revision: '', deadline: clock.now() + 600_000 };
    records.publish({ type: 'UPDATE_STARTED', identity, runId: newRunId(), renewal: false, ...request });
    const worker = new UpdateWorker(identity, {
      ...{ recordOf: records.get, events: records, startRun: runs.start, clock, random: () => 0.5 },
      ...{
        owns: () => true,
        receivesReports: () => true,
        isPaused: () => false,
        confirmTimeoutMs: () => 60_000,
      },
      recordWaits: () => expect.fail(),
      tracker: { follow: async () => true },
      slots: { update: new Semaphore(1), renewal: new Semaphore(1) },
    });
    void worker.work(false);
    await clock.advance(0);
    runs.last.progress = { step: 'CONFIGURE', wait: undefined, lastError: { code, reason, message: '' } };
    runs.last.end({ kind: 'FAILED', reason: 'RPC_FAILED', message: '' });
    await clock.advance(30_000);
    expect([records.get(identity)?.update?.state, runs.all.length]).toEqual([state, attempts]);
  },
);
