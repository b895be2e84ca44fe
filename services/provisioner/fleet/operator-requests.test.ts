import { describe, expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.js';
import {
  FleetBench,
  failure,
  intervalMs,
  provisioned,
  supersededByBoot,
} from '../../../test/support/harnesses/fleet-harness.js';
import { boot, cameUp, gone, identity, node, sighted } from '../../../test/support/node-events.js';
import type { HostState } from './admission.js';
import type { ProvisionParams } from './operator-requests.js';

const a = identity('a');
const elsewhere = { address: '198.51.100.7:7430', discovery: 'operator', epoch: '' };

function request(over: Partial<ProvisionParams> = {}): ProvisionParams {
  return { identity: a, force: false, ...over };
}

/** Returns a fleet whose only worker is busy, so that further hosts are queued. */
function busy(over: ConstructorParameters<typeof FleetBench>[0] = {}): FleetBench {
  const bench = new FleetBench(over);
  bench.fleet.handle(sighted('busy'));
  return bench;
}

/** Returns a fleet in which node `a` is in the given state. */
async function inState(state: HostState): Promise<FleetBench> {
  const bench = state === 'QUEUED' ? busy() : new FleetBench();
  bench.fleet.handle(sighted('a'));
  if (state === 'HELD') await bench.end(provisioned);
  if (state === 'BACKING_OFF') {
    await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: '', retryAfterMs: 3_600_000 });
  }
  expect(bench.fleet.hostReader.get(a)?.state).toBe(state);
  return bench;
}

function queueCauses({ sink }: FleetBench): string[] {
  return sink.of('HOST_QUEUED').flatMap((event) => (event.identity === a ? [event.cause] : []));
}

describe('a provision request', () => {
  it('admits and runs an unknown node that has been identified', () => {
    const bench = new FleetBench();
    expect(
      bench.fleet.requests.provision(
        request({ identified: node('a', 1, elsewhere), addressOverridden: true }),
      ),
    ).toBe('DONE');
    expect(queueCauses(bench)).toEqual(['OPERATOR']);
    expect(bench.runs.last.task).toMatchObject({ node: { address: elsewhere.address } });
    expect(bench.runs.last.task.force).toBeUndefined();
  });

  it('requires Identify for an unknown or held node', async () => {
    expect(new FleetBench().fleet.requests.provision(request())).toBe('NOT_IDENTIFIED');
    const held = await inState('HELD');
    expect(held.fleet.requests.provision(request())).toBe('NOT_IDENTIFIED');
    expect(held.fleet.hostReader.get(a)?.state).toBe('HELD');
  });

  it('ends a backoff without Identify', async () => {
    const bench = await inState('BACKING_OFF');
    expect(bench.fleet.requests.provision(request())).toBe('DONE');
    expect(queueCauses(bench)).toEqual(['ADMITTED', 'OPERATOR']);
    expect(bench.ran).toEqual(['a', 'a']);
  });

  it('runs a held host again if its node is in provisioning mode', async () => {
    const bench = await inState('HELD');
    bench.fleet.handle(gone('a'));
    expect(bench.fleet.requests.provision(request({ identified: node('a') }))).toBe('DONE');
    expect(bench.ran).toEqual(['a', 'a']);
    expect(bench.runs.open).toHaveLength(1);
  });

  it('keeps the position of a queued host', async () => {
    const bench = await inState('QUEUED');
    bench.fleet.handle(sighted('b'));
    expect(bench.fleet.requests.provision(request({ force: true }))).toBe('DONE');
    expect(queueCauses(bench)).toEqual(['ADMITTED']);
    await bench.end(provisioned);
    expect(bench.runs.last.task).toMatchObject({ node: { identity: 'a' }, force: true });
  });

  it('does not affect a running host', async () => {
    const bench = await inState('RUNNING');
    expect(
      bench.fleet.requests.provision(
        request({ identified: node('a', 2, elsewhere), addressOverridden: true }),
      ),
    ).toBe('DONE');
    expect(bench.runs.last.interruptions).toEqual([]);
    expect(bench.runs.all).toHaveLength(1);
  });

  it('runs a stale host', async () => {
    const bench = busy();
    bench.fleet.handle(sighted('stale'));
    bench.fleet.requests.provision(request({ identified: node('a') }));
    await bench.clock.advance(5 * intervalMs);
    await bench.end(provisioned);
    expect(bench.ran).toEqual(['busy', 'a']);
    expect(bench.sink.of('RUN_FINISHED').map(({ outcome }) => outcome)).toContain('SKIPPED_STALE');
  });

  it('does not reset the count of consecutive failures', async () => {
    const bench = new FleetBench();
    for (let times = 0; times < 3; times++) {
      bench.fleet.handle(sighted('a'));
      await bench.end(failure());
    }
    bench.fleet.requests.provision(request());
    await bench.end(failure());
    expect(bench.sink.of('RUN_FINISHED').at(-1)).toMatchObject({
      nextState: 'BACKING_OFF',
      failuresInRow: 4,
    });
  });

  it('does not count towards a provisioning loop', async () => {
    const bench = new FleetBench();
    for (let times = 1; times <= 6; times++) {
      bench.fleet.requests.provision(request({ identified: node('a', times) }));
      await bench.end(provisioned);
    }
    expect(bench.ran).toHaveLength(6);
    expect(bench.sink.of('PROVISION_LOOP')).toEqual([]);
  });

  it('does not count a reprovisioned node towards a provisioning loop', async () => {
    const bench = new FleetBench();
    for (let times = 1; times <= 6; times++) {
      bench.fleet.handle(sighted('a', times));
      await bench.end(provisioned);
      bench.fleet.requests.expectReturn(a);
    }
    expect(bench.ran).toHaveLength(6);
    expect(bench.sink.of('PROVISION_LOOP')).toEqual([]);
  });
});

