// Tests the mock node's --managed flag and its activation faults over gRPC.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  configureRequest,
  NodeClient,
  newRun,
  pollOptions,
  startMockNode,
  temporaryFolder,
} from './mock-node-support.ts';

const settings = {
  services: { web: { paths: ['/etc/web'], activate: 'exit 1' } },
  agent_release: { version: '2.0.0', amd64: { url: 'http://127.0.0.1:1/a.tar.gz', sha256: '0'.repeat(64) } },
};
const request = {
  ...configureRequest({ 'plugin.choria.server.provision': 'false' }),
  managed_json: JSON.stringify(settings),
};

test('applies neither files nor a release in a failed activation, and both in the next', async () => {
  const directory = temporaryFolder();
  const flags = ['--managed', '--release=1.0.0', '--dir', directory, '--fault=activate:fail:x1'];
  const app = await startMockNode({ flags });
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  const at = (path: string) => join(directory, 'web-1.example.net', path);
  const activate = async (stage: string) => {
    const run = newRun();
    await node.callAs(run, 'Configure', request);
    await node.callAs(run, 'Restart');
    await expect
      .poll(() => node.callAs(run, 'GetRunStatus', { run_id: run.runId }), pollOptions)
      .toMatchObject({ stage });
  };

  await activate('RUN_STAGE_FAILED');
  expect(await node.identify()).toMatchObject({ provisioning: true, version: '1.0.0' });
  expect(['server.conf', 'state/managed.json'].map(at).filter(existsSync)).toEqual([]);

  await activate('RUN_STAGE_CONFIRMED');
  expect(await node.identify()).toMatchObject({ provisioning: false, version: '2.0.0' });
  expect(existsSync(at('server.conf'))).toBe(true);
  expect(JSON.parse(readFileSync(at('state/managed.json'), 'utf8'))).toEqual(settings);
});

test('refuses the settings without --managed', async () => {
  const app = await startMockNode();
  const node = new NodeClient(`127.0.0.1:${app.port}`);
  expect(await node.refusal(newRun(), 'Configure', request)).toMatchObject({ reason: 'ARGUMENT_INVALID' });
});
