// Tests how faults are configured at runtime, which nodes they affect, and how they are logged.

import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { createApp } from '../../services/mock-node/app.ts';
import { FlagError, parseFlags } from '../../services/mock-node/config.ts';
import { parseFaults } from '../../services/mock-node/faults/parse.ts';
import { loopbackHost } from '../../services/mock-node/swarm/names.ts';
import { type Logger, loggerTo, silentLogger } from '../../shared/telemetry/logger.ts';
import {
  configureRequest,
  NodeClient,
  newRun,
  pollOptions,
  startMockNode,
  startRegistry,
  temporaryFolder,
} from './mock-node-support.ts';

/** Returns a logger and a function that returns its parsed lines. */
function captureLog(): [log: Logger, lines: () => Record<string, unknown>[]] {
  const stream = new PassThrough();
  let logged = '';
  stream.on('data', (chunk) => {
    logged += chunk;
  });
  const log = loggerTo(stream, { service: 'mock-node', site: 'default', level: 'info' });
  return [
    log,
    () =>
      logged
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line)),
  ];
}

function faultFile(content: string): string {
  const path = join(temporaryFolder(), 'faults');
  writeFileSync(path, content);
  return path;
}

function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'OK',
    ({ code }) => status[code] ?? String(code),
  );
}

test('the fault file adds to --fault and is reloaded when it changes', async () => {
  const [log, lines] = captureLog();
  const path = faultFile('# none yet\n');
  const { monitor } = await freePorts(['monitor']);
  const monitored = ['--monitor-host=127.0.0.1', `--monitor-port=${monitor}`];
  const app = await startMockNode({
    log,
    flags: ['--fault', 'jwt:error:ABORTED', '--fault', 'csr:hang', '--fault-file', path, ...monitored],
  });
  expect(lines()).toContainEqual(
    expect.objectContaining({
      level: 'warn',
      msg: 'fault injection is active: jwt:error:ABORTED, csr:hang',
    }),
  );
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  expect(await codeOf(node.identify())).toBe('OK');
  writeFileSync(path, 'identify:error:DATA_LOSS # from now on\n');
  await expect.poll(() => codeOf(node.identify()), pollOptions).toBe('DATA_LOSS');
  expect(lines()).toContainEqual(
    expect.objectContaining({
      level: 'info',
      msg: 'faults: jwt:error:ABORTED, csr:hang, identify:error:DATA_LOSS',
    }),
  );
  expect(lines()).toContainEqual(
    expect.objectContaining({
      level: 'info',
      identity: 'web-1.example.net',
      rpc: 'identify',
      fault: 'error:DATA_LOSS',
      msg: 'fault: identify:error:DATA_LOSS',
    }),
  );
  writeFileSync(path, 'jwt:hang\nidentify:errror:DATA_LOSS\n');
  const warning = /^--fault-file .*faults line 2: .*did you mean error\?; keeping the previous faults/;
  await expect
    .poll(lines, pollOptions)
    .toContainEqual(expect.objectContaining({ level: 'warn', msg: expect.stringMatching(warning) }));
  expect(await codeOf(node.identify())).toBe('DATA_LOSS');
  app.faults.set([]);
  expect(await codeOf(node.identify())).toBe('OK');
  expect(lines().at(-1)).toMatchObject({ msg: 'faults: none' });
  const metrics = await (await fetch(`http://${app.addresses.monitor}/metrics`)).text();
  expect(metrics).toMatch(/^slipway_mock_node_faults_total\{fault="error",site="default"\} [1-9]/m);
  expect(metrics).toContain('slipway_mock_node_faults_total{fault="drop-reply",site="default"} 0');
});

test('nothing is logged about faults if none are configured', async () => {
  const [log, lines] = captureLog();
  await startMockNode({ log, flags: ['--fault-file', faultFile('')] });
  expect(lines().filter(({ msg }) => String(msg).includes('fault'))).toEqual([]);
});

