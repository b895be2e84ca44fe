import { describe, expect, it } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import {
  failure,
  intervalMs,
  provisioned,
  SchedulerHarness,
  supersededByBoot,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import {
  boot,
  gone,
  identity,
  node,
  provisionedEvent,
  sighted,
} from '../../../../test/support/node-events.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import type { HostState } from './admission.ts';
import type { ProvisionParams } from './operator-requests.ts';

const a = identity('a');
const elsewhere = { address: '198.51.100.7:7430', discovery: 'operator', epoch: '' };

function request(over: Partial<ProvisionParams> = {}): ProvisionParams {
  return { identity: a, by: 'ops', force: false, ...over };
}

/** Returns a scheduler whose only worker is busy, so that further hosts are queued. */
function busy(over: ConstructorParameters<typeof SchedulerHarness>[0] = {}): SchedulerHarness {
  const harness = new SchedulerHarness(over);
  harness.intake.handle(sighted('busy'));
  return harness;
}

/** Returns a scheduler in which node `a` is in the given state. */
async function inState(state: HostState): Promise<SchedulerHarness> {
  const harness = state === 'QUEUED' ? busy() : new SchedulerHarness();
  harness.intake.handle(sighted('a'));
  if (state === 'HELD') await harness.end(provisioned);
  if (state === 'BACKING_OFF') {
    await harness.end({ kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 3_600_000 });
  }
  expect(harness.scheduler.hostReader.get(a)?.state).toBe(state);
  return harness;
}

function queueCauses({ sink }: SchedulerHarness): string[] {
  return sink.of('HOST_QUEUED').flatMap((event) => (event.identity === a ? [event.cause] : []));
}

describe('a provision request', () => {
  it('admits and runs an unknown node that has been identified', () => {
    const harness = new SchedulerHarness();
    expect(
      harness.scheduler.requests.provision(
        request({ identified: node('a', 1, elsewhere), addressOverridden: true }),
      ),
    ).toBe('DONE');
    expect(queueCauses(harness)).toEqual(['OPERATOR']);
    expect(harness.runs.last.task).toMatchObject({ node: { address: elsewhere.address } });
    expect(harness.runs.last.task.force).toBeUndefined();
  });

  it('requires Identify for an unknown or held node', async () => {
    expect(new SchedulerHarness().scheduler.requests.provision(request())).toBe('NOT_IDENTIFIED');
    const held = await inState('HELD');
    expect(held.scheduler.requests.provision(request())).toBe('NOT_IDENTIFIED');
    expect(held.scheduler.hostReader.get(a)?.state).toBe('HELD');
  });

  it('ends a backoff without Identify', async () => {
    const harness = await inState('BACKING_OFF');
    expect(harness.scheduler.requests.provision(request())).toBe('DONE');
    expect(queueCauses(harness)).toEqual(['ADMITTED', 'OPERATOR']);
    expect(harness.ran).toEqual(['a', 'a']);
  });

  it('runs a held host again if its node is in provisioning mode', async () => {
    const harness = await inState('HELD');
    harness.intake.handle(gone('a'));
    expect(harness.scheduler.requests.provision(request({ identified: node('a') }))).toBe('DONE');
    expect(harness.ran).toEqual(['a', 'a']);
    expect(harness.runs.open).toHaveLength(1);
  });

  it('keeps the position of a queued host', async () => {
    const harness = await inState('QUEUED');
    harness.intake.handle(sighted('b'));
    expect(harness.scheduler.requests.provision(request({ force: true }))).toBe('DONE');
    expect(queueCauses(harness)).toEqual(['ADMITTED']);
    await harness.end(provisioned);
    expect(harness.runs.last.task).toMatchObject({ node: { identity: 'a' }, force: true });
  });

  it('does not affect a running host', async () => {
    const harness = await inState('RUNNING');
    expect(
      harness.scheduler.requests.provision(
        request({ identified: node('a', 2, elsewhere), addressOverridden: true }),
      ),
    ).toBe('DONE');
    expect(harness.runs.last.interruptions).toEqual([]);
    expect(harness.runs.all).toHaveLength(1);
  });

  it('runs a stale host', async () => {
    const harness = busy();
    harness.intake.handle(sighted('stale'));
    harness.scheduler.requests.provision(request({ identified: node('a') }));
    await harness.clock.advance(5 * intervalMs);
    await harness.end(provisioned);
    expect(harness.ran).toEqual(['busy', 'a']);
    expect(harness.sink.of('RUN_FINISHED').map(({ outcome }) => outcome)).toContain('SKIPPED_STALE');
  });

  it('does not reset the count of consecutive failures', async () => {
    const harness = new SchedulerHarness();
    for (let times = 0; times < 3; times++) {
      harness.intake.handle(sighted('a'));
      await harness.end(failure());
    }
    harness.scheduler.requests.provision(request());
    await harness.end(failure());
    expect(harness.sink.of('RUN_FINISHED').at(-1)).toMatchObject({
      nextState: 'BACKING_OFF',
      failuresInRow: 4,
    });
  });

  it('does not count towards a provisioning loop', async () => {
    const harness = new SchedulerHarness();
    for (let times = 1; times <= 6; times++) {
      harness.scheduler.requests.provision(request({ identified: node('a', times) }));
      await harness.end(provisioned);
    }
    expect(harness.ran).toHaveLength(6);
    expect(harness.sink.of('PROVISION_LOOP')).toEqual([]);
  });

  it('does not count a reprovisioned node towards a provisioning loop', async () => {
    const harness = new SchedulerHarness();
    for (let times = 1; times <= 6; times++) {
      harness.intake.handle(sighted('a', times));
      await harness.end(provisioned);
      harness.events.publish(event('OPERATOR_COMMAND', { identity: a, action: 'REPROVISION' }));
    }
    expect(harness.ran).toHaveLength(6);
    expect(harness.sink.of('PROVISION_LOOP')).toEqual([]);
  });
});

describe('a provision request is rejected', () => {
  it('while the scheduler is paused or stopping', async () => {
    const harness = await inState('BACKING_OFF');
    harness.scheduler.pause();
    expect(harness.scheduler.requests.rejectReason(a)).toBe('PAUSED');
    expect(harness.scheduler.requests.provision(request())).toBe('PAUSED');
    harness.scheduler.resume();
    expect(harness.scheduler.requests.rejectReason(a)).toBeUndefined();
    void harness.scheduler.stop(1_000);
    expect(harness.scheduler.requests.provision(request())).toBe('STOPPING');
    expect(harness.scheduler.hostReader.get(a)?.state).toBe('BACKING_OFF');
  });

  it('if the queue is full, without changing or dropping any host', async () => {
    const harness = new SchedulerHarness({ queueLimit: 1 });
    harness.intake.handle(sighted('a'));
    await harness.end({ kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 3_600_000 });
    harness.intake.handle(sighted('busy'));
    harness.intake.handle(sighted('b'));
    expect(harness.scheduler.requests.provision(request())).toBe('QUEUE_FULL');
    expect(harness.scheduler.hostReader.get(a)?.state).toBe('BACKING_OFF');
    const c = request({ identity: identity('c'), identified: node('c') });
    expect(harness.scheduler.requests.provision(c)).toBe('QUEUE_FULL');
    expect(harness.scheduler.requests.provision(request({ identity: identity('b'), force: true }))).toBe(
      'DONE',
    );
    expect(harness.sink.of('HOST_DROPPED')).toEqual([]);
    expect(harness.sink.of('HOST_RELEASED')).toEqual([]);
  });
});

describe('an operator-supplied address', () => {
  it('overrides the sighted address until the run has ended', async () => {
    const harness = busy();
    harness.scheduler.requests.provision(
      request({ identified: node('a', 1, elsewhere), addressOverridden: true }),
    );
    harness.intake.handle(sighted('a'));
    await harness.end(provisioned);
    expect(harness.runs.last.task.node.address).toBe(elsewhere.address);
    await harness.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    harness.intake.handle(sighted('a'));
    expect(harness.runs.last.task.node.address).toBe(elsewhere.address);
    await harness.end({ kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 60_000 });
    harness.intake.handle(sighted('a'));
    expect(harness.scheduler.hostReader.get(a)?.node.address).toBe(node('a').address);
  });

  it('applies to one boot, which another boot replaces only after a liveness check', async () => {
    const harness = busy();
    const identified = node('a', 1, elsewhere);
    harness.scheduler.requests.provision(request({ identified, addressOverridden: true }));
    harness.stillThere.push(identified);
    harness.intake.handle(sighted('a', 2));
    await settle();
    expect(harness.sink.of('NODE_CONFLICT')).toHaveLength(1);
    expect(harness.scheduler.hostReader.get(a)?.node.address).toBe(elsewhere.address);
    harness.stillThere.pop();
    harness.intake.handle(sighted('a', 2));
    await settle();
    // One failed check may be a stall, so a second one follows.
    expect(harness.scheduler.hostReader.get(a)?.node.address).toBe(elsewhere.address);
    await harness.clock.advance(10_000);
    expect(harness.scheduler.hostReader.get(a)?.node).toEqual(node('a', 2));
    harness.intake.handle(sighted('a', 2, { address: '192.0.2.99:7430' }));
    expect(harness.scheduler.hostReader.get(a)?.node.address).toBe('192.0.2.99:7430');
  });

  it('makes the identified boot current even if it was replaced', async () => {
    const harness = await inState('QUEUED');
    harness.intake.handle(sighted('a', 2));
    harness.scheduler.requests.provision(
      request({ identified: node('a', 1, elsewhere), addressOverridden: true }),
    );
    await harness.end(provisioned);
    expect(harness.runs.last.task.node).toMatchObject({ bootId: boot(1), address: elsewhere.address });
    harness.intake.handle(sighted('a', 1));
    expect(harness.runs.last.interruptions).toEqual([]);
  });
});

describe('a forced provision request', () => {
  it('lasts until a run ends without requeueing the host', async () => {
    const harness = await inState('BACKING_OFF');
    harness.scheduler.requests.provision(request({ force: true }));
    expect(harness.runs.last.task.force).toBe(true);
    await harness.end(supersededByBoot);
    expect(harness.runs.last.task.force).toBe(true);
    await harness.end(provisioned);
    harness.intake.handle(sighted('a', 2));
    expect(harness.runs.last.task.force).toBeUndefined();
  });
});

describe('a release request', () => {
  it.each(['QUEUED', 'HELD', 'BACKING_OFF'] as const)(
    'releases a %s host, and the next sighting admits it again',
    async (state) => {
      const harness = await inState(state);
      expect(harness.scheduler.requests.release(a, 'ops')).toEqual({ previous: state, run: undefined });
      expect(harness.scheduler.hostReader.get(a)).toBeUndefined();
      expect(harness.sink.of('HOST_RELEASED').at(-1)).toMatchObject({ identity: 'a', cause: 'OPERATOR' });
      await harness.clock.advance(4 * 3_600_000);
      harness.intake.handle(sighted('a'));
      expect(harness.scheduler.hostReader.get(a)).toBeDefined();
    },
  );

  it('returns undefined for an unknown host', () => {
    expect(new SchedulerHarness().scheduler.requests.release(a, 'ops')).toBeUndefined();
  });

  it('cancels the active run and releases the host when the run ends', async () => {
    const harness = await inState('RUNNING');
    const released = harness.scheduler.requests.release(a, 'ops');
    expect(harness.runs.last.interruptions).toEqual(['RELEASED']);
    expect(harness.scheduler.hostReader.get(a)?.state).toBe('RUNNING');
    await harness.end({ kind: 'CANCELLED', cause: 'RELEASED' });
    expect(released).toMatchObject({ previous: 'RUNNING', run: { runId: harness.runs.last.runId } });
    expect(await released?.run?.outcome).toBe('CANCELLED');
    expect(harness.scheduler.hostReader.get(a)).toBeUndefined();
    expect(harness.sink.of('RUN_FINISHED').at(-1)?.nextState).toBe('RELEASED');
    expect(harness.sink.of('HOST_RELEASED').map(({ cause }) => cause)).toEqual(['OPERATOR']);
  });

  it.each([provisioned, failure(), supersededByBoot, { kind: 'CANCELLED', cause: 'PAUSED' }] as const)(
    'releases the host if its run ends as $kind',
    async (outcome) => {
      const harness = await inState('RUNNING');
      const released = harness.scheduler.requests.release(a, 'ops');
      harness.intake.handle(sighted('a', 2));
      await harness.end(outcome);
      expect(await released?.run?.outcome).toBe(outcome.kind);
      expect(harness.scheduler.hostReader.get(a)).toBeUndefined();
      expect(harness.scheduler.status.hosts).toEqual({ QUEUED: 0, RUNNING: 0, HELD: 0, BACKING_OFF: 0 });
    },
  );

  it('releases the host even if its node starts with the configuration in the meantime', async () => {
    const harness = await inState('RUNNING');
    harness.scheduler.requests.release(a, 'ops');
    harness.intake.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    expect(harness.runs.last.settled).toBe(true);
    await harness.end(provisioned);
    expect(harness.scheduler.hostReader.get(a)).toBeUndefined();
  });
});
