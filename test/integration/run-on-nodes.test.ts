// Tests complete runs against mock nodes, including dropped calls.

import { createPrivateKey } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { ed25519KeyFromSeed, rawPublicKey } from '../../shared/trust/raw-keys.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { verifyServerToken } from '../../shared/trust/server-token.ts';
import { makeCertificate } from '../support/certificates.ts';
import type { RecordingSink } from '../support/fakes/recording-sink.ts';

import { cleanUp, createRunHarness, droppingCall, site, startNodes, waitFor } from './run-support.ts';

afterEach(cleanUp);

function confirmedOf(sink: RecordingSink): Identity[] {
  return sink.of('NODE_CONFIRMED').map((event) => event.identity);
}

describe('runs on real nodes', () => {
  it.each([
    ['configure', 'BEFORE'],
    ['configure', 'AFTER'],
    ['restart', 'BEFORE'],
    ['restart', 'AFTER'],
  ] as const)('succeed if %s loses its connection %s taking effect', async (rpc, when) => {
    const { nodes } = await startNodes(5);
    const { sink, runAll } = createRunHarness({ wrap: (dial) => droppingCall(dial, rpc, when) });
    const results = await runAll(nodes);
    expect(results.map(({ outcome }) => outcome)).toEqual(
      nodes.map(() => ({ kind: 'PROVISIONED', unsettled: false })),
    );
    await waitFor(() => sink.of('NODE_CONFIRMED').length === nodes.length);
  });

  it.each(['BEFORE', 'AFTER'] as const)(
    'shut nodes down if the connection drops %s the call takes effect',
    async (when) => {
      const { app, nodes } = await startNodes(3);
      const { helper, runAll } = createRunHarness({ wrap: (dial) => droppingCall(dial, 'shutdown', when) });
      helper.replies({ shutdown: true, msg: 'retired' });
      const results = await runAll(nodes);
      expect(results.map(({ outcome }) => outcome.kind)).toEqual(nodes.map(() => 'SHUT_DOWN'));
      await waitFor(() => nodes.every((_, index) => app.swarm.node(index)?.phase === 'STOPPED'));
    },
  );

  it('try each configured secret, and fail if none matches', async () => {
    const { nodes } = await startNodes(2);
    const [first, second] = nodes;
    const wrong = await createRunHarness({ tokens: ['new'] }).runAll(first ? [first] : []);
    expect(wrong[0]?.outcome).toMatchObject({ kind: 'FAILED', reason: 'PROOF_INVALID' });
    const right = await createRunHarness({ tokens: ['new', 's3cret'] }).runAll(second ? [second] : []);
    expect(right[0]?.outcome.kind).toBe('PROVISIONED');
  });

  it('fail if the configuration keeps the node in provisioning mode', async () => {
    const { nodes } = await startNodes(2);
    const { helper, runAll } = createRunHarness();
    helper.replies({ configuration: new Map([['plugin.choria.server.provision', 'true']]) });
    const results = await runAll(nodes);
    expect(results.map(({ outcome }) => outcome)).toEqual(
      nodes.map(() => expect.objectContaining({ kind: 'FAILED', reason: 'PROVISIONING_ENABLED' })),
    );
  });

  it('name the argument that a node rejected', async () => {
    const { nodes } = await startNodes(2);
    const { helper, runAll } = createRunHarness();
    helper.replies({ actionPolicies: new Map([['../puppet.policy', 'policy default allow']]) });
    const [result] = await runAll(nodes);
    expect(result?.outcome).toMatchObject({
      kind: 'FAILED',
      reason: 'RPC_FAILED',
      message: expect.stringContaining('action_policies'),
    });
  });
});

describe('runs on real nodes with TLS', () => {
  const features = { jwt: true, ed25519: true };
  const now = systemClock.now() / 1000;

  it("issue a server token for each node's key, and confirm the node on its next boot certificate", async () => {
    const { app, nodes } = await startNodes(5, await site.token(now));
    const { sink, helper, runAll } = createRunHarness({ features });
    const results = await runAll(nodes);
    expect(results.map(({ outcome }) => outcome)).toEqual(
      nodes.map(() => ({ kind: 'PROVISIONED', unsettled: false })),
    );
    await waitFor(() => sink.of('NODE_CONFIRMED').length === nodes.length);
    expect(confirmedOf(sink).toSorted()).toEqual(nodes.map(({ identity }) => identity));
    expect(nodes.every((_, index) => app.swarm.node(index)?.phase === 'CONFIGURED')).toBe(true);
    const folders = helper.inputs.map(({ key }) => key?.directory ?? '');
    for (const folder of folders) {
      const token = await readFile(join(folder, 'server.jwt'), 'utf8');
      const seed = Buffer.from(await readFile(join(folder, 'server.seed'), 'utf8'), 'hex');
      const claims = await verifyServerToken(token, site.verificationKey, systemClock.now() / 1000);
      expect(claims.publicKey).toBe(rawPublicKey(ed25519KeyFromSeed(seed)).toString('hex'));
    }
  });

  it.each([
    ['configure', 'BEFORE'],
    ['configure', 'AFTER'],
    ['restart', 'BEFORE'],
    ['restart', 'AFTER'],
  ] as const)('succeed if %s loses its connection %s taking effect', async (rpc, when) => {
    const { nodes } = await startNodes(3, await site.token(now));
    const { sink, runAll } = createRunHarness({ features, wrap: (dial) => droppingCall(dial, rpc, when) });
    const results = await runAll(nodes);
    expect(results.map(({ outcome }) => outcome.kind)).toEqual(nodes.map(() => 'PROVISIONED'));
    await waitFor(() => sink.of('NODE_CONFIRMED').length === nodes.length);
  });

  it('deliver an encrypted private key from the helper', async () => {
    const { nodes } = await startNodes(2, await site.token(now));
    const { helper, runAll } = createRunHarness({ features: { jwt: true } });
    const issued = await makeCertificate({ name: 'n', key: 'RSA' });
    const key = createPrivateKey(issued.keyPem).export({ type: 'pkcs1', format: 'pem' }).toString();
    const certificate = issued.certificatePem;
    helper.replies({ key: new Secret(key), certificate, ca: certificate, ssldir: '' });
    const results = await runAll(nodes);
    expect(results.map(({ outcome }) => outcome.kind)).toEqual(nodes.map(() => 'PROVISIONED'));
  });

  it('are superseded if the node presents another certificate', async () => {
    const { nodes } = await startNodes(1, await site.token(now));
    const { runAll } = createRunHarness({ features });
    const stale = nodes.map((node) => ({ ...node, certificateSha256: 'ab'.repeat(32) }));
    const [result] = await runAll(stale);
    expect(result?.outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });
});
