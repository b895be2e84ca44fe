import { describe, expect, it } from 'vitest';
import {
  anotherCertificate,
  type Fault,
  refused,
  status,
} from '../../../../test/support/fakes/fake-node-agent.ts';
import { type RunHarness, upgradeHarness } from '../../../../test/support/harnesses/run-harness.ts';
import type { CallFailure } from '../../model/node-agent.ts';

const upgraded = { kind: 'UPGRADED', from: '1.0.0', to: '2.0.0' };
const undone = (failure: CallFailure): Fault => ({ kind: 'FAIL', failure });
const always = (fault: Fault): Fault[] => Array.from({ length: 20 }, () => fault);
const broken = undone(status('INTERNAL', { message: 'no space left on device' }));

function rpcs(harness: RunHarness) {
  return harness.node.calls.map((call) => call.rpc).slice(2);
}

describe('a node whose helper requests another release', () => {
  it('is upgraded in one run and configured in the next', async () => {
    const harness = upgradeHarness();
    expect((await harness.run()).outcome).toEqual(upgraded);
    expect(harness.node.upgrades).toEqual([{ repository: 'https://repo.example.net/', version: '2.0.0' }]);
    expect(harness.steps).toEqual(['IDENTIFY', 'GET_INVENTORY', 'HELPER', 'UPDATE_RELEASE']);
    harness.node.reboot();
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('updateRelease')).toBe(1);
  });

  it('can be downgraded', async () => {
    const harness = upgradeHarness({}, '0.9');
    expect((await harness.run()).outcome).toEqual({ ...upgraded, to: '0.9' });
  });

  it('has upgrade_timeout for each attempt', async () => {
    const harness = upgradeHarness({ upgrades: { timeoutMs: 7_000 } });
    await harness.run();
    expect(harness.node.calls.find(({ rpc }) => rpc === 'updateRelease')?.timeoutMs).toBe(7_000);
  });

  it('keeps its release if features.upgrades is off', async () => {
    const harness = upgradeHarness({ features: { upgrades: false } });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.steps).not.toContain('UPDATE_RELEASE');
    expect(harness.warnings).toEqual([]);
  });

  it.each(['1.0.0', '0:1.0.0', '1.00.0'])(
    'is configured if the versions are equivalent: %s',
    async (wanted) => {
      const harness = upgradeHarness({}, wanted);
      expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
      expect(harness.node.upgrades).toEqual([]);
      expect(harness.warnings).toEqual([]);
    },
  );
});

describe('an upgrade that is not attempted', () => {
  const cases: readonly (readonly [string, (harness: RunHarness) => void, string, string])[] = [
    [
      'of a node that does not report its version',
      ({ node }) => {
        node.inventory = { ...node.inventory, version: '' };
      },
      'UPGRADE_REFUSED',
      'the node did not report its version',
    ],
    [
      'of a node whose inventory is not upgradable, regardless of its features',
      ({ node }) => {
        node.inventory = { ...node.inventory, upgradable: false };
      },
      'UPGRADE_REFUSED',
      'the node cannot upgrade itself',
    ],
  ];

  it.each(cases)('%s: fails the run without calling UpdateRelease', async (_name, change, reason, why) => {
    const harness = upgradeHarness();
    change(harness);
    const message = `cannot upgrade to release 2.0.0: ${why}`;
    expect((await harness.run()).outcome).toEqual({ kind: 'UPGRADE_FAILED', reason, message });
    expect(rpcs(harness)).toEqual([]);
    expect(harness.steps.at(-1)).toBe(`UPDATE_RELEASE ${reason}`);
  });

  it.each(cases)('%s: logs a warning if upgrades are optional', async (_name, change, reason, why) => {
    const harness = upgradeHarness({ upgrades: { optional: true } });
    change(harness);
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(rpcs(harness)).toEqual(['configure', 'restart']);
    expect(harness.warnings).toEqual([expect.stringMatching(`${reason}: .*${why}`)]);
  });

  it('names the missing setting if there is no repository', async () => {
    const { outcome } = await upgradeHarness({ upgrades: { repository: undefined } }).run();
    expect(outcome).toMatchObject({
      reason: 'UPGRADE_REFUSED',
      message: expect.stringContaining('upgrades_repository is not set'),
    });
  });

  it('is reported as a loop after three upgrades from the same version', async () => {
    const harness = upgradeHarness();
    const { outcome } = await harness.run({ upgradedFrom: ['1.0.0', '1.0', '1.0.0', '1.0.00'] });
    expect(outcome).toMatchObject({ kind: 'UPGRADE_FAILED', reason: 'UPGRADE_LOOP' });
    expect(harness.node.upgrades).toEqual([]);
    expect((await harness.run({ upgradedFrom: ['1.0.0', '1.0.0'] })).outcome).toEqual(upgraded);
  });

  it('is skipped in a loop if upgrades are optional', async () => {
    const harness = upgradeHarness({ upgrades: { optional: true } });
    const { outcome } = await harness.run({ upgradedFrom: ['1.0.0', '1.0.0', '1.0.0'] });
    expect(outcome.kind).toBe('PROVISIONED');
    expect(harness.warnings).toEqual([expect.stringContaining('UPGRADE_LOOP')]);
  });

  it('does not block a node without upgrade support if none is requested', async () => {
    const harness = upgradeHarness({}, '');
    harness.node.features = { ...harness.node.features, upgrades: false };
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });
});

