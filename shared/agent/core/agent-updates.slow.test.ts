import { describe, expect, test } from 'vitest';
import { agentConfiguration } from '../../../test/support/agent-configurations.ts';
import { boundCall, deliver, quickCsr, withNewCredentials } from '../../../test/support/agent-updates.ts';
import { PowerLossError } from '../../../test/support/fakes/crashing-files.ts';
import { AgentHarness, reasonOf } from '../../../test/support/harnesses/agent-harness.ts';
import { NodeKey } from '../state/node-key.ts';
import type { Configuration } from './configuration.ts';
import { BootEnrolment } from './enrolment.ts';
import type { CsrWithKey, NewCsr } from './own-keys.ts';

const file = (path: string, text: string) => ({
  ...{ path, mode: undefined, owner: '', group: '' },
  content: Buffer.from(text),
});

const first = { configurationJson: '{"v":"1"}', files: [file('/a', 'old'), file('/cert.pem', 'old')] };
const changes = {
  update: { configurationJson: '{"v":"2"}', files: [file('/b', 'new'), file('/cert.pem', 'new')] },
  renewal: { files: [file('/cert.pem', 'new')] },
};

/** All nodes draw the same sequence of keys, which keeps the crash tests quick. */
const csrs: CsrWithKey[] = [];

class EnrolledNode extends AgentHarness {
  #csrCount = 0;

  readonly #newCsr: NewCsr = async (...args) => {
    const index = this.#csrCount++;
    csrs[index] ??= await quickCsr(...args);
    return csrs[index];
  };

  async start() {
    const key = await NodeKey.open(this.files, this.directory, this.identity);
    return await this.boot(undefined, {
      enrolment: new BootEnrolment(key, '', undefined),
      newCsr: this.#newCsr,
    });
  }

  call(update?: 'update' | 'renewal') {
    return boundCall(this.callOf(this.newRun()), update);
  }

  async provision() {
    await deliver(await this.start(), this.call(), first);
    return await this.start();
  }

  /** Returns the setting, the helper's three files, and the token. */
  async contents() {
    const paths = ['server.conf', 'helper-files/a', 'helper-files/b', 'helper-files/cert.pem', 'server.jwt'];
    return await Promise.all(
      paths.map(async (path) => (await this.files.read(`${this.directory}/${path}`))?.toString()),
    );
  }
}

const expected = {
  update: ['v = 2\n', undefined, 'new', 'new'],
  renewal: ['v = 1\n', 'old', undefined, 'new'],
};

describe.each(['update', 'renewal'] as const)('an accepted %s', (kind) => {
  test('is installed by the next boot, which keeps the provisioning run', async () => {
    const node = new EnrolledNode();
    const agent = await node.provision();
    const [{ runId, digest }, before] = [await node.onDisk(), await node.contents()];
    const call = node.call(kind);
    const { serverJwt } = await deliver(agent, call, changes[kind]);
    expect([await node.contents(), (await node.onDisk()).problems]).toEqual([before, []]);

    const next = await node.start();
    expect(next.identify()).toMatchObject({ provisioning: false, updateRunId: call.caller.run });
    expect(await next.getRunStatus(node.call(kind), call.caller.run)).toMatchObject({ stage: 'CONFIRMED' });
    expect(await node.onDisk()).toMatchObject({ runId, digest, confirmed: true, problems: [] });
    expect(await node.contents()).toEqual([...expected[kind], serverJwt]);
    expect(await node.files.list(`${node.directory}/state`)).toEqual(['manifest.json']);

    await next.reprovision(node.call());
    expect((await node.provision()).identify().updateRunId).toBeUndefined();
  });

  test('leaves all old or all new files after a crash at each operation', { timeout: 120_000 }, async () => {
    const outcomes = new Set<boolean>();
    for (let operation = 1, crashed = true; crashed; operation++) {
      const node = new EnrolledNode();
      const agent = await node.provision();
      const before = await node.contents();
      const call = node.call(kind);
      const configuration = await withNewCredentials(agent, call, changes[kind]);
      let isAccepted = false;
      node.files.crashAt(operation);
      try {
        await agent.configure(call, configuration);
        await agent.restart(call, 0);
        isAccepted = true;
        await node.start();
        crashed = false;
      } catch (error) {
        if (!(error instanceof PowerLossError)) throw error;
      }
      node.files.reboot((unsynced) => [0, unsynced, unsynced >> 1][operation % 3] ?? 0);
      const { provisioning, updateRunId } = (await node.start()).identify();
      const isNew = isAccepted || updateRunId !== undefined;
      expect(await node.contents()).toEqual(isNew ? [...expected[kind], configuration.serverJwt] : before);
      expect([provisioning, (await node.onDisk()).problems]).toEqual([false, []]);
      outcomes.add(isNew);
    }
    expect(outcomes.size).toBe(2);
  });
});

