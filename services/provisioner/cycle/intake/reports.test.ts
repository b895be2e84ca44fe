import { describe, expect, it, vi } from 'vitest';
import { newRunId, type RunId } from '../../../../shared/model/identity.ts';
import {
  failure,
  provisioned,
  SchedulerHarness,
  supersededByBoot,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { boot, gone, identity, provisionedEvent, sighted } from '../../../../test/support/node-events.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import type { ProvisionedEvent } from '../../model/node-event.ts';
import type { RecordedRun } from '../../model/node-record.ts';
import type { Outcome } from '../../model/outcome.ts';
import { isOwnRunId, newMarkedRunId } from '../../model/run-id.ts';

const a = identity('a');
const deferred: Outcome = {
  kind: 'DEFERRED',
  cause: 'HELPER_DEFERRED',
  message: 'known',
  retryAfterMs: undefined,
};

class Node extends SchedulerHarness {
  get record() {
    return this.records.get(a);
  }

  get confirmed() {
    return this.sink.of('NODE_CONFIRMED');
  }

  /** Sights a boot, and ends its run as the real runner would. */
  async run(bootNumber: number, outcome: Outcome, over = {}): Promise<RunId> {
    this.intake.handle(sighted(a, bootNumber, over));
    const { runId, task } = this.runs.last;
    if (outcome.kind === 'PROVISIONED')
      this.confirmations.expect({ node: task.node, runId, configurationDigest: 'd1' });
    this.confirmations.runEnded(runId, { provisioned: true, fence: 7n });
    await this.end(outcome);
    return runId;
  }

  /** Reports three times, as snapshots would. */
  async report(bootNumber: number, runId: RunId, over: Partial<ProvisionedEvent> = {}): Promise<void> {
    for (let time = 0; time < 3; time += 1)
      this.intake.handle({ ...provisionedEvent(a, bootNumber, runId), ...over });
    await this.clock.advance(0);
  }
}

describe('a report after the confirmation was missed', () => {
  it.each([0, 1, 2])('is verified and confirmed once, after %i more runs', async (laterRuns) => {
    const node = new Node();
    const runId = await node.run(1, provisioned);
    await node.clock.advance(180_000);
    for (let run = 0; run < laterRuns; run += 1) await node.run(1, failure());
    await node.report(2, runId, { configurationDigest: 'd2' });
    expect(node.confirmed).toEqual([]);
    await node.report(2, runId);
    expect(node.confirmed).toMatchObject([{ runId, onItsOwnWord: false, afterMs: 180_000 }]);
    expect(node.record).toMatchObject({ state: 'CONFIRMED', bootId: boot(2), failures: 0 });
  });
});

it.each(['CONFIGURED', 'PERHAPS_CONFIGURED'] as const)(
  'confirms a failed run that left its node %s, however late',
  async (state) => {
    const node = new Node();
    node.intake.handle(sighted(a));
    const { runId } = node.runs.last;
    await node.end(failure('RPC_FAILED'), undefined, state);
    await node.clock.advance(3_000_000);
    await node.report(2, runId);
    expect(node.confirmed).toMatchObject([{ runId, onItsOwnWord: false, afterMs: 3_000_000 }]);
  },
);

describe('a node that confirms an earlier run while a later one is in progress', () => {
  const paused: Outcome = { kind: 'CANCELLED', cause: 'PAUSED' };
  const deferredBriefly: Outcome = {
    kind: 'DEFERRED',
    cause: 'HELPER_DEFERRED',
    message: '',
    retryAfterMs: 1_000,
  };

  async function confirmedDuringRun() {
    const node = new Node();
    node.intake.handle(sighted(a));
    const { runId } = node.runs.last;
    await node.end(failure('RPC_FAILED'), undefined, 'CONFIGURED');
    node.intake.handle(sighted(a));
    await node.report(2, runId);
    return node;
  }

  function expectStillConfirmed(node: Node, cause = 'CONFIGURED') {
    expect(node.record).toMatchObject({ state: 'CONFIRMED', reason: '', expectConfigured: true });
    expect(node.sink.of('HOST_QUEUED')).toHaveLength(2);
    expect(node.sink.of('HOST_RELEASED').at(-1)).toMatchObject({ cause });
  }

  it.each([
    ['superseded', supersededByBoot, 'RELEASED'],
    ['cancelled', paused, 'RELEASED'],
    ['followed by a backoff', deferredBriefly, 'BACKING_OFF'],
  ])('stays confirmed if that run is %s', async (_name, outcome, nextState) => {
    const node = await confirmedDuringRun();
    await node.end(outcome);
    await node.clock.advance(1_000);
    expectStillConfirmed(node);
    expect(node.sink.of('RUN_FINISHED').at(-1)).toMatchObject({ nextState });
  });

  it('stays confirmed if it stops before that run ends', async () => {
    const node = await confirmedDuringRun();
    node.intake.handle(gone(a, 2));
    await node.end(supersededByBoot);
    expectStillConfirmed(node, 'GONE');
  });

  it('stays confirmed if an operator ends the backoff after that run', async () => {
    const node = await confirmedDuringRun();
    await node.end(deferredBriefly);
    node.scheduler.requests.provision({ identity: a, by: 'eve', force: false });
    expectStillConfirmed(node);
  });

  it('is run again if it returns to provisioning mode before that run ends', async () => {
    const node = await confirmedDuringRun();
    node.intake.handle(sighted(a, 3));
    await node.end(supersededByBoot);
    expect(node.record).toMatchObject({ state: 'RUNNING', bootId: boot(3), expectConfigured: false });
  });
});

describe('a report about a run that the record lacks', () => {
  const logged = (over: Partial<RecordedRun>) => {
    const node: Node = new Node({
      findLoggedRun: async (_, runId) => {
        const endedAt = node.clock.now() - 5_000;
        const ended = { outcome: 'PROVISIONED', configurationDigest: 'd1', endedAt } as const;
        return { runId, fence: '7', bootId: boot(1), startedAt: 0, ...ended, ...over };
      },
    });
    return node;
  };

  it('is verified and confirmed once if the event log has the run', async () => {
    const node = logged({});
    await node.report(2, newRunId());
    expect(node.confirmed).toMatchObject([{ onItsOwnWord: false, afterMs: 5_000 }]);
  });

  it.each<Partial<RecordedRun>>([
    { configurationDigest: 'd2' },
    { configurationDigest: '' },
    { confirmation: 'CONFIRMED' },
    { confirmation: 'ACTIVATION_FAILED' },
  ])('is not confirmed if the logged run has %j', async (over) => {
    const node = logged(over);
    await node.report(2, newRunId());
    expect(node.confirmed).toEqual([]);
  });

  it.each(['unknown', 'queued'])('is confirmed once, as self-reported, if the node is %s', async (state) => {
    const node = new Node({ workers: 0 });
    if (state === 'queued') node.intake.handle(sighted(a));
    await node.report(2, newRunId());
    expect(node.confirmed).toMatchObject([{ onItsOwnWord: true, afterMs: undefined }]);
    expect(node.record).toMatchObject({ state: 'CONFIRMED', bootId: boot(2), address: '192.0.2.1:7430' });
  });

  it.each<[string, Outcome]>([
    ['FAILED', failure('HELPER_EXIT')],
    ['FAILED', failure('UNREACHABLE')],
    ['DEFERRED', deferred],
    ['SHUT_DOWN', { kind: 'SHUT_DOWN', message: '' }],
    ['AWAITING_CONFIRMATION', provisioned],
  ])('leaves a %s node as it is, with one lookup and one warning', async (state, outcome) => {
    const findLoggedRun = vi.fn(async () => undefined);
    const node = new Node({ findLoggedRun });
    await node.run(1, outcome);
    const runId = newRunId();
    await node.report(2, runId);
    findLoggedRun.mockClear();
    await node.report(2, runId);
    expect([node.confirmed, node.record?.state, node.record?.bootId]).toEqual([[], state, boot(1)]);
    expect(node.warnings).toMatchObject([{ event: 'report_rejected', run_id: runId }]);
    expect(findLoggedRun).not.toHaveBeenCalled();
  });

  it('does not confirm a node that an operator has reprovisioned', async () => {
    const node = new Node();
    await node.run(1, failure());
    node.events.publish(event('OPERATOR_COMMAND', { identity: a, action: 'REPROVISION', bootId: boot(2) }));
    await node.report(2, newRunId(), { isReplayed: true });
    expect([node.confirmed, node.record?.state]).toEqual([[], 'WAITING']);
  });

  it('confirms a failed node if this site made the run and lost its events', async () => {
    const node = new Node({ isOwnRun: (name, runId) => isOwnRunId('log', name, runId) });
    const lost = newMarkedRunId('log', a);
    await node.run(1, failure());
    await node.report(2, newMarkedRunId('another log', a));
    await node.report(2, newMarkedRunId('log', identity('b')));
    expect(node.record?.state).toBe('FAILED');
    await node.report(2, lost);
    expect(node.record).toMatchObject({ state: 'CONFIRMED', confirmed: { runId: lost } });
  });
});

it('does not confirm a run that has sent no configuration', async () => {
  const node = new Node({ isOwnRun: () => true });
  node.intake.handle(sighted(a));
  const { runId } = node.runs.last;
  await node.report(1, runId);
  await node.end(failure('HELPER_EXIT'));
  await node.report(2, runId, { configurationDigest: '' });
  expect([node.confirmed, node.record?.state]).toEqual([[], 'FAILED']);
});

it.each(['before', 'after'])('stops waiting for a run that is rolled back %s it ends', async (order) => {
  const node = new Node();
  if (order === 'after') await node.run(1, provisioned);
  else node.intake.handle(sighted(a));
  const { runId, task } = node.runs.last;
  if (order === 'before') node.confirmations.expect({ node: task.node, runId, configurationDigest: 'd1' });
  node.intake.handle({ ...sighted(a, 2), activationFailure: { runId, message: 'no nginx' } });
  expect(node.confirmations.pending).toBe(0);
  await node.report(3, runId);
  expect([node.sink.of('ACTIVATION_FAILED').length, node.confirmed]).toEqual([1, []]);
});

it.each([
  { stopped: 1, reporting: 2, state: 'CONFIRMED' },
  { stopped: 2, reporting: 2, state: 'SHUT_DOWN' },
  { stopped: 2, reporting: 3, state: 'CONFIRMED' },
])('is $state if boot $reporting confirms a run after boot $stopped was shut down', async (each) => {
  const node = new Node();
  const runId = await node.run(1, provisioned);
  node.events.publish(
    event('OPERATOR_COMMAND', { identity: a, action: 'SHUTDOWN', bootId: boot(each.stopped) }),
  );
  await node.report(each.reporting, runId);
  expect([node.confirmed.length, node.record?.state]).toEqual([1, each.state]);
});

describe('a confirmed node', () => {
  async function confirmedNode() {
    const node = new Node();
    const runId = await node.run(1, provisioned);
    await node.report(2, runId);
    await node.clock.advance(120_000);
    return { node, runId };
  }

  it.each([
    { how: 'a new boot', bootNumber: 4, over: {}, state: 'CONFIRMED' },
    { how: 'a new boot, in a snapshot', bootNumber: 4, over: { isReplayed: true }, state: 'CONFIRMED' },
    { how: 'the same boot', bootNumber: 2, over: {}, state: 'CONFIRMED' },
    { how: 'the same boot, in a snapshot', bootNumber: 2, over: { isReplayed: true }, state: 'DEFERRED' },
    { how: 'another digest', bootNumber: 4, over: { configurationDigest: 'd2' }, state: 'DEFERRED' },
  ] as const)('is $state if it reports from $how after another machine was deferred', async (each) => {
    const { node, runId } = await confirmedNode();
    await node.run(3, deferred, { address: '192.0.2.9:7430' });
    node.intake.handle(gone(a, 3));
    await node.report(each.bootNumber, runId, each.over);
    const isBack = each.state === 'CONFIRMED';
    expect(node.record).toMatchObject({ state: each.state, address: `192.0.2.${isBack ? 1 : 9}:7430` });
    expect([node.confirmed.length, node.sink.of('NODE_RECONFIRMED').length]).toEqual([1, Number(isBack)]);
  });

  it.each([
    ['SHUTDOWN', 'SHUT_DOWN'],
    ['REPROVISION', 'WAITING'],
  ] as const)('is confirmed again after %s only by a new boot', async (action, state) => {
    const { node, runId } = await confirmedNode();
    node.events.publish(event('OPERATOR_COMMAND', { identity: a, action, bootId: boot(2) }));
    await node.report(2, runId);
    expect(node.record?.state).toBe(state);
    await node.report(3, runId);
    expect(node.record).toMatchObject({ state: 'CONFIRMED', returnRequested: undefined });
  });

  it.each([
    ['SHUTDOWN', 'SHUT_DOWN'],
    ['REPROVISION', 'WAITING'],
  ] as const)(
    'is not confirmed again after %s by the retained report of an earlier boot',
    async (action, state) => {
      const { node, runId } = await confirmedNode();
      await node.report(3, runId);
      node.events.publish(event('OPERATOR_COMMAND', { identity: a, action, bootId: boot(3) }));
      await node.report(2, runId, { isReplayed: true, at: node.clock.now() - 60_000 });
      expect(node.record?.state).toBe(state);
      await node.report(4, runId, { isReplayed: true, at: node.clock.now() + 60_000 });
      expect(node.record?.state).toBe('CONFIRMED');
    },
  );

  it('is confirmed again while the host of a deferred machine counts its boot as replaced', async () => {
    const node = new Node();
    const runId = await node.run(1, provisioned);
    await node.report(2, runId);
    await node.run(3, { ...deferred, retryAfterMs: 600_000 }, { address: '192.0.2.9:7430' });
    expect(node.record?.state).toBe('DEFERRED');
    await node.report(2, runId);
    expect(node.record).toMatchObject({ state: 'CONFIRMED', address: '192.0.2.1:7430' });
  });

  it('loses the message about its shutdown when it is queued', async () => {
    const { node } = await confirmedNode();
    node.events.publish(event('OPERATOR_COMMAND', { identity: a, action: 'SHUTDOWN', bootId: boot(2) }));
    node.intake.handle(sighted(a, 3));
    expect(node.record).toMatchObject({ state: 'RUNNING', message: '' });
  });

  it('is not replaced by a machine that reports an unknown run', async () => {
    const { node } = await confirmedNode();
    const before = node.record;
    await node.report(9, newRunId());
    expect([node.confirmed.length, node.record]).toEqual([1, before]);
  });

  it.each([
    ['nobody', false],
    ['REPROVISION', true],
    ['PROVISION', true],
    ['RESTART', false],
  ] as const)(
    'is announced to the helper after a request by %s as requested: %s',
    async (action, requested) => {
      const { node, runId } = await confirmedNode();
      if (action !== 'nobody') node.events.publish(event('OPERATOR_COMMAND', { identity: a, action }));
      // The request lasts until the next confirmation.
      await node.run(3, failure());
      const next = await node.run(3, provisioned);
      expect(node.runs.last.task.previous).toMatchObject({ runId, requested });
      await node.report(4, next);
      await node.run(5, deferred);
      expect(node.runs.last.task.previous).toMatchObject({ runId: next, requested: false });
    },
  );
});

it('lets a rejected report add a finding about a service, but not end one', async () => {
  const node = new Node();
  await node.report(2, await node.run(1, provisioned));
  for (const name of ['shop', 'db']) {
    const runId = newRunId();
    await node.report(2, runId, { serviceProblems: [{ name, runId, message: '', problem: 'NOT_STOPPED' }] });
  }
  await node.report(2, newRunId());
  expect(node.record?.confirmed?.serviceProblems).toMatchObject([{ name: 'shop' }, { name: 'db' }]);
});
