// Tests the progress that a run reports while it executes.

import { describe, expect, it } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import { status } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import type { RunProgress } from './progress.ts';

/** Executes a run and records its progress at the start, at every node call and at the end. */
async function recordProgress(harness: RunHarness): Promise<[string, RunProgress][]> {
  const seen: [string, RunProgress][] = [];
  const look = (at: string) => {
    const { step, wait, lastError } = run.progress;
    seen.push([at, { step, wait, lastError }]);
  };
  harness.node.onCall = ({ rpc }) => look(rpc);
  const run = harness.start();
  look('start');
  await harness.finish(run);
  look('end');
  return seen;
}

describe('a run', () => {
  it('reports its step and the reply deadline during each call', async () => {
    const seen = await recordProgress(new RunHarness());
    expect(seen[0]).toEqual(['start', { step: undefined, wait: undefined, lastError: undefined }]);
    const calls = seen.slice(1, -1).map(([rpc, { step, wait }]) => {
      const limit =
        wait?.kind === 'REPLY' ? [wait.rpc, wait.attempt, wait.tries, wait.until - wait.since] : [];
      return [rpc, step, ...limit];
    });
    expect(calls).toEqual([
      ['identify', 'IDENTIFY', 'Identify', 1, 1, 2_000],
      ['getInventory', 'GET_INVENTORY', 'GetInventory', 1, 5, 10_000],
      ['configure', 'CONFIGURE', 'Configure', 1, 5, 10_000],
      ['restart', 'RESTART', 'Restart', 1, 3, 10_000],
    ]);
    expect(seen.at(-1)).toEqual(['end', { step: 'RESTART', wait: undefined, lastError: undefined }]);
  });

  it('reports waiting for a helper slot, then for the helper', async () => {
    const harness = new RunHarness();
    let start = () => {};
    const { answer } = harness.helper;
    harness.helper.answer = async (signal, { onStart }) => {
      await new Promise<void>((resolve) => (start = resolve));
      onStart?.();
      await new Promise<void>((resolve) => harness.clock.setTimer(3_000, resolve));
      return answer(signal, {});
    };
    const run = harness.start();
    await harness.clock.advance(100);
    expect(run.progress).toMatchObject({ step: 'HELPER', wait: { kind: 'HELPER_SLOT' } });
    await harness.clock.advance(60_000);
    start();
    await settle();
    expect(run.progress.wait).toEqual({ kind: 'HELPER', since: harness.clock.monotonic() });
    await harness.finish(run);
  });

  it('reports why and since when it has waited for signing credentials', async () => {
    const harness = new RunHarness({
      features: { jwt: false, ed25519: true },
      enrolment: {
        signing: {
          current: async () => ({ kind: 'UNUSABLE', setting: 'jwt_signing_key', why: '/key: is gone' }),
        },
      },
    });
    const run = harness.start();
    await harness.clock.advance(100);
    const since = harness.clock.monotonic();
    await harness.clock.advance(30_000);
    expect(run.progress).toMatchObject({ step: 'CREDENTIALS', wait: { kind: 'CREDENTIALS' } });
    const { wait } = run.progress;
    expect(wait?.kind === 'CREDENTIALS' && wait.why).toBe('jwt_signing_key /key: is gone');
    expect(wait?.since).toBeLessThanOrEqual(since);
    run.interrupt('STOPPING');
    expect((await harness.finish(run)).lastStep).toBe('CREDENTIALS');
  });

  it('reports the last error and the next attempt during backoff', async () => {
    const harness = new RunHarness();
    const asked: string[] = [];
    harness.node.fault('getInventory', { kind: 'FAIL', failure: status('UNAVAILABLE') });
    harness.node.onCall = ({ rpc }) => asked.push(rpc);
    const run = harness.start();
    await settle();
    await harness.clock.advance(1);
    expect(asked).toEqual(['identify', 'getInventory']);
    const { step, wait, lastError } = run.progress;
    expect(step).toBe('GET_INVENTORY');
    expect(wait).toMatchObject({ kind: 'RETRY', attempt: 2, tries: 5 });
    expect(lastError).toMatchObject({ code: 'UNAVAILABLE' });
    await harness.finish(run);
  });
});
