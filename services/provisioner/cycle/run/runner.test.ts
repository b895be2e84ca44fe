import { describe, expect, it } from 'vitest';
import { newBootId, parseIdentity } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import { refused, status, timedOut } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { HelperError } from '../../model/helper.ts';

describe('a successful run', () => {
  it('executes the steps in order and ends PROVISIONED', async () => {
    const harness = new RunHarness();
    const result = await harness.run();
    expect(result.outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(harness.steps).toEqual(['IDENTIFY', 'GET_INVENTORY', 'HELPER', 'CONFIGURE', 'RESTART']);
    expect(harness.node.calls.map((call) => call.rpc)).toEqual([
      'identify',
      'getInventory',
      'configure',
      'restart',
    ]);
  });

  it('opens one channel and closes it', async () => {
    const harness = new RunHarness();
    let open = 0;
    harness.node.onCall = () => {
      open = Math.max(open, harness.node.openChannels);
    };
    await harness.run();
    expect(open).toBe(1);
    expect(harness.node.openChannels).toBe(0);
  });

  it('sends the same run ID, fence and boot ID in every call except Identify', async () => {
    const harness = new RunHarness();
    const { runId } = await harness.run();
    const [identify, ...others] = harness.node.calls;
    expect(identify?.caller).toBeUndefined();
    for (const { caller } of others) {
      expect(caller).toMatchObject({
        runId,
        fence: BigInt(harness.clock.now()),
        bootId: harness.node.bootId,
      });
      expect(caller?.secret?.reveal()).toBe('s3cret');
    }
  });

  it('passes the inventory to the helper and its reply to the node, preserving key order', async () => {
    const harness = new RunHarness();
    harness.helper.replies({
      configuration: new Map([
        ['zeta', 'a "quoted" ü'],
        ['10', 'ten'],
        ['2', 'two'],
      ]),
      certificate: 'CERT',
      ca: 'CA',
      ssldir: '/ssl',
      actionPolicies: new Map([['puppet.policy', 'p']]),
      opaPolicies: new Map([['x.rego', 'r']]),
    });
    await harness.run();
    expect(harness.helper.inputs).toEqual([
      {
        identity: harness.node.identity,
        inventory: harness.node.inventory,
        nodeHasOldAgent: false,
        nodeIsManaged: false,
        nodeArchitecture: null,
        nodeIsEnrolled: false,
      },
    ]);
    expect(harness.node.committed).toEqual([
      {
        configurationJson: '{"zeta":"a \\"quoted\\" ü","10":"ten","2":"two"}',
        certificatePem: 'CERT',
        caPem: 'CA',
        sslDir: '/ssl',
        keyPem: '',
        nodeEcdhPublic: Buffer.alloc(0),
        provisionerEcdhPublic: Buffer.alloc(0),
        serverJwt: '',
        actionPolicies: new Map([['puppet.policy', 'p']]),
        opaPolicies: new Map([['x.rego', 'r']]),
        files: [],
        directories: [],
        secrets: { paths: [], standardFiles: true, salt: expect.any(Buffer) },
      },
    ]);
  });

  it('ignores a requested upgrade if features.upgrades is off', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ upgrade: '9.9.9' });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });

  it('exposes the boot ID as soon as Identify returns', async () => {
    const harness = new RunHarness();
    let bootId: string | undefined;
    await harness.runAnd('getInventory', (run) => {
      bootId = run.bootId;
    });
    expect(bootId).toBe(harness.node.bootId);
  });
});

