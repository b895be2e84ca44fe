import { expect, test } from 'vitest';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import { type Identity, newRunId } from '../../../shared/model/identity.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { FakeRecords } from '../../../test/support/fakes/fake-records.ts';
import { FakeRuns } from '../../../test/support/fakes/fake-runs.ts';
import { awaitsProof } from '../model/agent-upgrade.ts';
import type { Outcome } from '../model/outcome.ts';
import { upgradeReported } from '../state/records/apply-agent-upgrade.ts';
import type { UpdateOutcome } from './steps/update-run.ts';
import { UpdateWorker } from './update-worker.ts';

const identity = 'n1' as Identity;
const progress = { receivedBytes: 1, totalBytes: 2 };

async function startUpdate(rollout?: string) {
  const clock = new FakeClock();
  const runs = new FakeRuns();
  const records = new FakeRecords(clock);
  records.upsert(identity, () => ({
    state: 'CONFIRMED',
    confirmed: { at: clock.now(), runId: newRunId() },
  }));
  const request = { by: 'operator', force: false, revision: '', rollout, deadline: clock.now() + 600_000 };
  records.publish({ type: 'UPDATE_STARTED', identity, runId: newRunId(), renewal: false, ...request });
  const worker = new UpdateWorker(identity, {
    ...{ recordOf: records.get, events: records, startRun: runs.start, clock, random: () => 0.5 },
    ...{
      owns: () => true,
      receivesReports: () => true,
      isPaused: () => false,
      confirmTimeoutMs: () => 60_000,
    },
    records,
    tracker: { follow: async () => true },
    slots: { update: new Semaphore(1), renewal: new Semaphore(1) },
  });
  void worker.work(false);
  await clock.advance(0);
  const update = () => records.get(identity)?.update;
  const checkIn = (state: Partial<CheckIn>) => {
    records.update(identity, (record) => upgradeReported(record, state as CheckIn, clock.now()));
    worker.wake();
  };
  const endRun = async (outcome: UpdateOutcome) => {
    runs.last.end(outcome as Outcome);
    await clock.advance(0);
  };
  return { clock, runs, records, worker, update, checkIn, endRun };
}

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
    const { clock, runs, records } = await startUpdate();
    runs.last.progress = { step: 'CONFIGURE', wait: undefined, lastError: { code, reason, message: '' } };
    runs.last.end({ kind: 'FAILED', reason: 'RPC_FAILED', message: '' });
    await clock.advance(30_000);
    expect([records.get(identity)?.update?.state, runs.all.length]).toEqual([state, attempts]);
  },
);

test.each([undefined, 'rollout'])(
  'a reported download outlasts the wait, without further attempts (%s)',
  async (rollout) => {
    const { clock, runs, update, checkIn, endRun } = await startUpdate(rollout);
    await endRun({ kind: 'DOWNLOADING', progress });
    for (let report = 0; report < 120; report++) {
      await clock.advance(30_000);
      checkIn({ download: progress });
    }
    expect([update()?.state, runs.all.length]).toEqual(['PENDING', 1]);
    checkIn({});
    await clock.advance(0);
    await endRun({ kind: 'PROVISIONED', unsettled: false });
    expect([update()?.state, runs.all.length]).toEqual(['SENT', 2]);
  },
);

test('a node that goes silent during its download is unreachable', async () => {
  const { clock, update, endRun } = await startUpdate('rollout');
  await endRun({ kind: 'DOWNLOADING', progress });
  await clock.advance(90_000);
  for (let attempt = 0; attempt < 3; attempt++) {
    await clock.advance(15_000);
    await endRun({ kind: 'FAILED', reason: 'UNREACHABLE', message: '' });
  }
  expect(update()).toMatchObject({ state: 'FAILED', reason: 'UNREACHABLE' });
});

test.each([
  [0, 'FAILED'],
  [1, 'PENDING'],
])('a download that gains %i bytes between restarts leaves the update %s', async (gain, state) => {
  const { clock, update, checkIn, endRun } = await startUpdate('rollout');
  for (let start = 0; start < 6; start++) {
    expect(update()?.state).toBe('PENDING');
    await endRun({ kind: 'DOWNLOADING', progress: { receivedBytes: start * gain, totalBytes: 9 } });
    checkIn({});
    await clock.advance(20_000);
  }
  expect(update()?.state).toBe(state);
});

test('an update can be cancelled during its download', async () => {
  const { worker, update, endRun } = await startUpdate('rollout');
  await endRun({ kind: 'DOWNLOADING', progress });
  expect(worker.cancel(update()?.runId ?? newRunId(), 'ann')).toBe(true);
  expect(update()).toMatchObject({ state: 'FAILED', reason: 'CANCELLED' });
});

test('a new agent has a limited time beyond confirm_timeout to stay up', async () => {
  const { clock, records, update, checkIn, endRun } = await startUpdate();
  await endRun({ kind: 'PROVISIONED', unsettled: false });
  const states = [];
  for (const minutes of [6, 2]) {
    checkIn({ agentUnproven: true, updateRunId: update()?.runId });
    await clock.advance(minutes * 60_000);
    states.push(update()?.state);
  }
  expect(states).toEqual(['SENT', 'FAILED']);
  const late = { agentUnproven: true, updateRunId: update()?.runId } as CheckIn;
  const checkIns = [late, { ...late, renewalDue: true }, { ...late, agentUnproven: false }];
  expect(checkIns.map((each) => awaitsProof(records.get(identity), each, clock.now()))).toEqual([
    true,
    false,
    false,
  ]);
});

test.each([
  [1, true, false],
  [1, false, true],
  [60, true, true],
])(
  'a credential has %i min left (due: %s), and a new agent is awaited: %s',
  async (minutes, renewalDue, waits) => {
    const { clock, records, update, checkIn, endRun } = await startUpdate();
    await endRun({ kind: 'PROVISIONED', unsettled: false });
    records.update(identity, () => ({ credentialExpiresAt: clock.now() + minutes * 60_000 }));
    const report = { agentUnproven: true, updateRunId: update()?.runId, renewalDue } as CheckIn;
    checkIn(report);
    expect(awaitsProof(records.get(identity), report, clock.now())).toBe(waits);
  },
);