describe('an upgrade that fails', () => {
  it('is attempted and reconciled three times, then fails the run', async () => {
    const harness = upgradeHarness();
    harness.node.fault('updateRelease', broken, broken, broken);
    expect((await harness.run()).outcome).toEqual({
      kind: 'UPGRADE_FAILED',
      reason: 'UPGRADE_RPC_FAILED',
      message: 'the node failed to upgrade from 1.0.0 to 2.0.0: INTERNAL: no space left on device',
    });
    expect(rpcs(harness)).toEqual(Array.from({ length: 3 }, () => ['updateRelease', 'getRunStatus']).flat());
  });

  it('is retried after a transient error', async () => {
    const harness = upgradeHarness();
    harness.node.fault('updateRelease', undone(refused), broken);
    expect((await harness.run()).outcome).toEqual(upgraded);
    expect(harness.node.upgrades).toHaveLength(1);
  });

  it.each<[string, CallFailure]>([
    ['rejected as invalid', status('INVALID_ARGUMENT', { reason: 'ARGUMENT_INVALID' })],
    ['not implemented', status('UNIMPLEMENTED')],
    ['too large', status('RESOURCE_EXHAUSTED')],
    ['forbidden', status('PERMISSION_DENIED')],
  ])('is not retried if it is %s', async (_name, failure) => {
    const harness = upgradeHarness();
    harness.node.fault('updateRelease', undone(failure));
    expect((await harness.run()).outcome).toMatchObject({ reason: 'UPGRADE_RPC_FAILED' });
    expect(harness.node.count('updateRelease')).toBe(1);
  });

  it.each<[string, Fault]>([
    ['on the node', broken],
    ['without a connection', undone(refused)],
    ['with invalid arguments', undone(status('INVALID_ARGUMENT', { reason: 'ARGUMENT_INVALID' }))],
  ])('%s logs a warning and configures the node if upgrades are optional', async (_name, fault) => {
    const harness = upgradeHarness({ upgrades: { optional: true } });
    harness.node.fault('updateRelease', fault, fault, fault);
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.committed).toHaveLength(1);
    expect(harness.warnings).toEqual([expect.stringContaining('UPGRADE_RPC_FAILED')]);
  });

  describe.each([false, true])(
    "because of the node's identity, state or owner (optional: %s)",
    (optional) => {
      it.each<[string, CallFailure, object]>([
        [
          'another machine',
          precondition('IDENTITY_MISMATCH'),
          { kind: 'FAILED', reason: 'IDENTITY_MISMATCH' },
        ],
        ['configured', precondition('NOT_PROVISIONING'), { kind: 'FAILED', reason: 'NOT_PROVISIONING' }],
        [
          'a different secret',
          status('UNAUTHENTICATED', { reason: 'PROOF_INVALID' }),
          { kind: 'FAILED', reason: 'PROOF_INVALID' },
        ],
        ['about to stop', precondition('STOPPING'), { kind: 'DEFERRED', cause: 'NODE_DEFERRED' }],
        ['rebooted', precondition('REBOOTED'), { kind: 'SUPERSEDED', by: 'BOOT' }],
        ['another boot', anotherCertificate, { kind: 'SUPERSEDED', by: 'BOOT' }],
        [
          'owned by another provisioner',
          status('ABORTED', { reason: 'STALE_FENCE' }),
          { kind: 'SUPERSEDED', by: 'FENCE' },
        ],
        [
          'requesting a long delay',
          status('UNAVAILABLE', { retryAfterMs: 60_000 }),
          { kind: 'DEFERRED', cause: 'NODE_DEFERRED', retryAfterMs: 60_000 },
        ],
      ])(
        '%s: ends the run with the matching outcome and configures nothing',
        async (_name, failure, outcome) => {
          const harness = upgradeHarness({ upgrades: { optional } });
          harness.node.fault('updateRelease', undone(failure));
          expect((await harness.run()).outcome).toMatchObject(outcome);
          expect(harness.node.committed).toEqual([]);
        },
      );

      it('locked by another site: fails the run as RPC_FAILED', async () => {
        const harness = upgradeHarness({ upgrades: { optional } });
        harness.node.fault('updateRelease', ...always(undone(status('ABORTED', { reason: 'LOCKED' }))));
        expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'RPC_FAILED' });
        expect(harness.node.committed).toEqual([]);
      });
    },
  );
});

function precondition(reason: string): CallFailure {
  return status('FAILED_PRECONDITION', { reason });
}
