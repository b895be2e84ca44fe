// Runs the same scenarios with the real agent and with a managed mock node, and expects the same results.

import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { Site, timeoutMs } from '../agent/site.ts';
import { mockAgent, realAgent } from './agents.ts';
import { operatorOf } from './operator.ts';

const wait = { timeout: timeoutMs, interval: 200 };
const quickRetries = { SLIPWAY_INTERVAL: '1s' };
const operatorIsAdmin = { SLIPWAY_TLS_ROLES_ADMIN: 'URI:slipway:role:operator' };
const isCurrent = { state: 'CONFIRMED', installation: { condition: 'CURRENT' } };

describe.each([
  { name: 'the real agent', create: realAgent },
  { name: 'a mock node', create: mockAgent },
])('$name', ({ create }) => {
  async function setUp() {
    const site = await Site.start({ ...quickRetries, ...operatorIsAdmin }, quickRetries);
    const agent = await create(site);
    const at = (path: string) => join(site.root, 'web', path);
    const profile = (content: string) => ({
      files: [{ path: at('site.conf'), content }],
      certificate: { directory: at('tls') },
      services: { web: { paths: [at('.')], activate: 'exit 0' } },
      discovery: [site.nodes],
    });
    const read = (path: string) => readFileSync(agent.pathOf(at(path)), 'utf8');
    return { agent, operator: operatorOf(site, agent.identity), at, profile, read };
  }

  test('takes services and addresses, rolls back a failed update, and confirms the next', async () => {
    const { agent, operator, at, profile, read } = await setUp();
    await operator.edit(profile('one'));
    agent.start();
    await expect.poll(operator.record, wait).toMatchObject({ ...isCurrent, profile: 'web' });
    await expect.poll(operator.plan, wait).toMatchObject({ result: 'UNCHANGED' });

    const { services, ...rest } = profile('two');
    await operator.edit({ ...rest, services: { web: { ...services.web, check: 'exit 0' } } });
    await expect.poll(operator.plan, wait).toMatchObject({
      result: 'CHANGED',
      changed: ['(service web)', at('site.conf')],
      effects: { services: ['web'] },
    });
    await expect.poll(operator.record, wait).toMatchObject({ installation: { condition: 'OUTDATED' } });

    await agent.failActivations(true);
    await operator.client.update(agent.identity);
    await expect.poll(operator.record, wait).toMatchObject({
      state: 'CONFIRMED',
      update: { state: 'FAILED', reason: 'ACTIVATION_FAILED' },
      installation: { condition: 'OUTDATED', modifiedPaths: [] },
    });
    await expect.poll(operator.eventTypes, wait).toContain('UPDATE_FAILED');
    expect(read('site.conf')).toBe('one');

    await agent.failActivations(false);
    await operator.client.update(agent.identity);
    await expect.poll(operator.record, wait).toMatchObject({ ...isCurrent, update: { state: 'CONFIRMED' } });
    expect(read('site.conf')).toBe('two');
    await expect.poll(() => operator.client.hookOutput(agent.identity), wait).toEqual({ output: '' });
  });

  test('returns to provisioning mode if its first activation fails', { tags: 'extended' }, async () => {
    const { agent, operator, at, profile } = await setUp();
    await operator.edit(profile('one'));
    await agent.failActivations(true);
    agent.start();
    await expect.poll(operator.eventTypes, wait).toContain('ACTIVATION_FAILED');
    await expect.poll(() => existsSync(agent.pathOf(at('site.conf'))), wait).toBe(false);
    expect(await operator.eventTypes()).not.toContain('NODE_CONFIRMED');
    await agent.failActivations(false);
    await expect.poll(operator.record, wait).toMatchObject(isCurrent);
  });

  test('keeps its key if a renewal fails', { tags: 'extended' }, async () => {
    const { agent, operator, at, profile, read } = await setUp();
    await operator.edit(profile('one'));
    agent.start();
    await expect.poll(operator.record, wait).toMatchObject(isCurrent);
    await agent.stop();
    const key = read('tls/key.pem');
    rmSync(agent.pathOf(at('tls/cert.pem')));
    await agent.failActivations(true);
    agent.start();
    await expect.poll(operator.eventTypes, wait).toContain('UPDATE_FAILED');
    await expect
      .poll(operator.record, wait)
      .toMatchObject({ state: 'CONFIRMED', renewal: { state: 'FAILED', reason: 'ACTIVATION_FAILED' } });
    await expect.poll(() => read('tls/key.pem'), wait).toBe(key);
  });

  test('runs the release of its profile, but none below its package', { tags: 'extended' }, async () => {
    const { agent, operator, profile } = await setUp();
    await operator.edit({ ...profile('one'), agent_release: await agent.release('1.1.0') });
    agent.start();
    await expect.poll(operator.record, wait).toMatchObject({ ...isCurrent, version: '1.1.0' });
    for (const { release, version } of [
      { release: '1.2.0', version: '1.2.0' },
      { release: '0.9.0', version: '1.0.0' },
    ]) {
      await operator.edit({ ...profile('one'), agent_release: await agent.release(release) });
      await expect.poll(operator.plan, wait).toMatchObject({ added: [`(agent release ${release})`] });
      await operator.client.update(agent.identity);
      await expect
        .poll(operator.record, wait)
        .toMatchObject({ ...isCurrent, version, update: { state: 'CONFIRMED' } });
    }
  });
});
