import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import { provisioned, SchedulerHarness } from '../../../../test/support/harnesses/scheduler-harness.ts';
import { boot, gone, node, provisionedEvent, sighted } from '../../../../test/support/node-events.ts';

const elsewhere = { discovery: 'discovery-2:7412', address: '192.0.2.2:7430' };

it('only emits NODE_CONFLICT for a conflict event', () => {
  const harness = new SchedulerHarness();
  const newcomer = { newcomerAddress: '192.0.2.7:1', newcomerBootId: boot(2) };
  harness.intake.handle({ type: 'CONFLICT', node: node('a'), ...newcomer });
  expect(harness.scheduler.status.queued).toBe(0);
  expect(harness.sink.events).toEqual([
    { type: 'NODE_CONFLICT', identity: 'a', address: '192.0.2.1:7430', bootId: boot(1), ...newcomer },
  ]);
});

describe('a node reported by another discovery service', () => {
  it('takes over if the incumbent does not answer', async () => {
    const harness = new SchedulerHarness();
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name));
    harness.intake.handle(sighted('b', 2, elsewhere));
    await settle();
    await harness.clock.advance(10_000);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toMatchObject(elsewhere);
  });

  it('needs two failed checks to replace a call-home node that has the same address', async () => {
    const harness = new SchedulerHarness();
    const address = '192.0.2.1:0';
    harness.intake.handle(sighted('a', 1, { address }));
    harness.intake.handle(sighted('a', 2, { ...elsewhere, address }));
    await settle();
    expect(harness.runs.last.interruptions).toEqual([]);
    await harness.clock.advance(10_000);
    expect(harness.runs.last.interruptions).toEqual(['SUPERSEDED']);
  });

  it('only causes NODE_CONFLICT if the incumbent answers', async () => {
    const harness = new SchedulerHarness();
    harness.intake.handle(sighted('a'));
    harness.stillThere.push(harness.runs.last.task.node);
    harness.intake.handle(sighted('a', 2, elsewhere));
    await settle();
    expect(harness.runs.last.interruptions).toEqual([]);
    expect(harness.sink.of('NODE_CONFLICT')).toEqual([
      {
        type: 'NODE_CONFLICT',
        identity: 'a',
        address: '192.0.2.1:7430',
        bootId: boot(1),
        newcomerAddress: '192.0.2.2:7430',
        newcomerBootId: boot(2),
      },
    ]);
  });

  it.each([
    ['the same boot with another certificate', sighted('b', 1, { ...elsewhere, certificateSha256: 'ee' })],
    [
      'its shutdown, with another certificate',
      gone('b', 1, 'SHUTDOWN', { ...elsewhere, certificateSha256: 'ee' }),
    ],
    ['that another boot of it is configured', provisionedEvent('b', 2, newRunId(), 'd1', elsewhere)],
  ])('cannot move or remove a live incumbent by reporting %s', async (_name, event) => {
    const harness = new SchedulerHarness();
    harness.intake.handle(sighted('a'));
    const seen = sighted('b', 1, { certificateSha256: 'cc' });
    harness.intake.handle(seen);
    harness.stillThere.push(seen.node);
    harness.intake.handle(event);
    await settle();
    expect(harness.sink.of('NODE_CONFLICT')).toMatchObject([{ newcomerAddress: elsewhere.address }]);
    expect(harness.sink.of('NODE_CONFIRMED')).toEqual([]);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toEqual(seen.node);
  });

  it('is also checked if the same discovery service has restarted', async () => {
    const harness = new SchedulerHarness();
    const { address } = elsewhere;
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name));
    const incumbent = sighted('b', 1, { epoch: 'e2' });
    harness.stillThere.push(incumbent.node);
    harness.intake.handle(incumbent);
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name, 2, { address, epoch: 'e3' }));
    await settle();
    await harness.clock.advance(10_000);
    expect(harness.runs.last.interruptions).toEqual(['SUPERSEDED']);
    expect(harness.sink.of('NODE_CONFLICT')).toMatchObject([{ identity: 'b', newcomerAddress: address }]);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toEqual(incumbent.node);
  });

  it('is accepted if its boot and certificate match the incumbent', async () => {
    const harness = new SchedulerHarness();
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name, 1, { certificateSha256: 'cc' }));
    harness.intake.handle(gone('b', 1, 'SHUTDOWN', { ...elsewhere, certificateSha256: 'cc' }));
    expect(harness.scheduler.status.hosts.QUEUED).toBe(0);
  });

  it('is reported as provisioned if no live node owns its identity', async () => {
    const harness = new SchedulerHarness();
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name));
    harness.intake.handle(provisionedEvent('b', 2, newRunId(), 'd1', elsewhere));
    await settle();
    expect(harness.sink.of('NODE_CONFIRMED')).toEqual([]);
    await harness.clock.advance(10_000);
    expect(harness.sink.of('NODE_CONFIRMED')).toMatchObject([{ identity: 'b' }]);
    expect(harness.records.get(node('b').identity)).toMatchObject({
      address: elsewhere.address,
      bootId: boot(2),
    });
  });

  it('is checked again if the incumbent rebooted during the liveness check', async () => {
    const harness = new SchedulerHarness();
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name));
    harness.intake.handle(sighted('b', 2, elsewhere));
    const rebooted = sighted('b', 3);
    harness.stillThere.push(rebooted.node);
    harness.intake.handle(rebooted);
    await settle();
    await harness.clock.advance(10_000);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toEqual(rebooted.node);
    expect(harness.sink.of('NODE_CONFLICT')).toHaveLength(1);
  });

  it.each([
    ['its discovery service', elsewhere],
    ['its restarted discovery service', { ...elsewhere, epoch: 'e2' }],
  ])('is ignored if %s admitted a later boot during the liveness check', async (_name, source) => {
    const harness = new SchedulerHarness();
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name));
    harness.intake.handle(sighted('b', 2, elsewhere));
    harness.intake.handle(gone('b'));
    const later = sighted('b', 3, source);
    harness.stillThere.push(later.node);
    harness.intake.handle(later);
    await settle();
    await harness.clock.advance(10_000);
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toEqual(later.node);
    expect(harness.sink.of('NODE_CONFLICT')).toEqual([]);
  });

  it('is admitted if the incumbent was released in the meantime', async () => {
    const harness = new SchedulerHarness();
    for (const name of ['a', 'b']) harness.intake.handle(sighted(name));
    harness.intake.handle(sighted('b', 2, elsewhere));
    harness.intake.handle(gone('b'));
    await settle();
    await harness.clock.advance(10_000);
    expect(harness.scheduler.status.hosts.QUEUED).toBe(1);
  });
});

it.each([0, 120_000])(
  "does not pin a confirmed node to its configured boot's certificate if that boot is sighted %i ms later",
  async (laterMs) => {
    const harness = new SchedulerHarness();
    const seen = sighted('a', 1, { source: 'PROBED', certificateSha256: 'cc' });
    const { identity } = seen.node;
    harness.intake.handle(seen);
    await harness.end(provisioned);
    const runId = harness.records.get(identity)?.run?.runId ?? newRunId();
    harness.events.publish({
      type: 'NODE_CONFIRMED',
      identity,
      runId,
      configurationDigest: '',
      onItsOwnWord: false,
      afterMs: 0,
    });
    await harness.clock.advance(laterMs);
    harness.intake.handle(seen);
    expect(harness.records.get(identity)).toMatchObject({ expectConfigured: true, certificateSha256: '' });
  },
);
