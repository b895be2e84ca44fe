import { expect, test } from 'vitest';
import { agentConfiguration } from '../../../test/support/agent-configurations.ts';
import { AgentHarness, reasonOf } from '../../../test/support/harnesses/agent-harness.ts';
import type { NodeFile } from '../../model/node-files.ts';

function file(path: string, content = path): NodeFile {
  return { path, content: Buffer.from(content), mode: undefined, owner: '', group: '' };
}

/** Configures and restarts the node, and returns its next boot. */
async function provision(harness: AgentHarness, files: NodeFile[], configurationJson = '{}') {
  const options = { provisioningByDefault: true };
  const agent = await harness.boot(undefined, options);
  const call = harness.callOf(harness.newRun());
  await agent.configure(call, agentConfiguration({ configurationJson, files }));
  const restart = await reasonOf(agent.restart(call, 0));
  await agent.stop();
  return { restart, next: await harness.boot(undefined, options) };
}

const installed = async (harness: AgentHarness, path: string) =>
  (await harness.files.read(`${harness.directory}/helper-files/${path}`))?.toString();

test('a configuration of files alone leaves provisioning mode, even if the token sets chpd', async () => {
  const harness = new AgentHarness();
  const { restart, next } = await provision(harness, [file('/etc/motd', 'hello')]);
  expect(restart).toBe('done');
  expect(next.identify().provisioning).toBe(false);
  expect(await installed(harness, 'etc/motd')).toBe('hello');
  expect(await harness.onDisk()).toMatchObject({ confirmed: true, problems: [] });
});

test('a configuration with files can still enable provisioning explicitly', async () => {
  const settings = '{"plugin.choria.server.provision":"true"}';
  const { restart, next } = await provision(new AgentHarness(), [file('/etc/motd')], settings);
  expect(restart).toBe('PROVISIONING_ENABLED');
  expect(next.identify().provisioning).toBe(true);
});

test('files named like credentials are installed as plain files', async () => {
  const harness = new AgentHarness();
  await provision(harness, [file('/tls/certificate.pem', 'c'), file('/tls/private.pem', 'k')]);
  expect(await installed(harness, 'tls/certificate.pem')).toBe('c');
  expect((await harness.onDisk()).problems).toEqual([]);
});

test('a later configuration can turn a file into a folder', async () => {
  const harness = new AgentHarness();
  const agent = await harness.boot();
  const enabling = '{"plugin.choria.server.provision":"true"}';
  const first = agentConfiguration({
    digest: '1'.repeat(64),
    configurationJson: enabling,
    files: [file('/a')],
  });
  await agent.configure(harness.callOf(harness.newRun()), first);
  await agent.stop();
  await provision(harness, [file('/a/b', 'nested')]);
  expect(await installed(harness, 'a/b')).toBe('nested');
});

test('declared directories are created, and kept across boots', async () => {
  const harness = new AgentHarness();
  const agent = await harness.boot();
  const directories = [{ path: '/var/empty/', mode: 0o700, owner: 'app', group: '' }];
  await agent.configure(
    harness.callOf(harness.newRun()),
    agentConfiguration({ files: [file('/a')], directories }),
  );
  await agent.stop();
  await (await harness.boot()).stop();
  await harness.boot();
  expect(await harness.files.list(`${harness.directory}/helper-files/var`)).toEqual(['empty']);
});

test('an invalid file is refused and nothing is committed', async () => {
  const harness = new AgentHarness();
  const agent = await harness.boot();
  const configuration = agentConfiguration({ files: [file('/ok'), file('/../../other-node/server.conf')] });
  expect(await reasonOf(agent.configure(harness.callOf(harness.newRun()), configuration))).toBe(
    'ARGUMENT_INVALID',
  );
  expect(await harness.onDisk()).toMatchObject({ status: 'NONE', configurations: 0 });
});