describe('a provision request is rejected', () => {
  it('while the fleet is paused or stopping', async () => {
    const bench = await inState('BACKING_OFF');
    bench.fleet.pause();
    expect(bench.fleet.requests.rejectReason(a)).toBe('PAUSED');
    expect(bench.fleet.requests.provision(request())).toBe('PAUSED');
    bench.fleet.resume();
    expect(bench.fleet.requests.rejectReason(a)).toBeUndefined();
    void bench.fleet.stop(1_000);
    expect(bench.fleet.requests.provision(request())).toBe('STOPPING');
    expect(bench.fleet.hostReader.get(a)?.state).toBe('BACKING_OFF');
  });

  it('if the queue is full, without changing or dropping any host', async () => {
    const bench = new FleetBench({ queueLimit: 1 });
    bench.fleet.handle(sighted('a'));
    await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: '', retryAfterMs: 3_600_000 });
    bench.fleet.handle(sighted('busy'));
    bench.fleet.handle(sighted('b'));
    expect(bench.fleet.requests.provision(request())).toBe('QUEUE_FULL');
    expect(bench.fleet.hostReader.get(a)?.state).toBe('BACKING_OFF');
    const c = request({ identity: identity('c'), identified: node('c') });
    expect(bench.fleet.requests.provision(c)).toBe('QUEUE_FULL');
    expect(bench.fleet.requests.provision(request({ identity: identity('b'), force: true }))).toBe('DONE');
    expect(bench.sink.of('HOST_DROPPED')).toEqual([]);
    expect(bench.sink.of('HOST_RELEASED')).toEqual([]);
  });
});

describe('an operator-supplied address', () => {
  it('overrides the sighted address until the run has ended', async () => {
    const bench = busy();
    bench.fleet.requests.provision(request({ identified: node('a', 1, elsewhere), addressOverridden: true }));
    bench.fleet.handle(sighted('a'));
    await bench.end(provisioned);
    expect(bench.runs.last.task.node.address).toBe(elsewhere.address);
    await bench.end({ kind: 'CANCELLED', cause: 'PAUSED' });
    bench.fleet.handle(sighted('a'));
    expect(bench.runs.last.task.node.address).toBe(elsewhere.address);
    await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: '', retryAfterMs: 60_000 });
    bench.fleet.handle(sighted('a'));
    expect(bench.fleet.hostReader.get(a)?.node.address).toBe(node('a').address);
  });

  it('applies to one boot, which another boot replaces only after a liveness check', async () => {
    const bench = busy();
    const met = node('a', 1, elsewhere);
    bench.fleet.requests.provision(request({ identified: met, addressOverridden: true }));
    bench.stillThere.push(met);
    bench.fleet.handle(sighted('a', 2));
    await settle();
    expect(bench.sink.of('NODE_CONFLICT')).toHaveLength(1);
    expect(bench.fleet.hostReader.get(a)?.node.address).toBe(elsewhere.address);
    bench.stillThere.pop();
    bench.fleet.handle(sighted('a', 2));
    await settle();
    expect(bench.fleet.hostReader.get(a)?.node).toEqual(node('a', 2));
    bench.fleet.handle(sighted('a', 2, { address: '192.0.2.99:7430' }));
    expect(bench.fleet.hostReader.get(a)?.node.address).toBe('192.0.2.99:7430');
  });

  it('makes the identified boot current even if it was replaced', async () => {
    const bench = await inState('QUEUED');
    bench.fleet.handle(sighted('a', 2));
    bench.fleet.requests.provision(request({ identified: node('a', 1, elsewhere), addressOverridden: true }));
    await bench.end(provisioned);
    expect(bench.runs.last.task.node).toMatchObject({ bootId: boot(1), address: elsewhere.address });
    bench.fleet.handle(sighted('a', 1));
    expect(bench.runs.last.interruptions).toEqual([]);
  });
});

