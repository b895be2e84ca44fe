import { describe, expect, it } from 'vitest';
import {
  intervalMs,
  provisioned,
  SchedulerHarness,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { boot, gone, node, sighted } from '../../../../test/support/node-events.ts';
import type { Outcome, UpgradeFailureReason } from '../../model/outcome.ts';

function upgraded(from = '1.0', to = '2.0'): Outcome {
  return { kind: 'UPGRADED', from, to };
}

function upgradeFailed(reason: UpgradeFailureReason = 'UPGRADE_RPC_FAILED'): Outcome {
  return { kind: 'UPGRADE_FAILED', reason, message: 'no such release' };
}

async function upgradedHarness(): Promise<SchedulerHarness> {
  const harness = new SchedulerHarness();
  harness.scheduler.handle(sighted('a'));
  await harness.end(upgraded());
  return harness;
}

describe('a node that was upgraded', () => {
  it('is released, reports both versions, and is run again in its next boot', async () => {
    const harness = await upgradedHarness();
    expect(harness.sink.of('RUN_FINISHED')).toMatchObject([
      {
        outcome: 'UPGRADED',
        reason: '',
        message: 'from 1.0 to 2.0',
        nextState: 'RELEASED',
        failuresInRow: 0,
      },
    ]);
    harness.scheduler.handle({ type: 'UPGRADED', node: node('a', 2) });
    expect(harness.runs.last.task.node.bootId).toBe(boot(2));
    await harness.end(provisioned);
    expect(harness.scheduler.status.hosts.HELD).toBe(1);
  });

  it('reports that the upgrade is unsettled if its result is unknown', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    await harness.end({ kind: 'UPGRADED', from: '1.0', to: '2.0', unsettled: true });
    expect(harness.sink.of('RUN_FINISHED')[0]?.message).toBe(
      'from 1.0 to 2.0; the upgrade is not settled: the next run checks the version',
    );
  });

  it('is not run in its old boot for a minute', async () => {
    const harness = await upgradedHarness();
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle({ type: 'STARTUP', node: node('a') });
    await harness.clock.advance(59_999);
    harness.scheduler.handle(sighted('a'));
    expect(harness.runs.all).toHaveLength(1);
    await harness.clock.advance(1);
    harness.scheduler.handle(sighted('a'));
    expect(harness.runs.all).toHaveLength(2);
  });

  it('is unaffected in its new boot by late events from the old one', async () => {
    const harness = await upgradedHarness();
    harness.scheduler.handle(sighted('a', 2));
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle(sighted('a', 1, { discovery: 'discovery-2:7412' }));
    harness.scheduler.handle(gone('a'));
    expect(harness.runs.last.interruptions).toEqual([]);
    await harness.end(provisioned);
    harness.scheduler.handle(sighted('a'));
    expect(harness.scheduler.status.hosts.HELD).toBe(1);
  });

  it('does not block another node with the same boot ID', async () => {
    const harness = await upgradedHarness();
    harness.scheduler.handle(sighted('b'));
    expect(harness.runs.all).toHaveLength(2);
  });

  it('is readmitted immediately if its new boot was sighted during the run', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle(sighted('a', 2));
    await harness.end(upgraded());
    expect(harness.sink.of('HOST_QUEUED').map(({ cause }) => cause)).toEqual(['ADMITTED', 'ADMITTED']);
    expect(harness.sink.of('HOST_RELEASED')).toHaveLength(1);
    expect(harness.runs.last.task).toMatchObject({ node: { bootId: boot(2) }, fetched: undefined });
  });

  it('is not readmitted while the scheduler is paused', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle(sighted('a', 2));
    harness.scheduler.pause();
    await harness.end(upgraded());
    expect(harness.scheduler.status.hosts.QUEUED).toBe(0);
  });

  it('is released if its new boot has already gone', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    harness.scheduler.handle(sighted('a', 2));
    harness.scheduler.handle(gone('a', 2));
    await harness.end(upgraded());
    expect(harness.sink.of('RUN_FINISHED').at(-1)?.nextState).toBe('RELEASED');
    expect(harness.runs.all).toHaveLength(1);
  });

  it('has its consecutive failures reset', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    await harness.end(upgradeFailed());
    harness.scheduler.handle(sighted('a', 2));
    await harness.end(upgraded());
    harness.scheduler.handle(sighted('a', 3));
    await harness.end(upgradeFailed());
    expect(harness.sink.of('RUN_FINISHED').at(-1)).toMatchObject({ nextState: 'HELD', failuresInRow: 1 });
  });

  it('passes its previous versions to each run until it is provisioned', async () => {
    const harness = new SchedulerHarness();
    const versions: unknown[] = [];
    for (const [index, outcome] of [upgraded('1.0'), upgraded('1.1'), provisioned, upgraded()].entries()) {
      harness.scheduler.handle(sighted('a', index + 1));
      versions.push(harness.runs.last.task.upgradedFrom);
      await harness.end(outcome);
    }
    expect(versions).toEqual([[], ['1.0'], ['1.0', '1.1'], []]);
  });
});

describe('a node whose upgrade failed', () => {
  it('is held for a minute, then released, then backs off', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    await harness.end(upgradeFailed());
    harness.scheduler.handle(sighted('a'));
    expect(harness.runs.all).toHaveLength(1);
    await harness.clock.advance(60_000);
    for (let times = 0; times < 2; times++) {
      harness.scheduler.handle(sighted('a'));
      await harness.end(upgradeFailed('UPGRADE_LOOP'));
    }
    expect(harness.sink.of('RUN_FINISHED')).toMatchObject([
      { reason: 'UPGRADE_RPC_FAILED', message: 'no such release', nextState: 'HELD', nextStateMs: 60_000 },
      { reason: 'UPGRADE_LOOP', nextState: 'RELEASED' },
      { reason: 'UPGRADE_LOOP', nextState: 'BACKING_OFF', nextStateMs: 2 * intervalMs },
    ]);
  });

  it('is retried immediately after a reboot', async () => {
    const harness = new SchedulerHarness();
    harness.scheduler.handle(sighted('a'));
    await harness.end(upgradeFailed());
    harness.scheduler.handle(sighted('a', 2));
    expect(harness.runs.all).toHaveLength(2);
  });
});
