import { describe, expect, it } from 'vitest';
import {
  anotherCertificate,
  dropped,
  type Fault,
  refused,
  status,
  timedOut,
} from '../../../../../test/support/fakes/fake-node-agent.ts';
import { type RunHarness, upgradeHarness } from '../../../../../test/support/harnesses/run-harness.ts';
import type { CallFailure } from '../../../model/node-agent.ts';

const upgraded = { kind: 'UPGRADED', from: '1.0.0', to: '2.0.0' };
const undone = (failure: CallFailure): Fault => ({ kind: 'FAIL', failure });
const done = (failure: CallFailure): Fault => ({ kind: 'LOSE_REPLY', failure });
const always = (fault: Fault): Fault[] => Array.from({ length: 20 }, () => fault);

function rpcs(harness: RunHarness) {
  return harness.node.calls.map((call) => call.rpc).slice(2);
}

/** A node that may be upgrading is never configured, even if upgrades are optional. */
describe.each([false, true])('UpdateRelease whose reply was lost (optional: %s)', (optional) => {
  const options = { upgrades: { optional } };

  it.each<[string, CallFailure]>([
    ['UNAVAILABLE', dropped],
    ['DEADLINE_EXCEEDED', timedOut],
    ['INTERNAL', status('INTERNAL')],
    ['a reply that is too large', { kind: 'REPLY_TOO_LARGE', message: '2 MiB' }],
  ])('after it took effect, with %s: is reconciled and not sent again', async (_name, failure) => {
    const harness = upgradeHarness(options);
    harness.node.fault('updateRelease', done(failure));
    expect((await harness.run()).outcome).toEqual(upgraded);
    expect(rpcs(harness)).toEqual(['updateRelease', 'getRunStatus']);
    expect(harness.warnings).toEqual([]);
  });

  it('is retried to wait for an upgrade in progress', async () => {
    const harness = upgradeHarness(options);
    harness.node.upgradeInProgress = true;
    harness.node.fault('updateRelease', done(timedOut));
    const run = harness.start();
    await harness.clock.advance(400);
    harness.node.upgradeInProgress = false;
    expect((await harness.finish(run)).outcome).toEqual(upgraded);
    expect(rpcs(harness)).toEqual(['updateRelease', 'getRunStatus', 'updateRelease']);
    expect(harness.node.upgrades).toHaveLength(1);
  });

  it('ends UPGRADED if the upgrade outlasts all attempts', async () => {
    const harness = upgradeHarness(options);
    harness.node.upgradeInProgress = true;
    harness.node.fault('updateRelease', ...always(done(timedOut)));
    expect((await harness.run()).outcome).toEqual(upgraded);
    expect(harness.node.count('updateRelease')).toBe(3);
  });

  it.each(['a boot that answers', 'a certificate'])(
    'ends UPGRADED if the status query finds %s that is new',
    async (what) => {
      const harness = upgradeHarness(options);
      harness.node.fault('updateRelease', done(dropped));
      if (what === 'a certificate') harness.node.fault('getRunStatus', undone(anotherCertificate));
      harness.node.onCall = ({ rpc }) => {
        if (rpc === 'getRunStatus' && harness.node.count(rpc) === 1) harness.node.reboot();
      };
      expect((await harness.run()).outcome).toEqual(upgraded);
    },
  );

  it('ends UPGRADED, unsettled, if the node no longer answers', async () => {
    const harness = upgradeHarness(options);
    harness.node.fault('updateRelease', done(dropped));
    harness.node.fault('getRunStatus', ...always(undone(refused)));
    expect((await harness.run()).outcome).toEqual({ ...upgraded, unsettled: true });
    expect(harness.node.count('updateRelease')).toBe(1);
  });

  it('ends UPGRADED if another boot was sighted', async () => {
    const harness = upgradeHarness(options);
    harness.node.fault('updateRelease', done(dropped));
    const { outcome } = await harness.runAnd('updateRelease', (run) => {
      harness.node.onCall = undefined;
      run.interrupt('SUPERSEDED');
    });
    expect(outcome).toEqual(upgraded);
  });

  it('is reconciled before an interruption ends the run', async () => {
    const harness = upgradeHarness(options);
    harness.node.fault('updateRelease', done(dropped));
    expect((await harness.runAnd('updateRelease', (run) => run.interrupt('PAUSED'))).outcome).toEqual(
      upgraded,
    );
  });

  it('is not retried after an interruption if it had no effect', async () => {
    const harness = upgradeHarness(options);
    harness.node.fault('updateRelease', undone(dropped));
    const { outcome } = await harness.runAnd('updateRelease', (run) => run.interrupt('PAUSED'));
    expect(outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(harness.node.upgrades).toEqual([]);
    expect(harness.node.committed).toEqual([]);
  });

  it('supersedes the run if another provisioner owns the node', async () => {
    const harness = upgradeHarness(options);
    harness.node.fault('updateRelease', done(dropped));
    harness.node.fault('getRunStatus', undone(status('ABORTED', { reason: 'STALE_FENCE' })));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
  });
});
