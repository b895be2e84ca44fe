import { describe, expect, test } from 'vitest';
import { agentConfiguration } from '../../../test/support/agent-configurations.ts';
import { AgentHarness } from '../../../test/support/harnesses/agent-harness.ts';
import { newBootId, newRunId, parseIdentity } from '../../model/identity.ts';
import type { Arguments, Caller, PendingStop, Rpc, StopRpc } from './call.ts';
import { type AdmissionContext, checkAdmission, checkRequest } from './checks.ts';

const identity = parseIdentity('web-1.example.net') ?? '';
const bootId = newBootId();
const runId = newRunId();
const otherRun = newRunId();
const now = 1_000_000;

const caller: Caller = {
  identity,
  boot: bootId,
  proof: 'right',
  site: 'default',
  provisioner: 'p1',
  run: runId,
  fence: 100n,
};

const unconfigured: AdmissionContext = {
  identity,
  bootId,
  provisioning: true,
  authenticatesCallers: true,
  acceptsProof: ({ proof }) => proof === 'right',
  pending: undefined,
  lockHolder: undefined,
  lastHolderOfSite: undefined,
  now,
};

const configured: AdmissionContext = { ...unconfigured, provisioning: false };

function pending(rpc: StopRpc, run = runId): PendingStop {
  return { rpc, runId: run, at: now + 500 };
}

function heldBy(site: string, fence: bigint, run = otherRun, idleMs = 0): AdmissionContext['lockHolder'] {
  return { site, fence, runId: run, lastCallAt: now - idleMs };
}

/** Returns a node that the caller's own site has locked. */
function heldByOwn(fence: bigint, run = otherRun, idleMs = 0): AdmissionContext {
  const lockHolder = heldBy(caller.site, fence, run, idleMs);
  return { ...unconfigured, lockHolder, lastHolderOfSite: lockHolder };
}

function reasonOf(rpc: Rpc, candidate: Caller, node: AdmissionContext): string {
  return checkAdmission(rpc, candidate, node)?.reason ?? 'admitted';
}

const everyRpc: readonly Rpc[] = [
  'GetJwt',
  'GenerateEd25519Key',
  'GetInventory',
  'GenerateCsr',
  'UpdateRelease',
  'Configure',
  'Restart',
  'Shutdown',
  'Reprovision',
  'GetRunStatus',
];

describe('the admission checks run in order', () => {
  // Each row fixes the problem for which the previous row was refused.
  const wrong: Caller = { ...caller, identity: 'other', boot: newBootId(), proof: 'wrong', fence: 50n };
  const held = heldBy('elsewhere', 100n);
  const rows: readonly [string, Caller, AdmissionContext][] = [
    ['IDENTITY_MISMATCH', wrong, { ...configured, pending: pending('Shutdown', otherRun), lockHolder: held }],
    [
      'REBOOTED',
      { ...wrong, identity },
      { ...configured, pending: pending('Shutdown', otherRun), lockHolder: held },
    ],
    [
      'PROOF_INVALID',
      { ...caller, proof: 'wrong', fence: 50n },
      { ...configured, pending: pending('Shutdown', otherRun), lockHolder: held },
    ],
    [
      'NOT_PROVISIONING',
      { ...caller, fence: 50n },
      { ...configured, pending: pending('Shutdown', otherRun), lockHolder: held },
    ],
    [
      'STOPPING',
      { ...caller, fence: 50n },
      { ...unconfigured, pending: pending('Shutdown', otherRun), lockHolder: held },
    ],
    ['LOCKED', { ...caller, site: '', run: '', fence: undefined }, { ...unconfigured, lockHolder: held }],
    ['STALE_FENCE', { ...caller, run: '', fence: 50n }, heldByOwn(100n)],
    ['ARGUMENT_INVALID', { ...caller, run: '' }, unconfigured],
    ['admitted', caller, unconfigured],
  ];
  test.each(rows)('%s', (reason, candidate, node) => {
    expect(reasonOf('Configure', candidate, node)).toBe(reason);
  });
});

test('identities are case-insensitive', () => {
  expect(reasonOf('Configure', { ...caller, identity: identity.toUpperCase() }, unconfigured)).toBe(
    'admitted',
  );
});

