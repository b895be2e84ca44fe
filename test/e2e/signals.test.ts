// Tests that reload signals rotate the log and reload credentials, and neither end a process nor open its debugger.

import { execFile } from 'node:child_process';
import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { descendantsOf } from '../bench/process/usage.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { prepareStack, testHelper } from '../support/e2e/workspace.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { Service, Site } from './agent/site.ts';

const signals = ['SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

test('services and the spawner survive reload signals, and the log file is reopened', async () => {
  const logfile = join(temporaryDirectory(), 'provisioner.log');
  const helper = testHelper('stamped.sh');
  const stack = await prepareStack({ nodes: 1, helper, provisioner: { logfile } });
  const running = await stack.startAll();
  await untilConfirmed(stack, 1, 60_000);
  const [spawner = Number.NaN] = descendantsOf(running.provisioner.pid);
  const logs = [logfile, stack.logFile('discovery'), stack.logFile('mock-node')];
  for (const signal of signals) {
    renameSync(logfile, `${logfile}.${signal}`);
    for (const pid of [spawner, ...Object.values(running).map(({ pid }) => pid)]) process.kill(pid, signal);
    for (const log of logs)
      await expect.poll(() => readFileSync(log, 'utf8')).toContain(`"signal":"${signal}"`);
  }
  expect(descendantsOf(running.provisioner.pid)).toContain(spawner);
  const healthCheck = [join(projectRoot(), 'deploy/containers/health.js'), String(stack.ports.provisioner)];
  await promisify(execFile)(process.execPath, healthCheck);
  for (const name of ['provisioner', 'discovery', 'mock-node'] as const) {
    expect(await stack.end(name)).toEqual({ code: 0, signal: null });
    expect(readFileSync(stack.logFile(name), 'utf8')).not.toMatch(/debugger|inspector/i);
  }
});

test.each(['agent', 'mock-node'])('the %s uses a replaced token after SIGHUP', async (program) => {
  const [site, other] = [await Site.start(), temporaryDirectory()];
  await new Service(['init', join(other, 'site'), '--host', '127.0.0.1'], {}).exited;
  const token = join(other, 'site/provisioning.jwt');
  const { port } = await freePorts(['port']);
  const flags = ['--discovery', site.nodes, '--jwt-file', token, '--listen', `127.0.0.1:${port}`];
  const node =
    program === 'agent'
      ? site.agent({ SLIPWAY_IDENTITY: 'n1', SLIPWAY_JWT_FILE: token })
      : new Service(['mock-node', '--identity', 'n1', ...flags], {});
  await node.logged(/report_failed/);
  writeFileSync(token, 'half a token');
  process.kill(node.pid, 'SIGHUP');
  await node.logged(/reload_failed/);
  copyFileSync(join(site.directory, 'provisioning.jwt'), token);
  process.kill(node.pid, 'SIGHUP');
  await site.confirmed();
});
