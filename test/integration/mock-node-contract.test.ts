// Tests the node contract over gRPC, with clients that are loaded from the .proto file.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { readNodeState } from '../support/node-state/read-node-state.ts';
import {
  configureRequest,
  digestOf,
  holdableClock,
  NodeClient,
  newRun,
  pollOptions,
  startMockNode,
  startRegistry,
  temporaryFolder,
} from './mock-node-support.ts';

const identity = 'web-1.example.net';

test('a node is identified, configured and restarted, and then runs its configuration', async () => {
  const directory = temporaryFolder();
  const registry = await startRegistry();
  const app = await startMockNode({ flags: ['--dir', directory, '--discovery', registry.address] });
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  const run = newRun();

  const before = await node.identify();
  expect(before).toMatchObject({
    identity,
    provisioning: true,
    features: { jwt: false, ed25519: true, pki: true, upgrades: true },
  });
  expect(before.challenge).toHaveLength(32);
  const inventory = await node.callAs(run, 'GetInventory');
  expect(inventory).toMatchObject({ upgradable: true, main_collective: 'provisioning' });
  expect(JSON.parse(String(inventory.facts_json))).toMatchObject({ fqdn: identity });

  const request = configureRequest({ 'plugin.choria.server.provision': 'false' });
  const { configuration_digest: digest } = await node.callAs(run, 'Configure', request);
  expect(digest).toEqual(digestOf(request));
  expect(await node.callAs(run, 'GetRunStatus', { run_id: run.runId })).toMatchObject({
    stage: 'RUN_STAGE_CONFIGURED',
    configuration_digest: digest,
  });
  await node.callAs(run, 'Restart', { splay: { seconds: 0, nanos: 50_000_000 } });
  await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);

  const after = await node.identify();
  expect(after).toMatchObject({ identity, provisioning: false });
  expect(after.boot_id).not.toBe(before.boot_id);
  expect(after.challenge).not.toEqual(before.challenge);
  expect(await node.callAs(run, 'GetRunStatus', { run_id: run.runId })).toMatchObject({
    stage: 'RUN_STAGE_CONFIRMED',
    configuration_digest: digest,
  });
  await expect
    .poll(() => registry.reports.map(({ type }) => type), pollOptions)
    .toEqual(['REPORT_TYPE_STARTUP', 'REPORT_TYPE_SHUTDOWN', 'REPORT_TYPE_PROVISIONED']);
  expect(registry.reports.at(-1)).toMatchObject({
    identity,
    component: 'provision_mode_server',
    boot_id: after.boot_id,
    port: app.port,
    host: '',
    sequence: '1',
    run_id: run.runId,
    configuration_digest: digest,
  });
  // A single node closes its channel after each report.
  expect(registry.peers.size).toBe(3);
  expect(await readNodeState(join(directory, identity))).toMatchObject({
    configurations: 1,
    runId: run.runId,
    confirmed: true,
    problems: [],
  });
});

test('an upgrade withdraws the committed configuration, and the new release can be configured', async () => {
  const directory = temporaryFolder();
  const registry = await startRegistry();
  const flags = ['--dir', directory, '--discovery', registry.address, '--release=1.0', '--upgrade-time=1s'];
  const app = await startMockNode({ flags });
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  const run = newRun();
  await expect.poll(() => registry.reports.length, pollOptions).toBe(1);
  const before = await node.identify();
  expect(before).toMatchObject({ version: '1.0', features: { upgrades: true } });
  await node.callAs(run, 'Configure', configureRequest());
  const metadata = await node.metadataFor(run);
  const release = { repository: 'https://releases.example.net', version: '1.1' };
  const upgrading = node.call('UpdateRelease', release, metadata);
  upgrading.catch(() => {});
  const statusOf = () => node.call('GetRunStatus', { run_id: run.runId }, metadata);
  await expect.poll(statusOf, pollOptions).toMatchObject({ stage: 'RUN_STAGE_UPGRADING' });
  expect(await node.identify()).toMatchObject({ provisioning: false, version: '1.0' });
  expect(await node.refusal(newRun(), 'Configure', configureRequest())).toMatchObject({ reason: 'STOPPING' });
  const repeat = node.call('UpdateRelease', release, metadata);
  expect(await upgrading).toEqual({ message: 'the release is installed; restarting' });
  expect(await repeat).toEqual(await upgrading);

  const boot = async () => (await node.identify().catch(() => before)).boot_id;
  await expect.poll(boot, pollOptions).not.toBe(before.boot_id);
  expect(await node.identify()).toMatchObject({ provisioning: true, version: '1.1' });
  expect(await node.callAs(run, 'GetRunStatus', { run_id: run.runId })).toMatchObject({
    stage: 'RUN_STAGE_UPGRADED',
  });
  expect(await readNodeState(join(directory, identity))).toMatchObject({ status: 'NONE', problems: [] });
  await expect
    .poll(() => registry.reports.map(({ type, version }) => [type, version]), pollOptions)
    .toEqual([
      ['REPORT_TYPE_STARTUP', '1.0'],
      ['REPORT_TYPE_SHUTDOWN', '1.0'],
      ['REPORT_TYPE_UPGRADED', '1.1'],
    ]);

  const next = newRun();
  expect(await node.callAs(next, 'GetInventory')).toMatchObject({ version: '1.1', upgradable: true });
  await node.callAs(next, 'Configure', configureRequest());
  await node.callAs(next, 'Restart');
  await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);
  expect(await node.identify()).toMatchObject({ provisioning: false, version: '1.1' });
});

