// Tests the CLI as a real process: stdin, exit codes, signals and the working directory.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import {
  Event,
  type WatchEventsRequest,
  type WatchEventsResponse,
} from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { serverStream } from '../../shared/grpc/server/handler.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-command-'));
});

afterEach(() => {
  rmSync(folder, { recursive: true });
});

const main = builtFile('cli/main.js');

function run(args: readonly string[], input = '') {
  return spawnSync(process.execPath, [main, ...args], { cwd: folder, input, encoding: 'utf8' });
}

/** Starts a long-running command that is killed after the test. */
function start(args: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, [main, ...args], { cwd: folder });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child;
}

/** Resolves when the stream has printed `text`. Keeps reading afterwards, so that the child never blocks. */
function untilPrinted(stream: ChildProcess['stdout'], text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let all = '';
    stream?.on('data', (bytes: Buffer) => {
      if (all.includes(text)) return;
      all += bytes;
      if (all.includes(text)) resolve();
    });
    stream?.on('close', () => reject(new Error(`ended without ${JSON.stringify(text)}: ${all}`)));
  });
}

/** Starts a fake provisioner with an endless event stream, and returns its address. */
async function endlessEvents(): Promise<string> {
  const logId = '0192f0c0-0000-4000-8000-000000000001';
  const watchEvents = serverStream<WatchEventsRequest, WatchEventsResponse>(
    silentLogger(),
    async (_, { signal }, write) => {
      for (let sequence = 1n; !signal.aborted; sequence++) {
        const events = [Event.create({ sequence, identity: `n${sequence}` })];
        await write({ message: { $case: 'events', value: { logId, events } } });
        await new Promise((resolve) => setImmediate(resolve));
      }
    },
  );
  return (await startFakeServices({ events: { watchEvents } })).address;
}

test('token verify reads stdin and reports the result in its exit code', () => {
  const own = run(['keys', 'new', 'site.seed']).stdout.trim();
  const other = run(['keys', 'new', 'other.seed']).stdout.trim();
  expect(run(['token', 'provisioning', 'node.jwt', '--signing-key', 'site.seed']).status).toBe(0);
  const token = readFileSync(join(folder, 'node.jwt'), 'utf8');
  expect(run(['token', 'verify', '-', '--key', own], token)).toMatchObject({ status: 0, stderr: '' });
  expect(run(['token', 'verify', '-', '--key', other], token)).toMatchObject({ status: 1, stdout: '' });
  expect(run(['token', 'verify', '-'], token)).toMatchObject({ status: 2, stdout: '' });
});

test("paths are relative to the caller's directory, also through npm run", () => {
  expect(run(['keys', 'new', 'here.seed']).status).toBe(0);
  const { status, stderr } = spawnSync(
    'npm',
    ['run', '--silent', '--prefix', root, 'slipway', '--', 'keys', 'new', 'there.seed'],
    { cwd: folder, encoding: 'utf8' },
  );
  expect(status, stderr).toBe(0);
  for (const name of ['here.seed', 'there.seed']) expect(existsSync(join(folder, name))).toBe(true);
});

test('events --follow prints its position and exits with 0 on SIGINT', async () => {
  const child = start(['events', '--follow', '--insecure', '--provisioner', await endlessEvents()]);
  const exited = once(child, 'exit');
  const position = untilPrinted(child.stderr, '--after 0192f0c0-0000-4000-8000-000000000001:');
  await untilPrinted(child.stdout, 'n1');
  child.kill('SIGINT');
  await position;
  expect(await exited).toEqual([0, null]);
});

test('events --follow exits with 0 when stdout is closed', async () => {
  const child = start(['events', '--follow', '--insecure', '--provisioner', await endlessEvents()]);
  const exited = once(child, 'exit');
  await untilPrinted(child.stdout, 'n1');
  child.stdout?.destroy();
  expect(await exited).toEqual([0, null]);
});

test('a rolling operation reaches every node and keeps its exit code if stdout is closed', async () => {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const app = await site.start([discovery.address]);
  await discovery.watched(1);
  const all = ['n1', 'n2', 'n3'].map((identity) => nodes.add(identity));
  for (const node of all) {
    discovery.send(sighting(nodes, node));
    await site.line(({ event, identity }) => event === 'run_finished' && identity === node.identity);
    node.calls.length = 0;
  }
  all[2]?.answers.set('Identify', { identity: 'other' });
  const address = app.addresses.api ?? '';
  const child = start(['shutdown', '--all', '--yes', '--batch', '1', '--insecure', '--provisioner', address]);
  child.stdout?.destroy();
  expect(await once(child, 'exit')).toEqual([1, null]);
  expect(all.map(({ calls }) => calls.at(-1))).toEqual(['Shutdown', 'Shutdown', 'Identify']);
});

test('a command fails if the disk that receives its output is full', () => {
  const args = ['-c', '"$@" >/dev/full', 'sh', process.execPath, main, 'completion', 'bash'];
  expect(spawnSync('sh', args, { encoding: 'utf8' })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('cannot write to standard output: ENOSPC'),
  });
});

test('service subcommands keep their own flags and exit codes', () => {
  expect(run(['mock-node', '--help'])).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('slipway mock-node'),
  });
  expect(run(['mock-node', '--nods', '3'])).toMatchObject({ status: 2, stdout: '' });
  expect(run(['provisioner', '--version']).stdout).toMatch(/^slipway provisioner \d/);
});

test('a service subcommand exits with 0 on SIGTERM', async () => {
  const child = start(['mock-node', '--listen', '127.0.0.1:0', '--tls-mode', 'insecure', '--identity', 'n1']);
  const exited = once(child, 'exit');
  await untilPrinted(child.stdout, '"started"');
  child.kill('SIGTERM');
  expect(await exited).toEqual([0, null]);
});
