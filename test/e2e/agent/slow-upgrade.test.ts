import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { afterTrial, quickMinute } from '../../support/e2e/packaged-agent.ts';
import { identity, ManagedNode } from './managed-node.ts';

/** Serves ranges of an archive at 100 bytes a second until `isSlow` is cleared. */
class SlowLink {
  isSlow = true;
  readonly starts: number[] = [];

  readonly send = async (bytes: Buffer, response: ServerResponse) => {
    let at = Number(/\d+/.exec(response.req.headers.range ?? '') ?? 0);
    this.starts.push(at);
    const range = `bytes ${at}-${bytes.length - 1}/${bytes.length}`;
    response.writeHead(at > 0 ? 206 : 200, { 'content-length': bytes.length - at, 'content-range': range });
    for (; this.isSlow && !response.destroyed; at += 10) {
      response.write(bytes.subarray(at, at + 10));
      await setTimeout(100);
    }
    response.end(bytes.subarray(at));
  };
}

async function findingsOf({ site }: ManagedNode): Promise<{ code: string; cause: string }[]> {
  return JSON.parse((await site.operator('host', identity, '--json')).stdout).record.findings;
}

test('a node renews during its download, resumes it after a restart, and reports a later fallback', {
  timeout: 400_000,
}, async () => {
  const node = await ManagedNode.create();
  const { site } = node;
  const certificate = { directory: 'tls' };
  await node.edit({ certificate });
  node.start();
  await site.confirmed();

  const link = new SlowLink();
  const crash = afterTrial(
    `if ((await import('node:fs')).existsSync('${node.at('crash')}')) process.exit(1);`,
  );
  await node.edit({
    certificate,
    agent_release: await node.release('1.1.0', crash + quickMinute, link.send),
  });
  const updated = node.update();
  await expect
    .poll(() => findingsOf(node))
    .toContainEqual(expect.objectContaining({ cause: expect.stringContaining('downloading') }));
  rmSync(join(site.directory, 'node/tls/cert.pem'));
  await site.provisioner.logged(/renewal confirmed by the node/);
  expect(existsSync(join(site.directory, 'node/tls/cert.pem'))).toBe(true);
  expect(link.starts).toEqual([0]);

  await node.stop();
  link.isSlow = false;
  node.start();
  expect(await updated).toMatchObject({ code: 0 });
  expect(link.starts[1]).toBeGreaterThan(0);
  expect(node.status().version).toBe('1.1.0');
  const versions = join(node.prefix, 'lib/slipway-agent/versions');
  expect(readdirSync(versions)).toEqual([expect.stringMatching(/^1\.1\.0/), 'current', 'previous']);
  await expect.poll(() => findingsOf(node)).toEqual([]);

  await node.stop();
  writeFileSync(node.at('crash'), '');
  node.start();
  await site.provisioner.logged(/"update_failed".*so agent 1.0.0 runs again/);
  await expect
    .poll(() => findingsOf(node))
    .toMatchObject([{ code: 'AGENT_FELL_BACK' }, { code: 'OUTDATED' }]);
  expect(await node.plan()).toMatchObject({ changed: ['(agent release 1.1.0)'], repeatsFailure: true });
  expect(readdirSync(versions)).toEqual(['current']);
  expect(link.starts).toHaveLength(2);
});

test('a new machine is deferred until its download has ended', { tags: 'extended' }, async () => {
  const node = await ManagedNode.create();
  const link = new SlowLink();
  await node.edit({ agent_release: await node.release('1.1.0', quickMinute, link.send) });
  node.start();
  await node.site.provisioner.logged(/"run_finished".*downloading its agent/, 2);
  link.isSlow = false;
  await node.site.confirmed();
  expect(node.status().version).toBe('1.1.0');
  expect(link.starts).toEqual([0]);
});
