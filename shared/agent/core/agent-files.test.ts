import { expect, test } from 'vitest';
import { agentConfiguration } from '../../../test/support/agent-configurations.js';
import { AgentBench, reasonOf } from '../../../test/support/harnesses/agent-harness.js';
import type { NodeFile } from '../../model/node-files.js';

function file(path: string, content = path): NodeFile {
  return { path, content: Buffer.from(content), mode: undefined, owner: '', group: '' };
}

/** Configures and restarts the node, and returns its next boot. */
async function provision(bench: AgentBench, files: NodeFile[], configurationJson = '{}') {
  const options = { provisioningByDefault: true };
  const agent = await bench.boot(undefined, options);
  const call = bench.callOf(bench.newRun());
  await agent.configure(call, agentConfiguration({ configurationJson, files }));
  const restart = await reasonOf(agent.restart(call, 0));
  await agent.stop();
  return { restart, next: await bench.boot(undefined, options) };
}

const installed = async (bench: AgentBench, path: string) =>
  (await bench.files.read(`${bench.directory}/helper-files/${path}`))?.toString();

test('a configuration of files alone leaves provisioning mode, even if the token sets chpd', async () => {
  const bench = new AgentBench();
  const { restart, next } = await provision(bench, [file('/etc/motd', 'hello')]);
  expect(restart).toBe('done');
  expect(next.identify().provisioning).toBe(false);
  expect(await installed(bench, 'etc/motd')).toBe('hello');
  expect(await bench.onDisk()).toMatchObject({ confirmed: true, problems: [] });
});

test('a configuration with files can still enable provisioning explicitly', async () => {
  const settings = '{"plugin.choria.server.provision":"true"}';
  const { restart, next } = await provision(new AgentBench(), [file('/etc/motd')], settings);
  expect(restart).toBe('PROVISIONING_ENABLED');
  expect(next.identify().provisioning).toBe(true);
});

test('files named like credentials are installed as plain files', async () => {
  const bench = new AgentBench();
  await provision(bench, [file('/tls/certificate.pem', 'c'), file('/tls/private.pem', 'k')]);
  expect(await installed(bench, 'tls/certificate.pem')).toBe('c');
  expect((await bench.onDisk()).problems).toEqual([]);
});

test('a later configuration can turn a file into a folder', async () => {
  const bench = new AgentBench();
  const agent = await bench.boot();
  const enabling = '{"plugin.choria.server.provision":"true"}';
  const first = agentConfiguration({
    digest: '1'.repeat(64),
    configurationJson: enabling,
    files: [file('/a')],
  });
  await agent.configure(bench.callOf(bench.newRun()), first);
  await agent.stop();
  await provision(bench, [file('/a/b', 'nested')]);
  expect(await installed(bench, 'a/b')).toBe('nested');
});

test('an invalid file is refused and nothing is committed', async () => {
  const bench = new AgentBench();
  const agent = await bench.boot();
  const configuration = agentConfiguration({ files: [file('/ok'), file('/../../other-node/server.conf')] });
  expect(await reasonOf(agent.configure(bench.callOf(bench.newRun()), configuration))).toBe(
    'ARGUMENT_INVALID',
  );
  expect(await bench.onDisk()).toMatchObject({ status: 'NONE', configurations: 0 });
});
