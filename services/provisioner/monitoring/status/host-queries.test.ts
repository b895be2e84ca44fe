import { expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { SchedulerHarness } from '../../../../test/support/harnesses/scheduler-harness.ts';
import { defaultContext } from '../../../../test/support/harnesses/waits-harness.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { sampleEvents } from '../../../../test/support/provisioning-events.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import { historyOf } from '../../state/records/history.ts';
import { HostQueries } from './host-queries.ts';

const runs = Array.from({ length: 10 }, () => sampleEvents('a', newRunId()));
const all = runs.flatMap(({ RUN_STARTED, RUN_FINISHED }) => [RUN_STARTED, RUN_FINISHED]);
const newestFirst = runs.map(({ RUN_STARTED }) => RUN_STARTED.runId).reverse();

function details(recorded: ProvisioningEvent[], logged: ProvisioningEvent[], provisioner = 'this') {
  const { clock, scheduler, records } = new SchedulerHarness();
  for (const event of recorded) records.publish(event);
  return new HostQueries({
    clock,
    about: { site: 'lab', provisioner: 'this', version: '', startedAt: clock.now() },
    hostReader: scheduler.hostReader,
    recordOf: records.get,
    pendingConfirmation: () => undefined,
    waitContext: () => defaultContext,
  }).of(identity('a'), historyOf(logged.map((event) => ({ event, at: clock.now(), provisioner }))));
}

it("lists the eight newest runs once each, and prefers the record's version", () => {
  const found = details(all, all.slice(0, -1));
  expect(found?.runs.map(({ runId }) => runId)).toEqual(newestFirst.slice(0, 8));
  expect(found?.runs[0]?.outcome).toBe('PROVISIONED');
});

it('answers from the record alone, or from the log alone if the record was pruned', () => {
  expect(details([], [])).toBeUndefined();
  expect(details(all, [])).toMatchObject({ record: { identity: 'a' }, runs: [{ runId: newestFirst[0] }] });
  expect(details([], all)).toMatchObject({ record: undefined, host: { lastRun: { runId: newestFirst[0] } } });
});

it('marks the runs of other instances as earlier', () => {
  expect(details(all, all)?.runs[0]?.earlier).toBe(false);
  expect(details(all, all, 'that')?.runs[0]?.earlier).toBe(true);
});
