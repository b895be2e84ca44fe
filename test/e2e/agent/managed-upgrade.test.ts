import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { afterTrial } from '../../support/e2e/packaged-agent.ts';
import { identity, ManagedNode } from './managed-node.ts';
import { timeoutMs } from './site.ts';

const extended = { tags: 'extended', timeout: 400_000 };

async function confirmedNode(): Promise<ManagedNode> {
  const node = await ManagedNode.create();
  await node.edit({});
  node.start();
  await node.site.confirmed();
  return node;
}

/** Updates the node with a release and a changed file, and expects a failure that changes neither. */
async function expectFailure(node: ManagedNode, release: object, message: string): Promise<void> {
  const { version, files } = node.status();
  await node.edit({ agent_release: release, files: [{ path: 'role', content: 'changed' }] });
  expect(await node.update()).toMatchObject({ code: 1, text: expect.stringContaining(message) });
  expect(node.status()).toMatchObject({ version, mode: 'configured', running: true });
  expect(
    readFileSync(
      files.find((path: string) => path.endsWith('/role')),
      'utf8',
    ),
  ).toBe('web');
}

test('a rollout upgrades the agent, a bad release changes nothing, and a newer package takes over', {
  timeout: 400_000,
}, async () => {
  const node = await confirmedNode();
  const good = await node.release('1.1.0');
  const archive = { ...good.amd64, sha256: '0'.repeat(64) };
  await expectFailure(
    node,
    { ...good, amd64: archive, arm64: archive },
    `has the SHA-256 ${good.amd64.sha256}`,
  );
  const migration = `(await import('node:fs')).writeFileSync(process.env.SLIPWAY_STATE_DIR + '/node-key.json', '{"format":2}');`;
  await expectFailure(
    node,
    await node.release('1.0.5', `${migration} throw new Error('bad build');`),
    'exited with code 1',
  );
  expect(node.status().activationFailure.message).toContain('bad build');
  expect(readdirSync(join(node.prefix, 'lib/slipway-agent/versions'))).toEqual([]);

  expect(await node.edit({ agent_release: good })).toMatchObject({ added: ['(agent release 1.1.0)'] });
  expect(await node.update()).toMatchObject({ code: 0 });
  expect(node.status()).toMatchObject({ version: '1.1.0', mode: 'configured', enrolled: true });
  expect((await node.site.operator('fleet', '--json')).stdout).toMatch(/"version": ?"1\.1\.0"/);

  await node.stop();
  node.unpack(node.prefix, '1.2.0');
  node.start();
  await expect.poll(() => node.status()).toMatchObject({ version: '1.2.0', running: true });
  await expect
    .poll(() => node.plan(), { timeout: timeoutMs })
    .toMatchObject({ result: 'PLAN_RESULT_UNCHANGED', modifiedPaths: [] });
});

test('a new node is upgraded when it is provisioned, and later goes up and down', extended, async () => {
  const node = await ManagedNode.create();
  await node.edit({ agent_release: await node.release('1.1.0') });
  node.start();
  await node.site.confirmed();
  expect(node.status().version).toBe('1.1.0');
  for (const version of ['1.10.0', '1.2.0', '1.0.0']) {
    await node.edit({ agent_release: await node.release(version) });
    expect(await node.update()).toMatchObject({ code: 0 });
    expect(node.status().version).toBe(version);
  }
  const kept = readdirSync(join(node.prefix, 'lib/slipway-agent/versions')).filter((name) =>
    /^\d/.test(name),
  );
  expect(kept.length).toBeLessThanOrEqual(2);
});

test(
  'an agent that crashes, cannot reach the site or has another version does not replace the running one',
  extended,
  async () => {
    const node = await confirmedNode();
    await expectFailure(
      node,
      await node.release('1.2.0', 'setTimeout(() => process.exit(1), 4000);'),
      'exited with code 1',
    );
    await expectFailure(
      node,
      await node.release('1.4.0', `process.env.SLIPWAY_DISCOVERY = '127.0.0.1:1';`),
      'did not start and reach the site',
    );
    await expectFailure(node, { ...(await node.release('1.5.0')), version: '1.6.0' }, 'contains agent 1.5.0');
  },
);

test(
  'an agent that passes its trial and then keeps crashing after its first report is replaced, and stops the rollout',
  extended,
  async () => {
    const node = await confirmedNode();
    const crash = afterTrial('setTimeout(() => process.exit(1), 5_000);');
    await node.edit({ agent_release: await node.release('1.1.0', crash) });
    expect(await node.update()).toMatchObject({
      code: 1,
      text: expect.stringContaining('failed 5 starts in a row'),
    });
    expect(node.status()).toMatchObject({ version: '1.0.0', mode: 'configured', running: true });
    await expect
      .poll(() => node.plan())
      .toMatchObject({ changed: ['(agent release 1.1.0)'], modifiedPaths: [], repeatsFailure: true });
    expect((await node.site.operator('why', identity)).stdout).toMatch(/but\s+has\s+the\s+new\s+files/);
    expect(node.site.provisioner.output).not.toContain('update_confirmed');
    await node.edit({ agent_release: await node.release('1.1.1') });
    expect(await node.update()).toMatchObject({ code: 0 });
    expect(node.status().version).toBe('1.1.1');
  },
);

test.for([
  ['rejects its settings', `process.env.SLIPWAY_LOGLEVEL = 'unknown';`],
  [
    'cannot boot',
    `const fs = (await import('node:fs')).default, { rmSync } = fs;
    fs.rmSync = (path, options) => { if (path.endsWith('activation.progress')) throw new Error('bug'); rmSync(path, options); };
    (await import('node:module')).syncBuiltinESMExports();`,
  ],
])('an agent that %s only after its trial is replaced', extended, async ([, fault]) => {
  const node = await confirmedNode();
  const prologue = afterTrial(`${fault}`);
  await node.edit({ agent_release: await node.release('1.1.0', prologue) });
  expect(await node.update()).toMatchObject({ code: 1, text: expect.stringContaining('failed 5 starts') });
  expect(node.status()).toMatchObject({ version: '1.0.0', mode: 'configured', running: true });
});