describe('Identify', () => {
  it('fails the run as UNREACHABLE after one attempt if the node is gone', async () => {
    const harness = new RunHarness();
    harness.node.gone = true;
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'UNREACHABLE' });
    expect(harness.node.count('identify')).toBe(1);
    expect(harness.steps).toEqual(['IDENTIFY UNAVAILABLE']);
  });

  it('fails the run if the node does not answer within identify_timeout', async () => {
    const harness = new RunHarness();
    harness.node.fault('identify', { kind: 'HANG' });
    const { outcome, durationMs } = await harness.run();
    expect(outcome).toMatchObject({ kind: 'FAILED', reason: 'UNREACHABLE' });
    expect(durationMs).toBe(2_000);
  });

  it('fails the run if another node answers at the address', async () => {
    const harness = new RunHarness();
    const { sighted } = harness;
    harness.node.identity = parseIdentity('n2.example.net') ?? harness.node.identity;
    expect((await harness.run({ node: sighted })).outcome).toMatchObject({ reason: 'IDENTITY_MISMATCH' });
    expect(harness.steps).toEqual(['IDENTIFY IDENTITY_MISMATCH']);
  });

  it('fails the run if the node is not in provisioning mode', async () => {
    const harness = new RunHarness();
    harness.node.provisioning = false;
    expect((await harness.run()).outcome).toMatchObject({ reason: 'NOT_PROVISIONING' });
  });

  it("takes precedence over the sighting's boot ID", async () => {
    const harness = new RunHarness();
    const node = { ...harness.sighted, bootId: newBootId() };
    expect((await harness.run({ node })).outcome.kind).toBe('PROVISIONED');
  });

  it('fails the run as UNREACHABLE, with the reason, if the address may not be dialled', async () => {
    const harness = new RunHarness();
    harness.node.refuseDial = 'is outside node_networks';
    const { outcome } = await harness.run();
    expect(outcome).toEqual({ kind: 'FAILED', reason: 'UNREACHABLE', message: 'is outside node_networks' });
    expect(harness.steps).toEqual(['IDENTIFY UNREACHABLE']);
  });
});

describe('GetInventory', () => {
  it('is skipped while the cached inventory is fresh', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ defer: true });
    const first = await harness.run();
    await harness.clock.advance(60_000);
    const second = await harness.run({ fetched: first.fetched });
    expect(harness.node.count('getInventory')).toBe(1);
    expect(second.fetched).toEqual(first.fetched);
    expect(harness.helper.inputs).toHaveLength(2);
  });

  it('is called again when the cached inventory is two intervals old', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ defer: true });
    const first = await harness.run();
    await harness.clock.advance(120_000);
    await harness.run({ fetched: first.fetched });
    expect(harness.node.count('getInventory')).toBe(2);
  });

  it('is called again after a reboot', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ defer: true });
    const first = await harness.run();
    harness.node.reboot();
    const second = await harness.run({ fetched: first.fetched });
    expect(harness.node.count('getInventory')).toBe(2);
    expect(second.fetched?.bootId).toBe(harness.node.bootId);
  });

  it('caches the inventory even if the helper fails', async () => {
    const harness = new RunHarness();
    harness.helper.answer = async () => {
      throw new HelperError('HELPER_EXIT', 'exit code 1');
    };
    const { fetched } = await harness.run();
    expect(fetched?.inventory?.value).toEqual(harness.node.inventory);
  });

  it('fails the run without a retry if the inventory is too large', async () => {
    const harness = new RunHarness();
    const failure = status('RESOURCE_EXHAUSTED', { message: 'Received message larger than max' });
    harness.node.fault('getInventory', { kind: 'FAIL', failure });
    expect((await harness.run()).outcome).toMatchObject({ reason: 'MESSAGE_TOO_LARGE' });
    expect(harness.node.count('getInventory')).toBe(1);
  });
});

describe('the helper', () => {
  it('fails the run with its own reason', async () => {
    const harness = new RunHarness();
    harness.helper.answer = async () => {
      throw new HelperError('HELPER_TIMEOUT', 'gave no answer in 10s');
    };
    const { outcome } = await harness.run();
    expect(outcome).toEqual({ kind: 'FAILED', reason: 'HELPER_TIMEOUT', message: 'gave no answer in 10s' });
    expect(harness.steps).toEqual(['IDENTIFY', 'GET_INVENTORY', 'HELPER HELPER_TIMEOUT']);
  });

  it('defers the node even if it also requests a shutdown', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ defer: true, shutdown: true, msg: 'not yet', retryAfterMs: 90_000 });
    const { outcome } = await harness.run();
    expect(outcome).toEqual({
      kind: 'DEFERRED',
      cause: 'HELPER_DEFERRED',
      message: 'not yet',
      retryAfterMs: 90_000,
    });
    expect(harness.node.count('shutdown')).toBe(0);
  });

  it('can shut the node down', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true, msg: 'retired' });
    expect((await harness.run()).outcome).toEqual({ kind: 'SHUT_DOWN', message: 'retired' });
    expect(harness.steps).toEqual(['IDENTIFY', 'GET_INVENTORY', 'HELPER', 'SHUTDOWN']);
    expect(harness.warnings).toEqual([]);
  });

  it('causes a warning if it requests a shutdown without a reason', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true });
    expect((await harness.run()).outcome).toEqual({ kind: 'SHUT_DOWN', message: '' });
    expect(harness.warnings).toEqual([expect.stringContaining('without a reason')]);
  });

  it('fails the run before Configure if it returns no configuration', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ configuration: new Map() });
    expect((await harness.run()).outcome).toMatchObject({ reason: 'EMPTY_CONFIGURATION' });
    expect(harness.node.count('configure')).toBe(0);
  });

  it('fails the run before Configure if it returns a key without features.jwt', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ key: new Secret('KEY') });
    const { outcome } = await harness.run();
    expect(outcome).toMatchObject({
      reason: 'KEY_INVALID',
      message: expect.stringContaining('features.jwt'),
    });
    expect(harness.node.count('configure')).toBe(0);
  });

  it('fails the run and logs the error if it throws unexpectedly', async () => {
    const harness = new RunHarness();
    const fault = new TypeError('x is not a function');
    harness.helper.answer = async () => {
      throw fault;
    };
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', message: 'internal error' });
    expect(harness.faults).toEqual([fault]);
    expect(harness.node.openChannels).toBe(0);
  });
});