describe('the modes in which each RPC is admitted', () => {
  const withoutSecret = { authenticatesCallers: false, acceptsProof: () => true };
  test.each<[Rpc, string, string, string]>([
    // RPC, in provisioning mode, configured, configured without a secret
    ['GetJwt', 'admitted', 'NOT_PROVISIONING', 'NOT_PROVISIONING'],
    ['GenerateEd25519Key', 'admitted', 'NOT_PROVISIONING', 'NOT_PROVISIONING'],
    ['GetInventory', 'admitted', 'NOT_PROVISIONING', 'NOT_PROVISIONING'],
    ['GenerateCsr', 'admitted', 'NOT_PROVISIONING', 'NOT_PROVISIONING'],
    ['UpdateRelease', 'admitted', 'NOT_PROVISIONING', 'NOT_PROVISIONING'],
    ['Configure', 'admitted', 'NOT_PROVISIONING', 'NOT_PROVISIONING'],
    ['Restart', 'admitted', 'admitted', 'NOT_PROVISIONING'],
    ['Shutdown', 'admitted', 'admitted', 'NOT_PROVISIONING'],
    ['Reprovision', 'PROVISIONING', 'admitted', 'admitted'],
    ['GetRunStatus', 'admitted', 'admitted', 'admitted'],
  ])('%s', (rpc, provisioning, isConfigured, isConfiguredWithoutSecret) => {
    expect(reasonOf(rpc, caller, unconfigured)).toBe(provisioning);
    expect(reasonOf(rpc, caller, configured)).toBe(isConfigured);
    expect(reasonOf(rpc, caller, { ...configured, ...withoutSecret })).toBe(isConfiguredWithoutSecret);
  });
});

describe('while a stop is pending', () => {
  test.each<[StopRpc, AdmissionContext]>([
    ['Restart', unconfigured],
    ['Shutdown', unconfigured],
    ['UpdateRelease', unconfigured],
    ['Reprovision', configured],
  ])('from %s, only its retry and GetRunStatus are admitted', (rpc, node) => {
    for (const each of everyRpc) {
      if (reasonOf(each, caller, node) !== 'admitted') continue;
      const expected = each === rpc || each === 'GetRunStatus' ? 'admitted' : 'STOPPING';
      expect(reasonOf(each, caller, { ...node, pending: pending(rpc) })).toBe(expected);
      const ofAnotherRun = each === 'GetRunStatus' ? 'admitted' : 'STOPPING';
      expect(reasonOf(each, caller, { ...node, pending: pending(rpc, otherRun) })).toBe(ofAnotherRun);
    }
  });
});

describe('a caller that omits', () => {
  test.each([
    ['its site', { site: '' }, 'slipway-site'],
    ['its run', { run: 'run-1' }, 'slipway-run'],
    ['its fence', { fence: undefined }, 'slipway-fence'],
  ])('%s gets ARGUMENT_INVALID', (_what, missing, field) => {
    expect(checkAdmission('GetInventory', { ...caller, ...missing }, unconfigured)).toMatchObject({
      reason: 'ARGUMENT_INVALID',
      violations: [{ field }],
    });
  });
});

describe('the lock of another site', () => {
  test('expires two minutes after its last call', () => {
    const at = (idleMs: number) =>
      checkAdmission('GetInventory', caller, {
        ...unconfigured,
        lockHolder: heldBy('elsewhere', 1n, otherRun, idleMs),
      });
    expect(at(0)).toEqual({ reason: 'LOCKED', site: 'elsewhere', retryAfterMs: 120_000 });
    expect(at(119_000)).toEqual({ reason: 'LOCKED', site: 'elsewhere', retryAfterMs: 1_000 });
    expect(at(120_000)).toBeUndefined();
  });

  test('can be taken over with any fence after it expires', () => {
    const lockHolder = heldBy('elsewhere', 10n ** 18n, otherRun, 120_000);
    expect(reasonOf('GetInventory', caller, { ...unconfigured, lockHolder })).toBe('admitted');
  });
});

