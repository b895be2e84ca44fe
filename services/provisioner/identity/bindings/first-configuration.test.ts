import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { readProvisioningToken } from '../../../../shared/trust/provisioning-token.ts';
import { RevokedTokens } from '../../../../shared/trust/revoked-tokens.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { memoryDeliveries } from '../../../../test/support/plans.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import type { NodeRecord, RecordedRun } from '../../model/node-record.ts';
import { SiteWatch } from '../../monitoring/diagnosis/site-watch.ts';
import { Revocations } from '../../operator/revocations.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { Adoption } from './adoption.ts';
import { BindingCommands, type BindingCommandsOptions } from './commands.ts';
import { revocationEffect } from './first-configuration.ts';

const node = machine('n1', 1);
const { identity, nodeKey } = node;
const bound = { kind: 'BOUND' };
const stopped = { kind: 'FAILED', reason: 'TOKEN_REVOKED' };
const approvals = {
  name: { identity, nodeKey: undefined, unverified: false },
  selection: { identity, nodeKey, unverified: true },
  fingerprint: { identity, nodeKey, unverified: false },
};
const events = { publish: () => {} };
const discovery = {
  sendRevocations: async () => ({ enforcedBy: [], unconfirmed: [] }),
};

describe.each(['the store', 'the file', 'the file by its ID'])('a token that is revoked in %s', (place) => {
  async function setUp() {
    // A time before the file's ctime makes this clock date the file's entries.
    const clock = new FakeClock(Date.UTC(2020, 0, 1));
    const store = new MemoryKeyedStore();
    const records = new Map<string, NodeRecord>();
    const path = join(temporaryDirectory(), 'revoked');
    writeFileSync(path, '');
    const member = { kind: 'tokens', store, discovery, events, clock } as const;
    const start = async () => {
      const file = await RevokedTokens.open(path, { clock, log: silentLogger() });
      onTestFinished(() => file?.close());
      const keys = await openNodeKeys({ store, recordOf: (name) => records.get(name) }, file, clock);
      const stored = new Revocations({ ...member, enforced: keys.tokenRevocations });
      await stored.sync();
      return { ...keys, stored };
    };
    const keys = await start();
    const scheduler = { hostReader: { get: () => undefined }, requests: { release: () => undefined } };
    const commands = new BindingCommands({
      ...keys,
      deliveries: memoryDeliveries().deliveries,
      events,
      records,
      scheduler,
    } as unknown as BindingCommandsOptions);
    /** The stored revocation comes from another member. */
    const revoke = async (token: Secret, { isPolled = true } = {}) => {
      const { fingerprint, id } = readProvisioningToken(token.reveal());
      await clock.advance(1);
      if (place === 'the store')
        await new Revocations({ ...member, enforced: undefined }).revoke([fingerprint], '', 'ann');
      else appendFileSync(path, place === 'the file' ? `sha256:${fingerprint}\n` : `jti:${id}\n`);
      await keys.stored.sync();
      if (isPolled) await keys.tokenRevocations.refresh();
      await clock.advance(1);
    };
    const approve = (by: keyof typeof approvals) => commands.approve(approvals[by], 'eve');
    /** The machine reports that it runs a configuration, and the record takes its word for the run. */
    const reportRunning = async (delivery?: { refused?: true }) => {
      const runId = newRunId();
      records.set(identity, nodeRecord('n1', { confirmed: { runId, at: clock.now() } }));
      const deliveries = { list: async () => (delivery ? [{ runId, ...delivery }] : []) };
      const adoption = new Adoption({
        ...keys,
        signal: new AbortController().signal,
        deliveries,
        recordOf: () => records.get(identity),
      } as never);
      adoption.consider({ type: 'PROVISIONED', runId, node: { ...node, enrolled: true } } as never);
      await setImmediate();
    };
    const leaked = await keys.token({ extensions: { role: 'db' } });
    const gated = await keys.token({ requiresApproval: true });
    return { ...keys, records, restart: start, revoke, approve, reportRunning, leaked, gated };
  }

  test('takes its machine off the pending list at once, and only the fingerprint then approves it', async () => {
    const { enroller, keyRefusals, bindings, gated, revoke, approve, refused, restart } = await setUp();
    await enroller.enrol(node, gated);
    expect((await keyRefusals.pending()).machines).toHaveLength(1);
    await revoke(gated, { isPolled: false });
    for (const by of ['selection', 'name'] as const)
      await expect(approve(by)).rejects.toMatchObject({ reason: 'FINGERPRINT_REQUIRED' });
    expect((await keyRefusals.pending()).machines).toEqual([]);
    expect(await refused()).toEqual(['TOKEN_REVOKED']);
    expect(bindings.all.size).toBe(0);

    await revoke(gated);
    expect(await approve('fingerprint')).toMatchObject({ wasPending: true, overridesRevocation: true });
    expect(await enroller.enrol(node, gated)).toMatchObject(bound);
    expect(await (await restart()).enroller.settle(node)).toBeUndefined();
  });

  test("ends the finding's advice to approve its machine", async () => {
    const { enroller, refusals, clock, gated, revoke } = await setUp();
    const record = nodeRecord('n1', {
      state: 'DEFERRED',
      run: { outcome: 'DEFERRED', lastStep: 'ENROL' } as RecordedRun,
    });
    const diagnosis = async () => {
      const watch = new SiteWatch({
        listRefusals: (query) => refusals.list(query),
        ownRefusals: () => refusals.own.list({ identity: '', limit: 10 }).refusals,
        loadRollouts: async () => ({ missedUpdates: new Map(), queuedIn: () => undefined }),
        areProfilesInvalid: () => false,
        isEnrolmentClosed: () => false,
        isPaused: () => false,
        clock,
      });
      return JSON.stringify((await watch.current())(record));
    };
    await enroller.enrol(node, gated);
    expect(await diagnosis()).toContain('identity approve');
    await revoke(gated);
    expect(await diagnosis()).not.toContain('approve');
    expect(await diagnosis()).toContain('revoked');
  });

  /** Each brings the machine into a state without a configuration, and returns its token. */
  const states: Record<string, (site: Awaited<ReturnType<typeof setUp>>) => Promise<Secret>> = {
    'has enrolled': async ({ enroller, leaked }) => {
      await enroller.enrol(node, leaked);
      return leaked;
    },
    'failed after a delivering step began': async ({ enroller, leaked }) => {
      await enroller.enrol(node, leaked);
      await enroller.settle(node);
      return leaked;
    },
    'has replaced another key': async ({ enroller, bind, clock, leaked }) => {
      await bind(machine('n1', 2), { rebindUntil: clock.now() + 1_000 });
      await enroller.enrol(node, leaked);
      return leaked;
    },
    'was approved by name': async ({ enroller, approve, gated }) => {
      await enroller.enrol(node, gated);
      await approve('name');
      return gated;
    },
    'has used an approval as a replacement': async ({ enroller, bind, approve, leaked }) => {
      await bind(machine('n1', 2), { claims: '{}' });
      await approve('fingerprint');
      await enroller.enrol(node, leaked);
      return leaked;
    },
    'only claims to be configured': async ({ enroller, reportRunning, leaked }) => {
      await enroller.enrol(node, leaked);
      await reportRunning();
      return leaked;
    },
    "reports its predecessor's run": async ({ enroller, reportRunning, leaked }) => {
      await enroller.enrol(node, leaked);
      await reportRunning({ refused: true });
      return leaked;
    },
    'was approved in bulk, and claims to be configured': async ({
      enroller,
      approve,
      reportRunning,
      gated,
    }) => {
      await enroller.enrol(node, gated);
      await approve('selection');
      await enroller.enrol(node, gated, true);
      await reportRunning();
      return gated;
    },
    'was approved despite another revoked token': async ({ enroller, approve, revoke, gated, leaked }) => {
      await enroller.enrol(node, gated);
      await revoke(gated);
      await approve('fingerprint');
      await enroller.enrol(node, leaked);
      return leaked;
    },
    'enrolled with another token': async ({ enroller, token, leaked }) => {
      await enroller.enrol(node, await token());
      await enroller.enrol(node, leaked);
      return leaked;
    },
    'enrolled under 0.5.0': async ({ bind, leaked }) => {
      const { fingerprint, forHelperJson } = readProvisioningToken(leaked.reveal());
      await bind(node, { provisional: true, token: fingerprint, claims: forHelperJson });
      return leaked;
    },
  };

  test.each(Object.entries(states))(
    'stops a machine that %s, until its key is approved',
    async (_, reach) => {
      const site = await setUp();
      const { enroller, revoke, approve, restart } = site;
      const token = await reach(site);
      await revoke(token);
      expect(await enroller.settle(node)).toMatchObject(stopped);
      expect(await (await restart()).enroller.enrol(node, undefined)).toMatchObject(stopped);
      expect(await enroller.enrol(node, token)).toMatchObject(stopped);
      await expect(approve('selection')).rejects.toMatchObject({ reason: 'FINGERPRINT_REQUIRED' });
      expect(await approve('fingerprint')).toMatchObject({ overridesRevocation: true });
      // The restart gives the file's entries a time after the approval.
      await site.clock.advance(1);
      const restarted = (await restart()).enroller;
      expect(await restarted.enrol(node, token)).toMatchObject(bound);
      expect(await restarted.settle(node)).toBeUndefined();
    },
  );

  test('stops a machine that was approved before it first reported', async () => {
    const { enroller, leaked, revoke, approve } = await setUp();
    await approve('fingerprint');
    await revoke(leaked);
    expect(await enroller.enrol(node, leaked)).toMatchObject(stopped);
    expect(await enroller.enrol(node, undefined)).toMatchObject(stopped);
  });

  test('can be replaced by a token whose limits and claims then apply', async () => {
    const { enroller, token, leaked, gated, revoke } = await setUp();
    await enroller.enrol(node, leaked);
    await revoke(leaked);
    expect(await enroller.enrol(node, gated)).toMatchObject({ kind: 'DEFERRED' });
    expect(await enroller.enrol(node, await token({ extensions: { role: 'web' } }))).toMatchObject({
      claimsJson: expect.stringContaining('"role":"web"'),
    });
    expect(await enroller.settle(node)).toBeUndefined();
  });

  test('loses its claims to a new token that needs approval', async () => {
    const { enroller, token, leaked, revoke, approve } = await setUp();
    await enroller.enrol(node, leaked);
    await revoke(leaked);
    const next = await token({ requiresApproval: true, extensions: { role: 'web' } });
    await enroller.enrol(node, next);
    await approve('fingerprint');
    expect(await enroller.enrol(node, next)).toMatchObject({
      claimsJson: expect.stringContaining('"role":"web"'),
    });
    await revoke(next);
    expect(await enroller.settle(node)).toMatchObject(stopped);
  });

  test('stops the adoption of a machine that was approved earlier', async () => {
    const { enroller, leaked, revoke, approve } = await setUp();
    await approve('fingerprint');
    await revoke(leaked);
    expect(await enroller.enrol(node, leaked, true)).toMatchObject(stopped);
  });

  test('is not overridden by an approval of 0.5.0, which may have been made in bulk', async () => {
    const { enroller, bind, clock, gated, revoke } = await setUp();
    await revoke(gated);
    await bind(node, { boundAt: clock.now(), unusedApproval: {} });
    expect(await enroller.enrol(node, gated)).toMatchObject(stopped);
  });

  test('does not affect a node that reports a delivery during which the provisioner crashed', async () => {
    const { enroller, leaked, revoke, reportRunning } = await setUp();
    await enroller.enrol(node, leaked);
    await enroller.settle(node);
    await reportRunning({});
    await revoke(leaked);
    expect(await enroller.enrol(node, leaked)).toMatchObject(bound);
  });

  test('does not affect a running node that was approved by fingerprint after a restore', async () => {
    const { enroller, leaked, revoke, approve, reportRunning } = await setUp();
    await approve('fingerprint');
    await reportRunning();
    await revoke(leaked);
    expect(await enroller.enrol(node, leaked)).toMatchObject(bound);
  });

  test('does not affect a node that was configured or adopted', async () => {
    const { enroller, leaked, revoke } = await setUp();
    const adopted = machine('n2', 2);
    await enroller.enrol(adopted, leaked, true);
    await enroller.enrol(node, leaked);
    await enroller.settle(node);
    await enroller.markConfigured(node);
    await revoke(leaked);
    for (const each of [node, adopted]) {
      expect(await enroller.enrol(each, leaked)).toMatchObject(bound);
      expect(await enroller.settle(each)).toBeUndefined();
    }
  });

  test("does not affect a node that an older member configured, but needs more than the node's claim", async () => {
    const { enroller, records, clock, leaked, revoke } = await setUp();
    await enroller.enrol(node, leaked);
    await revoke(leaked);
    const confirmed = { runId: newRunId(), at: clock.now() };
    records.set(identity, nodeRecord('n1', { confirmed }));
    expect(await enroller.settle(node)).toMatchObject(stopped);
    const run = { runId: confirmed.runId, endedAt: clock.now(), configurationDigest: 'ab' } as RecordedRun;
    records.set(identity, nodeRecord('n1', { confirmed, run }));
    expect(await enroller.settle(node)).toBeUndefined();
  });
});

test('an entry for unlimited tokens stops a machine that has enrolled with one, and no other', async () => {
  const path = join(temporaryDirectory(), 'revoked');
  writeFileSync(path, 'unlimited:100\n');
  const file = await RevokedTokens.open(path, { clock: new FakeClock(), log: silentLogger() });
  onTestFinished(() => file?.close());
  const effectOf = (claims: object) => {
    const json = JSON.stringify({ purpose: 'choria_provisioning', iat: 100, ...claims });
    const binding = { nodeKey, token: 'ab', claims: json, unconfigured: {} };
    return revocationEffect(new TokenRevocations(file), binding, undefined).kind;
  };
  const claims = [{}, { iat: 101 }, { extensions: { slipway_identities: ['n*'] } }];
  expect(claims.map(effectOf)).toEqual(['STOPPED', 'NONE', 'NONE']);
});