describe('a forced provision request', () => {
  it('lasts until a run ends without requeueing the host', async () => {
    const bench = await inState('BACKING_OFF');
    bench.fleet.requests.provision(request({ force: true }));
    expect(bench.runs.last.task.force).toBe(true);
    await bench.end(supersededByBoot);
    expect(bench.runs.last.task.force).toBe(true);
    await bench.end(provisioned);
    bench.fleet.handle(sighted('a', 2));
    expect(bench.runs.last.task.force).toBeUndefined();
  });
});

describe('a release request', () => {
  it.each(['QUEUED', 'HELD', 'BACKING_OFF'] as const)(
    'releases a %s host, and the next sighting admits it again',
    async (state) => {
      const bench = await inState(state);
      expect(bench.fleet.requests.release(a)).toEqual({ previous: state, run: undefined });
      expect(bench.fleet.hostReader.get(a)).toBeUndefined();
      expect(bench.sink.of('HOST_RELEASED').at(-1)).toMatchObject({ identity: 'a', cause: 'OPERATOR' });
      await bench.clock.advance(4 * 3_600_000);
      bench.fleet.handle(sighted('a'));
      expect(bench.fleet.hostReader.get(a)).toBeDefined();
    },
  );

  it('returns undefined for an unknown host', () => {
    expect(new FleetBench().fleet.requests.release(a)).toBeUndefined();
  });

  it('cancels the active run and releases the host when the run ends', async () => {
    const bench = await inState('RUNNING');
    const released = bench.fleet.requests.release(a);
    expect(bench.runs.last.interruptions).toEqual(['RELEASED']);
    expect(bench.fleet.hostReader.get(a)?.state).toBe('RUNNING');
    await bench.end({ kind: 'CANCELLED', cause: 'RELEASED' });
    expect(released).toMatchObject({ previous: 'RUNNING', run: { runId: bench.runs.last.runId } });
    expect(await released?.run?.outcome).toBe('CANCELLED');
    expect(bench.fleet.hostReader.get(a)).toBeUndefined();
    expect(bench.sink.of('RUN_FINISHED').at(-1)?.nextState).toBe('RELEASED');
    expect(bench.sink.of('HOST_RELEASED').map(({ cause }) => cause)).toEqual(['OPERATOR']);
  });

  it.each([provisioned, failure(), supersededByBoot, { kind: 'CANCELLED', cause: 'PAUSED' }] as const)(
    'releases the host if its run ends as $kind',
    async (outcome) => {
      const bench = await inState('RUNNING');
      const released = bench.fleet.requests.release(a);
      bench.fleet.handle(sighted('a', 2));
      await bench.end(outcome);
      expect(await released?.run?.outcome).toBe(outcome.kind);
      expect(bench.fleet.hostReader.get(a)).toBeUndefined();
      expect(bench.fleet.status.hosts).toEqual({ QUEUED: 0, RUNNING: 0, HELD: 0, BACKING_OFF: 0 });
    },
  );

  it('releases the host even if its node starts with the configuration in the meantime', async () => {
    const bench = await inState('RUNNING');
    bench.fleet.requests.release(a);
    bench.fleet.handle(cameUp('a', 2, bench.runs.last.runId));
    expect(bench.runs.last.settled).toBe(true);
    await bench.end(provisioned);
    expect(bench.fleet.hostReader.get(a)).toBeUndefined();
  });
});