describe('the fence of the same site', () => {
  test.each<[string, bigint, typeof runId, string]>([
    ['lower than the one seen', 99n, runId, 'STALE_FENCE'],
    ['equal, of another run', 100n, otherRun, 'STALE_FENCE'],
    ['equal, of the same run', 100n, runId, 'admitted'],
    ['higher, without waiting', 101n, otherRun, 'admitted'],
  ])('%s', (_what, fence, run, expected) => {
    const node = heldByOwn(100n, runId, 0);
    expect(reasonOf('GetInventory', { ...caller, fence, run }, node)).toBe(expected);
    // An expired lock from another site does not change the result.
    const since = { ...node, lockHolder: heldBy('elsewhere', 1n, otherRun, 120_000) };
    expect(reasonOf('GetInventory', { ...caller, fence, run }, since)).toBe(expected);
  });

  test('a STALE_FENCE refusal contains the current fence and its idle time', () => {
    const node = heldByOwn(100n, otherRun, 31_500);
    expect(checkAdmission('GetInventory', caller, node)).toEqual({
      reason: 'STALE_FENCE',
      fence: 100n,
      idleMs: 31_500,
    });
  });
});

describe('the argument checks', () => {
  const configuration = agentConfiguration();
  const subject = {
    commonName: identity,
    country: '',
    province: '',
    locality: '',
    organization: '',
    organizationalUnit: '',
  };
  test.each<[string, Arguments, boolean, string]>([
    ['a configuration', { rpc: 'Configure', configuration }, true, 'admitted'],
    [
      'a bad configuration',
      { rpc: 'Configure', configuration: { ...configuration, configurationJson: '{}' } },
      true,
      'ARGUMENT_INVALID',
    ],
    ['a token', { rpc: 'GetJwt' }, true, 'admitted'],
    ['a key', { rpc: 'GenerateEd25519Key', nonce: new Uint8Array(32) }, true, 'admitted'],
    [
      'a key with a bad nonce',
      { rpc: 'GenerateEd25519Key', nonce: new Uint8Array(31) },
      true,
      'ARGUMENT_INVALID',
    ],
    ['a CSR', { rpc: 'GenerateCsr', subject }, true, 'admitted'],
    [
      'a CSR without a common name',
      { rpc: 'GenerateCsr', subject: { ...subject, commonName: '' } },
      true,
      'ARGUMENT_INVALID',
    ],
    ['a restart into provisioning mode', { rpc: 'Restart', splayMs: 0 }, true, 'PROVISIONING_ENABLED'],
    ['a bad splay, which takes precedence', { rpc: 'Restart', splayMs: -1 }, true, 'ARGUMENT_INVALID'],
    ['a restart out of provisioning mode', { rpc: 'Restart', splayMs: 1_000 }, false, 'admitted'],
    ['a release', { rpc: 'UpdateRelease', release: { repository: 'r', version: '2.0' } }, true, 'admitted'],
    [
      'a release without a version',
      { rpc: 'UpdateRelease', release: { repository: 'r', version: '' } },
      true,
      'ARGUMENT_INVALID',
    ],
    ['a shutdown', { rpc: 'Shutdown' }, true, 'admitted'],
  ])('%s', (_what, call, enablesProvisioning, expected) => {
    const node = { platform: new AgentHarness().platform, enablesProvisioning };
    expect(checkRequest(call, node)?.reason ?? 'admitted').toBe(expected);
  });
});

describe('GetHookOutput', () => {
  test.each([
    ['a configured node', { ...configured, boundSite: 'default' }, 'inspection', undefined],
    ['a node in provisioning mode', { ...unconfigured, boundSite: 'default' }, 'inspection', undefined],
    ['a node that is not enrolled', unconfigured, 'inspection', 'NOT_PROVISIONING'],
    ["another site's node", { ...configured, boundSite: 'other' }, 'inspection', 'NOT_PROVISIONING'],
    [
      'a node whose lock it would take',
      { ...configured, boundSite: 'default' },
      'update',
      'NOT_PROVISIONING',
    ],
  ] as const)('is admitted only as an inspection by the binding site: %s', (_, node, update, reason) => {
    expect(checkAdmission('GetHookOutput', { ...caller, update }, node)?.reason).toBe(reason);
  });
});
