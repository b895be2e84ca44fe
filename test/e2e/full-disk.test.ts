// Tests the provisioner with a full data_dir, using a small tmpfs: provisioning continues, lost events are counted and
// reported, and logging resumes when space is freed.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { credentials, status } from '@grpc/grpc-js';
import { describe, expect, onTestFinished, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { GapReason } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import {
  type LogStatus,
  ProvisionerServiceClient,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { startAnotherSwarm } from '../support/e2e/another-swarm.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { type Subscription, subscribe } from '../support/e2e/event-subscription.ts';
import { linesOf } from '../support/e2e/json-log.ts';
import { prepareKeylessStack, prepareStack, testHelper } from '../support/e2e/workspace.ts';
import { mayMount, SmallDisk } from '../support/small-disk.ts';
import { ChatRoom } from '../support/webhooks/chat-room.ts';

const waitMs = 60_000;
const wave = 20;

describe.skipIf(!mayMount)('a full disk', () => {
  test('does not stop provisioning; lost events are counted and reported as one gap, and the log recovers', async () => {
    const { stack, disk } = await prepareSite();
    await stack.startAll();
    await untilConfirmed(stack, wave, waitMs);
    const subscription = subscribe(stack);
    const before = await untilUpToDate(stack, subscription);

    disk.fill();
    await untilFailing(stack);
    await moreNodes(stack, 'second');
    await untilConfirmed(stack, 2 * wave, waitMs);
    const failing = await untilLog(stack, 'events are lost', (log) => log.lost > wave);
    expect(failing).toMatchObject({
      failing: true,
      error: expect.stringMatching(/no space/),
    });
    expect(await readyz(stack)).toMatch(/^ok, but .*event log.*no space/);
    const metrics = await stack.metrics('provisioner');
    expect(metrics?.sum('slipway_provisioner_events_lost_total')).toBeGreaterThan(wave);
    expect(await slipwayStatus(stack)).toMatch(/no space[\s\S]*\d events .*lost/);
    expect(subscription.gaps).toEqual([]);

    disk.empty();
    const { lost } = await untilLog(stack, 'the log is written again', (log) => !log.failing);
    await moreNodes(stack, 'third');
    await untilConfirmed(stack, 3 * wave, waitMs);
    await untilUpToDate(stack, subscription);
    await expect.poll(() => readyz(stack), { timeout: waitMs }).toBe('ok');
    expect(subscription.gaps).toHaveLength(1);
    const [gap] = subscription.gaps;
    expect(gap?.reason).toBe(GapReason.WRITE_FAILED);
    expect(gap?.first).toBeGreaterThan(before);
    expect(BigInt((gap?.last ?? 0) - (gap?.first ?? 0) + 1)).toBe(lost);
    expect(subscription.fault).toBe('');
  });

  test('does not prevent a restart after SIGKILL, and Pause fails with PAUSE_NOT_KEPT', async () => {
    const { stack, disk } = await prepareSite();
    await stack.startAll();
    await untilConfirmed(stack, wave, waitMs);
    const { logId, last } = await logStatus(stack);
    disk.fill();
    await stack.end('provisioner', 'SIGKILL');
    await stack.start('provisioner');
    expect(await logStatus(stack)).toMatchObject({ logId });

    await expect(pause(stack, 'why')).rejects.toMatchObject({
      code: status.DATA_LOSS,
      reason: 'PAUSE_NOT_KEPT',
      message: expect.stringContaining('ENOSPC'),
    });
    await resume(stack);
    await untilFailing(stack);
    await moreNodes(stack, 'second');
    await untilProvisioned(stack, wave);
    expect(await readyz(stack)).toMatch(/^ok, but .*event log.*no space/);
    disk.empty();
    await untilLog(stack, 'the log is written again', (log) => !log.failing);
    const subscription = subscribe(stack);
    await untilUpToDate(stack, subscription);
    expect(subscription.fault).toBe('');
    expect(subscription.last).toBeGreaterThan(Number(last));
  });

  test('is posted to a chat room once, and so is its end', { timeout: 240_000 }, async () => {
    const room = await ChatRoom.start();
    const stack = await prepareStack({
      nodes: 2,
      provisioner: { webhooks: [room.settings('chat', { interval: '1s' })] },
    });
    const disk = SmallDisk.mount(join(stack.directory, 'provisioner-data'), '8m');
    const posted = () => room.messages.join().match(/\w+(?= problem \(store)/g);
    await stack.startAll();
    await untilConfirmed(stack, 2, waitMs);
    disk.fill();
    await expect.poll(posted, { timeout: waitMs }).toEqual(['Critical']);
    expect(await readyz(stack)).toMatch(/^ok, but .*no space/);
    disk.empty();
    await expect.poll(posted, { timeout: 2 * waitMs }).toEqual(['Critical', 'Resolved']);
    expect(await readyz(stack)).toBe('ok');
  });

  test('prevents the first start with an error that names the folder and the cause', async () => {
    const { stack, disk } = await prepareSite();
    disk.fill();
    const { exited, logFile } = await stack.start('provisioner', { untilReady: false });
    expect(await exited).toEqual({ code: 1, signal: null });
    const events = join(disk.folder, 'events');
    const failure = linesOf(logFile).find(({ event }) => event === 'start_failed');
    expect(failure?.msg).toContain(events);
    expect(failure?.msg).toMatch(/no space.*make room/);
  });
});

/** Prepares a plaintext stack whose provisioner has its data_dir on a small disk. */
async function prepareSite() {
  const stack = await prepareKeylessStack({
    nodes: wave,
    helper: testHelper('stamped.sh'),
    discovery: { interval: '2s' },
    provisioner: { interval: '2s' },
  });
  return { stack, disk: SmallDisk.mount(join(stack.directory, 'provisioner-data'), '4m') };
}

async function moreNodes(stack: Stack, name: string): Promise<void> {
  await startAnotherSwarm(stack, { name, nodes: wave, flags: ['--tls-mode', 'insecure'] });
}

/** Resolves when the current provisioner process has provisioned `nodes` nodes. */
async function untilProvisioned(stack: Stack, nodes: number): Promise<void> {
  const runs = async () =>
    (await stack.metrics('provisioner'))?.sum('slipway_provisioner_runs_total', { outcome: 'PROVISIONED' });
  await until(async () => ((await runs()) ?? 0) >= nodes, {
    what: `${nodes} nodes provisioned in ${stack.directory}`,
    timeoutMs: waitMs,
  });
}

/** @throws RpcError */
async function pause(stack: Stack, message: string): Promise<void> {
  const client = connectProvisioner(stack);
  await callUnary(client.pause.bind(client), { message }, { timeoutMs: 10_000 });
}

async function resume(stack: Stack): Promise<void> {
  const client = connectProvisioner(stack);
  await callUnary(client.resume.bind(client), { message: '' }, { timeoutMs: 10_000 });
}

/** Generates events until the log's preallocated space is used up and writes fail. */
async function untilFailing(stack: Stack): Promise<void> {
  await until(
    async () => {
      await pause(stack, 'x'.repeat(1_000)).catch(() => {});
      await resume(stack);
      return (await logStatus(stack)).failing;
    },
    { what: 'the log cannot be written', timeoutMs: waitMs, everyMs: 0 },
  );
}

function connectProvisioner(stack: Stack): ProvisionerServiceClient {
  const client = new ProvisionerServiceClient(
    `127.0.0.1:${stack.ports.provisioner}`,
    credentials.createInsecure(),
    serviceChannelOptions,
  );
  onTestFinished(() => client.close());
  return client;
}

/** Returns the log status from GetStatus. */
async function logStatus(stack: Stack): Promise<LogStatus> {
  const client = connectProvisioner(stack);
  const { log } = await callUnary(client.getStatus.bind(client), {}, { timeoutMs: 10_000 });
  if (log === undefined) throw new Error('the status has no log');
  return log;
}

async function untilLog(
  stack: Stack,
  what: string,
  condition: (log: LogStatus) => boolean,
): Promise<LogStatus> {
  const poll = async () => {
    const log = await logStatus(stack);
    return condition(log) && log;
  };
  return until(poll, { what, timeoutMs: waitMs, everyMs: 200 });
}

/** Waits until the subscriber has caught up with the log, and returns the last sequence number. */
async function untilUpToDate(stack: Stack, subscription: Subscription): Promise<number> {
  await untilLog(
    stack,
    'the subscriber has caught up',
    ({ last }) => last > 0n && Number(last) === subscription.last,
  );
  return subscription.last;
}

async function readyz(stack: Stack): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${stack.ports.provisionerMonitor}/readyz`);
  return (await response.text()).trimEnd();
}

/** Returns the output of `slipway status`. */
async function slipwayStatus(stack: Stack): Promise<string> {
  const address = `127.0.0.1:${stack.ports.provisioner}`;
  const args = [builtFile('cli/main.js'), 'status', '--provisioner', address, '--insecure'];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  return stdout;
}