test('an update is served only to the site that has bound a configured node', async () => {
  const node = new EnrolledNode();
  const blank = await node.start();
  expect(await reasonOf(blank.getInventory(node.call('update')))).toBe('PROVISIONING');
  const agent = await node.provision();
  expect(await reasonOf(agent.getInventory(node.call()))).toBe('NOT_PROVISIONING');
  expect(await reasonOf(agent.getInventory(node.call('update')))).toBe('done');
  const release = { repository: 'https://example.net', version: '2.0' };
  expect(await reasonOf(agent.updateRelease(node.call('update'), release))).toBe('NOT_PROVISIONING');
  await agent.getJwt(node.callOf(node.newRun(), { enrolment: 'pending' }));
  expect(await reasonOf(agent.getInventory(node.call('update')))).toBe('NOT_PROVISIONING');
});

test('an update writes nothing before Configure, and its keys serve no other run', async () => {
  const node = new EnrolledNode();
  const agent = await node.provision();
  const { operations } = node.files;
  const configuration = await withNewCredentials(agent, node.call('update'), changes.update);
  expect(node.files.operations).toBe(operations);
  expect(await reasonOf(agent.configure(node.call('update'), configuration))).toBe('KEY_CHANGED');
});

test.each(['restart', 'reprovision', 'no call'] as const)(
  'an update is dropped after %s from another run',
  async (stop) => {
    const node = new EnrolledNode();
    const agent = await node.provision();
    const before = await node.contents();
    const call = node.call('update');
    await agent.configure(call, await withNewCredentials(agent, call, changes.update));
    if (stop !== 'no call') await agent[stop](node.call(), 0);
    const next = await node.start();
    expect(await next.getRunStatus(node.call(), call.caller.run)).toMatchObject({ stage: 'FAILED' });
    expect(await node.contents()).toEqual(stop === 'reprovision' ? before.map(() => undefined) : before);
    expect(await node.files.list(`${node.directory}/state`)).toEqual(['manifest.json']);
  },
);

test('a repeated Configure commits once, and a newer one replaces it', async () => {
  const node = new EnrolledNode();
  const agent = await node.provision();
  const call = node.call('update');
  const configuration = await withNewCredentials(agent, call, changes.update);
  await agent.configure(call, configuration);
  await agent.configure(call, configuration);
  expect(node.commits).toBe(2);
  const { serverJwt } = await deliver(agent, node.call('renewal'), changes.renewal);
  expect(await node.files.list(`${node.directory}/state`)).toHaveLength(2);
  await node.start();
  expect(await node.contents()).toEqual([...expected.renewal, serverJwt]);
});

test('a renewal keeps a key whose credential it does not replace', async () => {
  const node = new EnrolledNode();
  await deliver(await node.provision(), node.call('renewal'), { serverJwt: '' });
  await deliver(await node.start(), node.call('renewal'), { certificatePem: '' });
  await node.start();
  expect(await node.onDisk()).toMatchObject({ configurations: 3, problems: [] });
});

test.each([
  { ou: 'other' },
  { collectives: ['a'] },
  { pub_subjects: ['>'] },
  { permissions: { streams: true } },
])('only an update may add the claim %j', async (claims) => {
  const node = new EnrolledNode();
  const agent = await node.provision();
  expect(await reasonOf(deliver(agent, node.call('renewal'), {}, claims))).toBe('ARGUMENT_INVALID');
  await deliver(agent, node.call('update'), changes.update, claims);
  expect(await reasonOf(deliver(await node.start(), node.call('renewal'), {}, claims))).toBe('done');
});

test.each<['update' | 'renewal', string, Partial<Configuration>]>([
  ['update', 'PROVISIONING_ENABLED', { configurationJson: '{"plugin.choria.server.provision":"true"}' }],
  ['renewal', 'ARGUMENT_INVALID', { files: [file('/unknown.pem', 'new')] }],
  ['renewal', 'ARGUMENT_INVALID', { ...changes.renewal, configurationJson: '{"v":"2"}' }],
  ['renewal', 'ARGUMENT_INVALID', {}],
])('refuses an invalid %s with %s (%#)', async (kind, reason, content) => {
  const node = new EnrolledNode();
  const agent = await node.provision();
  const configuration = agentConfiguration({ configurationJson: '{}', ...content });
  expect(await reasonOf(agent.configure(node.call(kind), configuration))).toBe(reason);
});
