import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parse } from 'yaml';
import { NodeStream } from '../../../services/discovery/call-home/node-stream.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { startDiscovery } from '../../integration/discovery-support.ts';
import { snapshot } from '../../support/directory-snapshot.ts';
import { untilConfirmed } from '../../support/e2e/confirmed.ts';
import { prepareKeylessStack, prepareStack } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const marker = 'marker-5f0c1d7e-of-the-configuration';

/** Provisions a node through a discovery in this process, and returns the bytes that it relayed, after its own TLS. */
async function relayedBytes(tls: 'required' | 'insecure'): Promise<Buffer> {
  const helper = join(temporaryDirectory(), 'helper.sh');
  const reply = { configuration: { 'plugin.choria.server.provision': 'false', password: marker } };
  writeFileSync(helper, `#!/bin/sh\ncat >/dev/null\necho '${JSON.stringify(reply)}'\n`, { mode: 0o755 });
  const stack = await (tls === 'required' ? prepareStack : prepareKeylessStack)({
    nodes: 1,
    helper: quoteWord(helper),
    swarm: ['--call-home'],
  });
  const toNode: Buffer[] = [];
  const { open } = NodeStream.prototype;
  const opened = vi.spyOn(NodeStream.prototype, 'open').mockImplementation(function (this: NodeStream, peer) {
    const tunnel = open.call(this, peer);
    return {
      ...tunnel,
      send: (frame) => {
        toNode.push(frame.data);
        tunnel.send(frame);
      },
    };
  });
  const received = vi.spyOn(NodeStream.prototype, 'receive');
  onTestFinished(() => {
    opened.mockRestore();
    received.mockRestore();
  });
  const settings = parse(readFileSync(stack.configFile('discovery'), 'utf8'));
  // These settings are relative paths, which cannot be resolved without the configuration file.
  await startDiscovery({ ...settings, revoked_tokens: undefined, ca_statements: undefined });
  await stack.start('provisioner');
  await stack.start('mock-node');
  await untilConfirmed(stack, 1, 90_000);
  const delivered = Object.keys(snapshot(stack.nodesDirectory)).filter((path) =>
    path.endsWith('server.conf'),
  );
  expect(readFileSync(join(stack.nodesDirectory, delivered[0] ?? ''), 'utf8')).toContain(marker);
  return Buffer.concat([...toNode, ...received.mock.calls.map(([frame]) => frame.data)]);
}

test("a marker in a node's configuration never appears in the bytes that discovery relays", async () => {
  const bytes = await relayedBytes('required');
  expect(bytes.length).toBeGreaterThan(2000);
  expect(bytes.includes(marker)).toBe(false);
});

test('the same capture finds the marker if TLS is off', async () => {
  expect((await relayedBytes('insecure')).includes(marker)).toBe(true);
});
