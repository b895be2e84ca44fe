import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';
import { Site, slipway, timeoutMs } from './agent/site.ts';

const lacksPython = spawnSync('python3', ['--version']).status !== 0;

// test/integration/helper-languages.test.ts runs this helper in the other languages.
test.skipIf(lacksPython)('an unmodified Choria helper configures nodes', async () => {
  const nodes = 5;
  const stack = await prepareKeylessStack({ nodes, helper: testHelper('site.py') });
  await stack.startAll();
  await untilConfirmed(stack, nodes, 60_000);
  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  for (const [identity, { settings }] of states) {
    expect(settings.get('identity')).toBe(identity);
    expect(settings.get('written_by')).toBe('python');
    expect(settings.get('collectives')).toMatch(/^mcollective,[a-z]+$/);
  }
});

// Follows "Migrate from Choria" in docs/guides/write-a-helper.md.
test.skipIf(lacksPython).for([true, false])(
  'a migrated Choria site configures a real agent, also after reinstallations (features.jwt: %s)',
  { timeout: 400_000 },
  async (hadTokens) => {
    const site = await Site.start({}, {}, ['--production', '--no-context']);
    const path = (name: string) => join(site.directory, name);
    const ok = async (...args: string[]) => {
      const { code, stdout, stderr } = await site.operator(...args);
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    };
    const merge = (file: string, settings: object) =>
      writeFileSync(path(file), stringify({ ...parse(readFileSync(path(file), 'utf8')), ...settings }));

    merge('provisioner.yaml', { workers: 0, choria_insecure: true, helper: testHelper('site.py') });
    const newToken = ['token', 'provisioning', path('node.jwt'), '--signing-key'];
    if (hadTokens) {
      await ok('keys', 'new', path('choria.seed'), '--public', path('choria.public'));
      await ok(...newToken, path('choria.seed'));
      const token = readFileSync(path('node.jwt.secret'), 'utf8').trim();
      const key = { jwt_verify_cert: 'choria.public' };
      merge('provisioner.yaml', { ...key, token, token_file: undefined, features: { jwt: true } });
      merge('discovery.yaml', key);
    } else {
      await ok(...newToken, path('site.seed'), '--secret-file', path('provisioning.secret'), '--uses', '5');
    }
    site.discovery = await site.discovery.restart();
    site.provisioner = await site.provisioner.restart();
    await ok('identity', 'open', '--wait', '--yes');
    await ok('apply', path('profiles.yaml'), '--yes');

    const name = 'n1.example.net';
    const facts = site.newDirectory('facts');
    writeFileSync(join(facts, 'os.yaml'), 'os: { family: Debian }');
    const disk = (number: number) => ({
      SLIPWAY_IDENTITY: name,
      SLIPWAY_FACTS_DIR: facts,
      SLIPWAY_CA: path('certs/ca.pem'),
      SLIPWAY_STATE_DIR: site.newDirectory(`disk${number}/state`),
      SLIPWAY_CONFIG_DIR: site.newDirectory(`disk${number}/config`),
    });
    const expectConfigured = async (number: number) => {
      await site.confirmed(number);
      expect(readFileSync(join(disk(number).SLIPWAY_CONFIG_DIR, 'server.conf'), 'utf8')).toContain(name);
    };
    const first = site.agent(disk(1));
    await expectConfigured(1);
    await first.stop();

    const second = site.agent(disk(2));
    await expect.poll(() => ok('identity', 'pending'), { timeout: timeoutMs }).toContain('KEY_MISMATCH');
    const { stdout } = await slipway(['agent', 'status', '--config', path('agent.yaml')], disk(2));
    await ok('identity', 'approve', name, /SHA256:\S+/.exec(stdout)?.[0] ?? '', '--yes');
    await expectConfigured(2);

    await ok('identity', 'allow-rebind', name);
    await second.stop();
    site.agent(disk(3));
    await expectConfigured(3);
  },
);
