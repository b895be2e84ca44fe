// Tests that Vault's token appears in no output, even if the server repeats it in its errors.

import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { operate } from '../../support/e2e/fleet-command.ts';
import { listenAnywhere } from '../../support/e2e/listen.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Canary, findLeaks } from './leak-detection.ts';
import { operatorViews, readAll } from './sources.ts';

const identity = 'web-1.example.net';

test("Vault's token is not leaked if Vault fails, rejects a request, or the token's file is invalid", async () => {
  const token = Canary.text("Vault's token");
  const tokenFile = join(temporaryDirectory(), 'vault-token');
  writeFileSync(tokenFile, `${token.text} ${token.text}`, { mode: 0o600 });
  let status = 503;
  const vault = createServer(({ headers }, response) =>
    response.writeHead(status).end(JSON.stringify({ errors: [`echo ${headers['x-vault-token']}`] })),
  );
  const url = `http://127.0.0.1:${await listenAnywhere(vault, '127.0.0.1')}`;
  const certificates = {
    vault: { url, role: 'nodes', token_file: tokenFile },
    ssh_ca_key: sitePaths.sshCaKey,
  };
  const stack = await prepareStack({
    nodes: 1,
    swarm: ['--identity', identity],
    provisioner: { loglevel: 'debug', certificates },
  });
  const log = () => readFileSync(stack.logFile('provisioner'), 'utf8');
  await stack.start('discovery');
  await stack.start('provisioner');
  expect(log()).toContain('must contain one token');
  writeFileSync(tokenFile, token.text);
  await stack.start('mock-node');

  await expect.poll(log).toMatch(/"run_finished".*HTTP 503: echo/);
  const sources = await operatorViews(stack, [identity]);
  status = 400;
  await operate(stack, ['provision', identity]);
  await expect.poll(log).toMatch(/"run_finished".*HTTP 400: echo/);
  sources.push(...(await operatorViews(stack, [identity])));
  await stack.endAll();

  expect(findLeaks([token], [...sources, ...readAll(stack.directory)])).toEqual([]);
  expect(sources.map(({ content }) => content).join()).toMatch(/503: echo \[token\].*400: echo \[token\]/s);
});