test('a reprovisioned node loses its configuration and accepts a new one', async () => {
  const directory = temporaryFolder();
  // The long interval keeps periodic reports out of the list.
  const registry = await startRegistry(3_600_000);
  const secretFile = join(temporaryFolder(), 'secret');
  writeFileSync(secretFile, 's3cret\n');
  const flags = ['--dir', directory, '--discovery', registry.address, '--secret-file', secretFile];
  const clock = holdableClock();
  const app = await startMockNode({ flags, clock });
  const node = new NodeClient(`127.0.0.1:${app.port}`, 's3cret');
  const first = newRun();
  await node.callAs(first, 'GenerateEd25519Key', { nonce: Buffer.alloc(32) });
  await node.callAs(first, 'GenerateCsr', { common_name: identity });
  await node.callAs(first, 'Configure', configureRequest());
  await node.callAs(first, 'Restart');
  await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);
  await expect.poll(() => registry.reports.at(-1)?.type, pollOptions).toBe('REPORT_TYPE_PROVISIONED');

  const again = newRun();
  const metadata = await node.metadataFor(again);
  // Otherwise the node stops 100 ms after the first call, which on a busy machine is before the second.
  await clock.holdTimers(async () => {
    const reply = await node.call('Reprovision', {}, metadata);
    expect(reply).toMatchObject({ message: 'restarting in provisioning mode' });
    expect(reply.restarting_in).not.toBeNull();
    expect(await node.call('Reprovision', {}, metadata)).toMatchObject({ message: reply.message });
    await expect.poll(() => registry.reports.at(-1)?.type, pollOptions).toBe('REPORT_TYPE_SHUTDOWN');
  });
  await expect.poll(() => app.swarm.counts.PROVISIONING, pollOptions).toBe(1);
  expect(await readNodeState(join(directory, identity))).toMatchObject({
    status: 'NONE',
    settings: new Map(),
    problems: [],
  });
  await expect
    .poll(() => registry.reports.slice(-2).map(({ type }) => type), pollOptions)
    .toEqual(['REPORT_TYPE_SHUTDOWN', 'REPORT_TYPE_STARTUP']);
  // Runs older than the reprovisioning run are fenced off.
  expect(await node.refusal(first, 'Configure', configureRequest())).toMatchObject({ reason: 'STALE_FENCE' });

  const second = newRun();
  await node.callAs(second, 'Configure', configureRequest());
  await node.callAs(second, 'Restart');
  await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);
  expect(await node.callAs(second, 'GetRunStatus', { run_id: second.runId })).toMatchObject({
    stage: 'RUN_STAGE_CONFIRMED',
  });
  expect(await node.callAs(second, 'GetRunStatus', { run_id: again.runId })).toMatchObject({
    stage: 'RUN_STAGE_RESTARTING',
  });
});

test('a pending stop is idempotent for its own run, and other runs are refused', async () => {
  const app = await startMockNode();
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  const run = newRun();
  await node.callAs(run, 'Configure', configureRequest());
  await node.callAs(run, 'Restart', { splay: { seconds: 3600 } });
  expect(await node.identify()).toMatchObject({ provisioning: false });
  await node.callAs(run, 'Restart', { splay: { seconds: 3600 } });
  expect(await node.callAs(run, 'GetRunStatus', { run_id: run.runId })).toMatchObject({
    stage: 'RUN_STAGE_RESTARTING',
  });
  expect(await node.refusal(newRun(), 'Shutdown')).toMatchObject({
    code: status.FAILED_PRECONDITION,
    reason: 'STOPPING',
  });
});

test('accepts a request of nearly 20 MiB and rejects a larger one', async () => {
  const app = await startMockNode();
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  const run = newRun();
  const policies = (bytes: number) => ({ action_policies: { 'a.policy': 'x'.repeat(bytes) } });
  await node.callAs(run, 'Configure', { ...configureRequest(), ...policies((20 << 20) - 1000) });
  const error = await node.refusal(run, 'Configure', { ...configureRequest(), ...policies(20 << 20) });
  expect(error.code).toBe(status.RESOURCE_EXHAUSTED);
});

test('the state on disk survives a restart of the process', async () => {
  const directory = temporaryFolder();
  const first = await startMockNode({ flags: ['--dir', directory] });
  const run = newRun();
  const client = new NodeClient(`127.0.0.1:${first.port}`);
  const { boot_id } = await client.identify();
  await client.callAs(run, 'Configure', configureRequest());
  await first.stop();

  const second = await startMockNode({ flags: ['--dir', directory] });
  const node = new NodeClient(`127.0.0.1:${second.port}`);
  const after = await node.identify();
  expect(after).toMatchObject({ identity, provisioning: false });
  expect(after.boot_id).not.toBe(boot_id);
  expect(await node.callAs(run, 'GetRunStatus', { run_id: run.runId })).toMatchObject({
    stage: 'RUN_STAGE_CONFIRMED',
  });
});