test('all invalid faults are reported at startup', async () => {
  const flags = [
    '--tls-mode=insecure',
    '--fault',
    'jwt:hang,key:hnag',
    '--fault',
    'update:hang:7',
    '--fault-file',
    '',
  ];
  const parsed = () => parseFlags(['--ca=c', ...flags], 'web-1');
  expect(parsed).toThrow(FlagError);
  expect(parsed).toThrow(/^--fault-file needs a path\n--fault "key:hnag": .*\n--fault "update:hang:7": .*$/);
  const path = faultFile('jwt:hang\n\nkey\n');
  const config = parseFlags(['--tls-mode=insecure', '--listen=127.0.0.1:0', '--fault-file', path], 'web-1');
  if (config === undefined) expect.fail('unexpected --help');
  await expect(createApp(config, silentLogger())).rejects.toThrow(
    `--fault-file ${path} line 3: "key": expected [IDENTITY/]RPC:KIND`,
  );
});

test("a crash of one node does not affect the same caller's calls to another", async () => {
  const registry = await startRegistry();
  const app = await startMockNode({ flags: ['--nodes=2', '--discovery', registry.address] });
  app.faults.set(parseFaults('node-00001.*/configure:crash-after,jwt:hang').faults);
  const [first, second] = [0, 1].map((index) => new NodeClient(`${loopbackHost(index)}:${app.port}`));
  if (first === undefined || second === undefined) expect.fail('no clients');
  const run = newRun();
  const neighbour = second.call('GetJwt', {}, await second.metadataFor(run), 1_000);
  const outcome = codeOf(neighbour);
  const request = configureRequest();
  expect(await codeOf(first.callAs(run, 'Configure', request))).toBe('UNAVAILABLE');
  await expect.poll(() => app.swarm.counts, pollOptions).toMatchObject({ CONFIGURED: 1, PROVISIONING: 1 });
  expect(await codeOf(second.callAs(run, 'Configure', request))).toBe('OK');
  expect(await outcome).toBe('DEADLINE_EXCEEDED');
  await expect.poll(() => registry.reports.length, pollOptions).toBe(3);
  // A crash is not announced.
  expect(registry.reports.at(-1)).toMatchObject({
    identity: 'node-00001.swarm.local',
    type: 'REPORT_TYPE_PROVISIONED',
    run_id: run.runId,
  });
});

test('a crash affects only one node if each has its own port', async () => {
  const registry = await startRegistry();
  const flags = ['--nodes=2', '--addresses=ports', '--advertise-host=127.0.0.1'];
  const app = await startMockNode({
    flags: [...flags, '--discovery', registry.address, '--fault', 'node-00001.*/inventory:crash-before'],
  });
  await expect.poll(() => registry.reports.length, pollOptions).toBe(2);
  const run = newRun();
  const inventory = registry.reports.map(async ({ identity, port }) => {
    const node = new NodeClient(`127.0.0.1:${port}`);
    return [identity, await codeOf(node.callAs(run, 'GetInventory'))];
  });
  expect(Object.fromEntries(await Promise.all(inventory))).toEqual({
    'node-00001.swarm.local': 'UNAVAILABLE',
    'node-00002.swarm.local': 'OK',
  });
  await expect.poll(() => app.swarm.counts.PROVISIONING, pollOptions).toBe(2);
});

test('SIGHUP reloads the fault file and does not end the process', async () => {
  const main = builtFile('services/mock-node/main.js');
  const follow = pathToFileURL(builtFile('cli/demo/launch/follow-launcher.js')).href;
  const path = faultFile('');
  const flags = ['--tls-mode=insecure', '--listen=127.0.0.1:0', '--start-within=0s', '--fault-file', path];
  const child = spawn(process.execPath, ['--import', follow, main, ...flags], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => {
    child.kill('SIGKILL');
  });
  let output = '';
  child.stdout.on('data', (chunk) => {
    output += chunk;
  });
  await expect.poll(() => output, pollOptions).toContain('all nodes are up');
  for (const list of ['jwt:hang', 'key:hang', 'csr:hang']) {
    writeFileSync(path, list);
    child.kill('SIGHUP');
    await expect.poll(() => output, pollOptions).toContain(`"msg":"faults: ${list}"`);
  }
  const ended = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGTERM');
  expect(await ended).toBe(0);
});
