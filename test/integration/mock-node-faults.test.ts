// Tests each kind of injected fault over real connections: the caller's result and the node's state.

import { join } from 'node:path';
import { Metadata, status } from '@grpc/grpc-js';
import { describe, expect, test, vi } from 'vitest';
import { parseFaults } from '../../services/mock-node/faults/parse.ts';
import { nodeDownError } from '../../shared/agent/api/refusals.ts';
import { type NodeOnDisk, readNodeState } from '../support/node-state/read-node-state.ts';
import {
  configureRequest,
  digestOf,
  NodeClient,
  newRun,
  pollOptions,
  startMockNode,
  temporaryFolder,
} from './mock-node-support.ts';

const identity = 'web-1.example.net';

/** A configuration that disables provisioning. */
const request = configureRequest({ 'plugin.choria.server.provision': 'false' });

/** The digest that the node must compute for that request. */
const digest = digestOf(request);

describe.each(['insecure', 'required'])('with --tls-mode %s', (mode) => {
  async function setUp(...faults: string[]) {
    const directory = temporaryFolder();
    const flags = [`--tls-mode=${mode}`, '--dir', directory, ...faults.flatMap((list) => ['--fault', list])];
    const app = await startMockNode({ flags });
    /** Returns a client that pins the certificate of the current boot. */
    const newClient = () => new NodeClient(`127.0.0.1:${app.port}`, '', { tls: mode === 'required' });
    const onDisk = (): Promise<NodeOnDisk> => readNodeState(join(directory, identity));
    return { app, node: newClient(), newClient, run: newRun(), onDisk };
  }

  const nothingDone = { configurations: 0, status: 'NONE' };
  const done = { configurations: 1, status: 'COMMITTED', digest: digest.toString('hex'), problems: [] };
  const installed = { configurations: 1, status: 'INSTALLED', confirmed: true, problems: [] };

  test('delay: the reply arrives after the sum of the delays', async () => {
    const { node, run, onDisk } = await setUp('configure:delay:300ms,configure:delay:100ms');
    const metadata = await node.metadataFor(run);
    const began = performance.now();
    await node.call('Configure', request, metadata);
    expect(performance.now() - began).toBeGreaterThanOrEqual(399);
    expect(await onDisk()).toMatchObject(done);
  });

  test('delay: the call is not executed if its deadline passes first', async () => {
    const { node, run, onDisk } = await setUp('configure:delay:400ms');
    const metadata = await node.metadataFor(run);
    await expect(node.call('Configure', request, metadata, 100)).rejects.toMatchObject({
      code: status.DEADLINE_EXCEEDED,
    });
    // The first call's delay ends before this call returns.
    await node.call('Configure', configureRequest(), metadata);
    expect(await onDisk()).toMatchObject({ configurations: 1 });
  });

  test('error: the call fails with the code and is not executed', async () => {
    const { node, run, onDisk } = await setUp('configure:error:RESOURCE_EXHAUSTED:x1');
    expect(await node.refusal(run, 'Configure', request)).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      reason: '',
      message: expect.stringContaining('fault'),
    });
    expect(await onDisk()).toMatchObject(nothingDone);
    await node.callAs(run, 'Configure', request);
    expect(await onDisk()).toMatchObject(done);
  });

  test('drop-request: the connection and all its calls fail, and the call is not executed', async () => {
    const { node, run, onDisk } = await setUp('configure:drop-request:x1,csr:hang');
    const metadata = await node.metadataFor(run);
    const neighbour = node.call('GenerateCsr', { common_name: identity }, metadata).catch((error) => error);
    const dropped = await node.call('Configure', request, metadata).catch((error) => error);
    expect(dropped).toMatchObject({ code: status.UNAVAILABLE, message: expect.stringMatching(/ECONNRESET/) });
    expect(await neighbour).toMatchObject({ code: status.UNAVAILABLE });
    expect(await onDisk()).toMatchObject(nothingDone);
    await node.callAs(run, 'Configure', request);
    expect(await onDisk()).toMatchObject(done);
  });

  test("drop-request: other clients' connections stay open", async () => {
    const { node, newClient, run } = await setUp('configure:drop-request,jwt:hang');
    const other = newClient();
    const hanging = other.call('GetJwt', {}, await other.metadataFor(run), 1_000).catch((error) => error);
    await expect(node.callAs(run, 'Configure', request)).rejects.toMatchObject({ code: status.UNAVAILABLE });
    expect(await hanging).toMatchObject({ code: status.DEADLINE_EXCEEDED });
  });

  test('drop-reply: the connection is reset after the commit, which GetRunStatus shows', async () => {
    const { node, run, onDisk } = await setUp('configure:drop-reply');
    const { boot_id } = await node.identify();
    const lost = await node.callAs(run, 'Configure', request).catch((error) => error);
    expect(lost).toMatchObject({ code: status.UNAVAILABLE, message: expect.stringMatching(/ECONNRESET/) });
    expect(await onDisk()).toMatchObject(done);
    expect(await node.identify()).toMatchObject({ boot_id });
    expect(await node.callAs(run, 'GetRunStatus', { run_id: run.runId })).toMatchObject({
      stage: 'RUN_STAGE_CONFIGURED',
      configuration_digest: digest,
    });
  });

  test('hang: the call is neither executed nor answered', async () => {
    const { node, run, onDisk } = await setUp('configure:hang');
    const hanging = node.call('Configure', request, await node.metadataFor(run), 200);
    await expect(hanging).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
    expect(await onDisk()).toMatchObject(nothingDone);
  });

  test('hang: a hanging call does not block shutdown', async () => {
    const { app, node, run } = await setUp('jwt:hang,key:delay:1h');
    const metadata = await node.metadataFor(run);
    const hanging = [node.call('GetJwt', {}, metadata), node.call('GenerateEd25519Key', {}, metadata)];
    const ended = Promise.allSettled(hanging);
    await node.identify();
    await app.stop();
    // The node itself ends the calls. Otherwise the server would abort them, after its grace period.
    const reason = { code: status.UNAVAILABLE, message: nodeDownError().message };
    expect(await ended).toMatchObject([{ reason }, { reason }]);
  });

  test('hang-after: the call is executed but not answered', async () => {
    const { node, run, onDisk } = await setUp('configure:hang-after');
    const hanging = node.call('Configure', request, await node.metadataFor(run), 1_000);
    await expect(hanging).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
    expect(await onDisk()).toMatchObject(done);
  });

  test('garbage: the call is executed, and its reply cannot be decoded', async () => {
    const { node, run, onDisk } = await setUp('*:garbage:x2');
    await expect(node.identify()).rejects.toMatchObject({ code: status.INTERNAL });
    await expect(node.identify()).rejects.toMatchObject({ code: status.INTERNAL });
    expect(await node.identify()).toMatchObject({ identity });
    const again = await setUp('configure:garbage');
    await expect(again.node.callAs(again.run, 'Configure', request)).rejects.toMatchObject({
      code: status.INTERNAL,
    });
    expect([await onDisk(), await again.onDisk()]).toMatchObject([nothingDone, done]);
    await node.callAs(run, 'Configure', request);
  });

  test('wrong-identity: Identify returns another identity, and other calls are refused', async () => {
    const { app, node, run, onDisk } = await setUp('identify:wrong-identity');
    expect(await node.identify()).toMatchObject({ identity: 'xeb-1.example.net' });
    app.faults.set(parseFaults('configure:wrong-identity').faults);
    expect(await node.refusal(run, 'Configure', request)).toMatchObject({
      code: status.FAILED_PRECONDITION,
      reason: 'IDENTITY_MISMATCH',
    });
    expect(await onDisk()).toMatchObject(nothingDone);
  });

  test('duplicate: the call is executed twice and returns the second result', async () => {
    const { app, node, run, onDisk } = await setUp('key:duplicate,configure:duplicate');
    const agent = app.swarm.node(0)?.agent ?? expect.fail('the node is down');
    const [key, configure] = [vi.spyOn(agent, 'generateEd25519Key'), vi.spyOn(agent, 'configure')];
    const { public_key } = await node.callAs(run, 'GenerateEd25519Key', { nonce: Buffer.alloc(32) });
    const [, second] = await Promise.all(key.mock.results.map(({ value }) => value));
    expect([key.mock.calls.length, second.publicKey]).toEqual([2, public_key]);
    await node.callAs(run, 'Configure', request);
    expect(configure).toHaveBeenCalledTimes(2);
    expect(await onDisk()).toMatchObject(done);
  });

  test('crash-before: the call is not executed, and the node reboots', async () => {
    const { app, node, newClient, run, onDisk } = await setUp('configure:crash-before:x1');
    const { boot_id } = await node.identify();
    await expect(node.callAs(run, 'Configure', request)).rejects.toMatchObject({ code: status.UNAVAILABLE });
    await expect.poll(() => app.swarm.counts.PROVISIONING, pollOptions).toBe(1);
    expect(await onDisk()).toMatchObject(nothingDone);
    const next = newClient();
    const info = await next.identify();
    expect(info).toMatchObject({ identity, provisioning: true });
    expect(info.boot_id).not.toBe(boot_id);
    await next.callAs(run, 'Configure', request);
    expect(await onDisk()).toMatchObject(done);
  });

  test('crash-after: the node reboots with the committed configuration', async () => {
    const { app, node, run, onDisk } = await setUp('configure:crash-after');
    await expect(node.callAs(run, 'Configure', request)).rejects.toMatchObject({ code: status.UNAVAILABLE });
    await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);
    expect(await onDisk()).toMatchObject(installed);
  });

  test('reboot: the call is answered, and then the node reboots', async () => {
    const { app, node, run, onDisk } = await setUp('configure:reboot');
    const { configuration_digest } = await node.callAs(run, 'Configure', request);
    expect(configuration_digest).toEqual(digest);
    await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);
    expect(await onDisk()).toMatchObject(installed);
  });

  test('reboot: a refusal also reaches the caller', async () => {
    const { app, node, newClient, run } = await setUp('restart:reboot');
    const { boot_id } = await node.identify();
    expect(await node.refusal(run, 'Restart')).toMatchObject({ reason: 'PROVISIONING_ENABLED' });
    await expect.poll(() => app.swarm.counts.PROVISIONING, pollOptions).toBe(1);
    expect((await newClient().identify()).boot_id).not.toBe(boot_id);
  });

  test('no-effect: the node restarts with its previous version', async () => {
    const { app, newClient, run, onDisk } = await setUp('update:no-effect:x1');
    const upgraded = async () => {
      const node = newClient();
      const { agent } = app.swarm.node(0) ?? {};
      await node.callAs(run, 'UpdateRelease', {
        repository: 'https://packages.example.net',
        version: '99.9-1',
      });
      await expect.poll(() => [undefined, agent].includes(app.swarm.node(0)?.agent), pollOptions).toBe(false);
      return await newClient().identify();
    };
    const { version } = await newClient().identify();
    expect(await upgraded()).toMatchObject({ provisioning: true, version });
    expect((await onDisk()).release).toBeUndefined();
    expect(await upgraded()).toMatchObject({ version: '99.9-1' });
  });

  test('wrong-digest: the configuration is committed, but the reply has a different digest', async () => {
    const { node, run, onDisk } = await setUp('configure:wrong-digest');
    const { configuration_digest } = await node.callAs(run, 'Configure', request);
    expect(configuration_digest).toHaveLength(32);
    expect(configuration_digest).not.toEqual(digest);
    expect(await onDisk()).toMatchObject(done);
  });

  test('faults apply to every RPC', async () => {
    const { node } = await setUp('*:error:DATA_LOSS');
    const rpcs = ['Identify', 'GetJwt', 'GenerateEd25519Key', 'GetInventory', 'GenerateCsr', 'UpdateRelease'];
    const others = ['Configure', 'Restart', 'Shutdown', 'Reprovision', 'GetRunStatus'];
    for (const rpc of [...rpcs, ...others]) {
      await expect(node.call(rpc, {}, new Metadata()), rpc).rejects.toMatchObject({ code: status.DATA_LOSS });
    }
  });
});
