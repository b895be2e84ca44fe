import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { joinWords } from '../../shared/process/shell-words.ts';
import { processesWith } from '../support/e2e/processes.ts';
import { testHelper } from '../support/e2e/workspace.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';

interface Demo {
  readonly child: ChildProcess;
  readonly output: () => string;
  readonly exited: Promise<number | NodeJS.Signals | null>;
}

/** Starts a program and stops it after the test. */
function run(command: string, args: readonly string[]): Demo {
  const child = spawn(command, args, { cwd: projectRoot(), stdio: ['pipe', 'pipe', 'pipe'] });
  let output = '';
  child.stdout.on('data', (chunk) => {
    output += chunk;
  });
  child.stderr.on('data', (chunk) => {
    output += chunk;
  });
  const exited = new Promise<number | NodeJS.Signals | null>((resolve) => {
    child.once('close', (code, signal) => resolve(code ?? signal));
  });
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await exited;
    const directory = directoryIn(output);
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
  });
  return { child, output: () => output, exited };
}

function startDemo(...flags: string[]): Demo {
  const follow = pathToFileURL(builtFile('cli/demo/launch/follow-launcher.js')).href;
  return run(process.execPath, ['--import', follow, builtFile('cli/demo/main.js'), ...flags]);
}

/** Runs commands in a new shell after the printed setup. The shell has an alias and the settings of another site. */
async function runInShell(demo: Demo, commands: string): Promise<string> {
  const [setup] = /^ {2}\. .*/m.exec(demo.output()) ?? [];
  const ownSettings = 'alias slipway=false; export SLIPWAY_TLS_MODE=insecure SLIPWAY_CONTEXT=production';
  const shell = run('sh', ['-ec', [ownSettings, setup, commands].join('\n')]);
  expect(await shell.exited, shell.output()).toBe(0);
  return shell.output();
}

function directoryIn(output: string): string | undefined {
  return /\/\S*slipway-demo-\w+/.exec(output)?.[0];
}

/** Waits until the demo prints the text, and returns the demo's folder. */
async function untilPrinted({ output }: Demo, text: string): Promise<string> {
  await until(() => output().includes(text), { what: text, timeoutMs: 60_000 });
  return directoryIn(output()) ?? expect.fail('the output contains no demo folder');
}

test('exits promptly with 1 and shows the reason and helper output if the helper fails for every node', async () => {
  const demo = startDemo('--nodes', '10', '--helper', testHelper('refusing.sh'));
  expect(await demo.exited, demo.output()).toBe(1);
  expect(demo.output()).not.toContain('no progress');
  expect(demo.output()).toContain('0 of 10 nodes confirmed');
  expect(demo.output()).toMatch(/\d+ × HELPER_EXIT.*node-.*no licence/);
  expect(demo.output()).not.toContain('try next');
});

test("shows the names of a helper's settings, but not their values", async () => {
  const reply = {
    configuration: { 'plugin.choria.server.provision': 'false', password: 'hunter2' },
  };
  const helper = joinWords(['echo', JSON.stringify(reply)]);
  const demo = run(process.execPath, [builtFile('cli/main.js'), 'demo', '--nodes', '1', '--helper', helper]);
  expect(await demo.exited, demo.output()).toBe(0);
  expect(demo.output()).toMatch(/server\.conf +settings: .*password/);
  expect(demo.output()).not.toContain('hunter2');
  expect(demo.output()).toContain('slipway demo --ui');
});

test('with --insecure, shows only the steps that ran', async () => {
  const demo = startDemo('--nodes', '1', '--insecure');
  expect(await demo.exited, demo.output()).toBe(0);
  const steps = demo.output().match(/^ {2}[A-Z_]+/gm);
  expect(steps?.map((step) => step.trim())).toEqual([
    'IDENTIFY',
    'GET_INVENTORY',
    'DECIDE',
    'CONFIGURE',
    'RESTART',
  ]);
});

test("exits with 1 and shows the provisioner's error if the helper command is invalid", async () => {
  const demo = startDemo('--helper', '"unfinished');
  expect(await demo.exited, demo.output()).toBe(1);
  expect(demo.output()).toMatch(/provisioner exited with 2.*helper/s);
});

test('with --ui, undoes a failed change, and leaves machines to approve and part of a change to apply', async () => {
  const demo = startDemo('--ui', '--no-open', '--nodes', '3');
  const directory = await untilPrinted(demo, 'started a rollout to 1 of its 2 nodes');
  const certificate = (name: string) => join(directory, 'trust', 'certs', `${name}.pem`);
  const env = {
    SLIPWAY_PROVISIONER: parse(readFileSync(join(directory, 'provisioner.yaml'), 'utf8')).listen,
    SLIPWAY_TLS_CERT: certificate('operator'),
    SLIPWAY_TLS_KEY: certificate('operator-key'),
    SLIPWAY_TLS_CA: certificate('ca'),
  };
  const untilOutput = (line: string, pattern: RegExp) =>
    expect
      .poll(async () => (await slipway(line.split(' '), { env })).out, { timeout: 60_000, interval: 300 })
      .toMatch(pattern);
  await untilOutput('identity pending', /(APPROVAL_REQUIRED.*){3}/s);
  expect((await slipway(['identity', 'approve', 'new-00001.swarm.local'], { env })).code).toBe(0);
  await untilOutput('fleet --match new-00001.* --csv', /\.local,CONFIRMED,.*,web,/);
  await untilOutput('plan --match node-*', /1 would change, 2 unchanged/);
  await untilPrinted(demo, 'the change "Require TLS 1.3" has ended');
  const printedCommands = demo.output().match(/^ {2}slipway .*/gm) ?? [];
  const output = await runInShell(
    demo,
    `${printedCommands.join('\n')} --yes\necho a | slipway secret set key`,
  );
  expect(output).toMatch(/^node-00001\S+ +well +web@/m);
  expect(output).toMatch(/^\w+ +Require TLS 1\.3 .* succeeded$/m);
  expect(output).toMatch(/^\w+ +Enable HTTP\/2 .* failed +undone$/m);
  expect(output).toContain('1 node: 1 updated');
  expect(output).toContain('Stored key.');
  expect(readFileSync(join(directory, 'provisioner.log'), 'utf8')).not.toContain('profiles_warning');
  demo.child.kill('SIGINT');
  expect(await demo.exited, demo.output()).toBe(0);
  expect(processesWith(directory)).toEqual([]);
  expect(existsSync(directory)).toBe(false);
});

test('exits with 2 and points to the help for an invalid flag', async () => {
  const demo = startDemo('--nodes', 'many');
  expect(await demo.exited).toBe(2);
  expect(demo.output()).toMatch(/--nodes.*'many'.*--help/s);
});

describe('no process is left behind', () => {
  test('after Ctrl-C during provisioning', async () => {
    const demo = startDemo('--nodes', '400');
    const directory = await untilPrinted(demo, 'confirmed');
    expect(processesWith(directory)).not.toEqual([]);
    demo.child.kill('SIGINT');
    expect(await demo.exited, demo.output()).toBe(1);
    expect(demo.output()).toContain('interrupted');
    expect(processesWith(directory)).toEqual([]);
  });

  test('after the demo is killed', async () => {
    const demo = startDemo('--nodes', '5', '--keep');
    const directory = await untilPrinted(demo, 'services are running');
    expect(processesWith(directory)).not.toEqual([]);
    demo.child.kill('SIGKILL');
    await until(() => processesWith(directory).length === 0, {
      what: "the demo's services have exited",
      timeoutMs: 20_000,
    });
  });
});