describe('a node that refuses to shut down', () => {
  it('causes a warning, and the run ends SHUT_DOWN', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true, msg: 'retired' });
    harness.node.fault('shutdown', { kind: 'FAIL', failure: status('PERMISSION_DENIED') });
    expect((await harness.run()).outcome.kind).toBe('SHUT_DOWN');
    expect(harness.warnings).toEqual([expect.stringContaining('refused to shut down')]);
  });

  it('fails the run if the call never reached it', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true, msg: 'retired' });
    const failure = { kind: 'FAIL', failure: refused } as const;
    harness.node.fault('shutdown', failure, failure, failure);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'RPC_FAILED' });
    expect(harness.node.count('shutdown')).toBe(3);
  });
});

describe('KEY_CHANGED', () => {
  const keyChanged = {
    kind: 'FAIL',
    failure: status('FAILED_PRECONDITION', { reason: 'KEY_CHANGED' }),
  } as const;

  it('starts the run over once, with the cached node data cleared', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', keyChanged);
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.steps).toEqual([
      'IDENTIFY',
      'GET_INVENTORY',
      'HELPER',
      'CONFIGURE FAILED_PRECONDITION KEY_CHANGED',
      'IDENTIFY',
      'GET_INVENTORY',
      'HELPER',
      'CONFIGURE',
      'RESTART',
    ]);
  });

  it('fails the run the second time', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', keyChanged, keyChanged);
    const { outcome, fetched } = await harness.run();
    expect(outcome).toMatchObject({ reason: 'KEY_CHANGED' });
    expect(fetched).toBeUndefined();
  });

  it('fails the run at Restart, because the configuration is already committed', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', keyChanged);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'KEY_CHANGED' });
    expect(harness.node.count('configure')).toBe(1);
  });

  it('makes the run interruptible again', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', keyChanged);
    const { outcome } = await harness.runAnd('configure', (run) => run.interrupt('PAUSED'));
    expect(outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(harness.node.committed).toEqual([]);
  });
});

describe('Configure', () => {
  it('is not followed by Restart if the node committed a different configuration', async () => {
    const harness = new RunHarness();
    harness.node.digestOverride = 'ab'.repeat(32);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'REPLY_INVALID' });
    expect(harness.node.restarts).toBe(0);
  });

  it('sends the same bytes on every attempt', async () => {
    const harness = new RunHarness();
    harness.helper.answer = async () => helperReply({ configuration: new Map([['a', '1']]) });
    harness.node.fault('configure', { kind: 'FAIL', failure: timedOut }, { kind: 'FAIL', failure: timedOut });
    await harness.run();
    expect(harness.node.count('configure')).toBe(3);
    expect(harness.helper.inputs).toHaveLength(1);
    expect(harness.node.committed).toHaveLength(1);
  });

  it('reports which argument the node rejected', async () => {
    const harness = new RunHarness();
    const failure = status('INVALID_ARGUMENT', {
      reason: 'ARGUMENT_INVALID',
      message: 'configuration_json: line break',
    });
    harness.node.fault('configure', { kind: 'FAIL', failure });
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'RPC_FAILED',
      message: expect.stringContaining('configuration_json'),
    });
    expect(harness.node.count('getRunStatus')).toBe(0);
  });
});

describe('Restart', () => {
  it('fails if the configuration would return the node to provisioning mode', async () => {
    const harness = new RunHarness();
    const failure = status('FAILED_PRECONDITION', { reason: 'PROVISIONING_ENABLED' });
    harness.node.fault('restart', { kind: 'FAIL', failure });
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'PROVISIONING_ENABLED' });
  });
});
