// Kills a swarm's process with SIGKILL and starts it again with the same state directory.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { loopbackHost } from '../../services/mock-node/swarm/names.ts';
import { readNodeState } from '../support/node-state/read-node-state.ts';
import { configureRequest, NodeClient, newRun, pollOptions, temporaryFolder } from './mock-node-support.ts';

const main = builtFile('services/mock-node/main.js');
const follow = pathToFileURL(builtFile('cli/demo/launch/follow-launcher.js')).href;

interface Process {
  readonly child: ChildProcess;
  readonly port: number;
}

async function startProcess(...flags: string[]): Promise<Process> {
  const usual = ['--tls-mode=insecure', '--listen=0.0.0.0:0', '--start-within=0s', '--down-time=20ms'];
  const child = spawn(process.execPath, ['--import', follow, main, ...usual, ...flags], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => {
    child.kill('SIGKILL');
  });
  let output = '';
  child.stdout?.on('data', (chunk) => {
    output += chunk;
  });
  await expect.poll(() => output, pollOptions).toContain('all nodes are up');
  const port = /"addresses":\{"nodes":"0\.0\.0\.0:(\d+)"/.exec(output)?.[1];
  return { child, port: Number(port) };
}

function ended(child: ChildProcess): Promise<[number | null, NodeJS.Signals | null]> {
  return new Promise((resolve) => child.once('exit', (code, signal) => resolve([code, signal])));
}

test('every node recovers the state that it committed before the kill', { timeout: 90_000 }, async () => {
  const nodes = 60;
  const directory = temporaryFolder();
  const flags = [`--nodes=${nodes}`, '--dir', directory];
  const first = await startProcess(...flags);
  const acknowledged = new Set<number>();
  const calls = Array.from({ length: nodes }, async (_, index) => {
    const node = new NodeClient(`${loopbackHost(index)}:${first.port}`);
    const run = newRun();
    await node.callAs(run, 'GetInventory');
    await node.callAs(run, 'Configure', configureRequest());
    acknowledged.add(index);
    if (acknowledged.size === nodes / 2) first.child.kill('SIGKILL');
    await node.callAs(run, 'Restart');
  });
  const killed = ended(first.child);
  await Promise.allSettled(calls);
  expect(await killed).toEqual([null, 'SIGKILL']);
  expect(acknowledged.size).toBeLessThanOrEqual(nodes);

  const second = await startProcess(...flags);
  for (let index = 0; index < nodes; index++) {
    const identity = `node-${String(index + 1).padStart(5, '0')}.swarm.local`;
    const onDisk = await readNodeState(join(directory, identity));
    expect(onDisk.problems).toEqual([]);
    expect(onDisk.status === 'INSTALLED').toBe(onDisk.configurations === 1);
    if (acknowledged.has(index)) expect(onDisk).toMatchObject({ configurations: 1, confirmed: true });
    const node = new NodeClient(`${loopbackHost(index)}:${second.port}`);
    expect(await node.identify()).toMatchObject({ identity, provisioning: !onDisk.confirmed });
  }
  const stopped = ended(second.child);
  second.child.kill('SIGTERM');
  expect(await stopped).toEqual([0, null]);
});

test('no node recovers a token that does not match its seed', { timeout: 90_000 }, async () => {
  const nodes = 20;
  const directory = temporaryFolder();
  const flags = [`--nodes=${nodes}`, '--dir', directory];
  const first = await startProcess(...flags);
  let configured = 0;
  const calls = Array.from({ length: nodes }, async (_, index) => {
    const node = new NodeClient(`${loopbackHost(index)}:${first.port}`);
    const run = newRun();
    // The kill finds the nodes at different points of this cycle.
    for (let pass = 0; pass < 10; pass++) {
      const { public_key } = await node.callAs(run, 'GenerateEd25519Key', { nonce: randomBytes(32) });
      const server_jwt = tokenFor(public_key as Buffer);
      await node.callAs(run, 'Configure', { ...configureRequest(), server_jwt });
      configured++;
      if (configured === 2 * nodes) first.child.kill('SIGKILL');
    }
  });
  const killed = ended(first.child);
  await Promise.allSettled(calls);
  expect(await killed).toEqual([null, 'SIGKILL']);

  await startProcess(...flags);
  const statuses = new Set<string>();
  for (let index = 0; index < nodes; index++) {
    const identity = `node-${String(index + 1).padStart(5, '0')}.swarm.local`;
    const onDisk = await readNodeState(join(directory, identity));
    expect(onDisk.problems).toEqual([]);
    statuses.add(onDisk.status);
  }
  expect([...statuses]).toContain('INSTALLED');
});

/** Returns an unsigned token for the key. The node does not verify its signature. */
function tokenFor(publicKey: Buffer): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${part({ alg: 'EdDSA' })}.${part({ public_key: publicKey.toString('hex') })}.AA`;
}

test('the process exits with 0 after its only node has shut down', async () => {
  const { child, port } = await startProcess('--identity=web-1');
  const stopped = ended(child);
  await new NodeClient(`127.0.0.1:${port}`).callAs(newRun(), 'Shutdown');
  expect(await stopped).toEqual([0, null]);
});
