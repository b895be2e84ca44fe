import { execFileSync } from 'node:child_process';
import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { digestOfFacts } from '../../../shared/agent/core/inventory.ts';
import { inferCredentialFiles } from '../../../shared/agent/state/credential-files.ts';
import { boundCall, deliver } from '../../../test/support/agent-updates.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { FactsWatch } from './facts-watch.ts';

async function enrolled() {
  const node = new LinuxAgentHarness();
  node.hasNodeKey = true;
  await node.boot();
  await deliver(node.agent, boundCall(node.newCall()), {
    files: [node.file('app.conf', 'old', { mode: 0o640 })],
  });
  await node.boot();
  const checkIn = async () => {
    expect(await node.boot()).toBe(false);
    return node.registry.reports.at(-1)?.checkIn;
  };
  return { node, checkIn };
}

const damages = {
  deleted: (path: string) => rmSync(path),
  emptied: (path: string) => writeFileSync(path, ''),
  overwritten: (path: string) => writeFileSync(path, 'ab'.repeat(32)),
  extended: (path: string) => appendFileSync(path, '\r\n'),
  'a pipe': (path: string) => [rmSync(path), execFileSync('mkfifo', [path])],
};

test.each([
  ['server.jwt', 'deleted', ['MISSING', 'INTACT'], true],
  ['server.seed', 'overwritten', ['KEY_MISMATCH', 'INTACT'], true],
  ['ssl/certificate.pem', 'overwritten', ['INTACT', 'MISSING'], true],
  ['ssl/certificate.pem', 'extended', ['INTACT', 'EDITED'], false],
  ['ssl/private.pem', 'emptied', ['INTACT', 'MISSING'], true],
  ['ssl/private.pem', 'a pipe', ['INTACT', 'MISSING'], true],
] as const)(
  'if %s is %s, an enrolled node stays configured and reports %j',
  async (name, damage, states, renewalDue) => {
    const { node, checkIn } = await enrolled();
    const path = join(node.configDir, name);
    damages[damage](path);
    const credentials = states.map((state) => ({ state }));
    expect(await checkIn()).toMatchObject({
      renewalDue,
      installation: { credentials, modifiedPaths: [path] },
    });
  },
);

test("a renewal keeps the configuration's ID and the files' modes, and an update changes the ID", async () => {
  const { node, checkIn } = await enrolled();
  const first = (await checkIn())?.installation?.configurationId;
  await deliver(node.agent, boundCall(node.newCall(), 'renewal'), {
    files: [node.file('app.conf', 'new', { mode: 0o600 })],
  });
  expect((await checkIn())?.installation).toMatchObject({ configurationId: first, modifiedCount: 0 });
  expect(statSync(join(node.allowed, 'app.conf')).mode & 0o777).toBe(0o640);
  const call = boundCall(node.newCall(), 'update');
  await deliver(node.agent, call, { files: [node.file('app.conf')] });
  expect((await checkIn())?.installation?.configurationId).toBe(call.caller.run);
});

test('refuses to keep a certificate that is no longer intact', async () => {
  const { node } = await enrolled();
  const path = join(node.configDir, 'ssl/certificate.pem');
  damages.extended(path);
  const credentials = { sent: [], keptPaths: [path], sentAt: Date.now() };
  await expect(
    deliver(node.agent, boundCall(node.newCall(), 'update'), { credentials }),
  ).rejects.toMatchObject({ refusal: { reason: 'KEY_CHANGED' } });
});

test('an inspection only reads, and does not supersede a run', async () => {
  const { node } = await enrolled();
  const [run, later] = [boundCall(node.newCall(), 'update'), boundCall(node.newCall())];
  const inspection = { ...later, caller: { ...later.caller, update: 'inspection' as const } };
  expect((await node.agent.getInventory(inspection)).installation?.credentials).toHaveLength(2);
  await expect(node.agent.restart(inspection, 0)).rejects.toMatchObject({
    refusal: { reason: 'NOT_PROVISIONING' },
  });
  await expect(node.agent.restart(run, 0)).resolves.toBe(0);
});

test.each([
  [
    'server.jwt motd t/cert.pem t/ca.pem s/ssh_host_rsa_key-cert.pub t/key.pem',
    'server.jwt t/cert.pem s/ssh_host_rsa_key-cert.pub',
  ],
  ['ssl/private.pem ssl/certificate.pem t/cert.pem t/key.pem', 'ssl/certificate.pem'],
])("finds the credentials in an older release's manifest with %s", (paths, expected) => {
  const found = inferCredentialFiles(paths.split(' ').map((path) => ({ path })));
  expect(found.map(({ path }) => path).join(' ')).toBe(expected);
});

test('collects the facts again when facts_dir changes, and ignores a collection that fails or times out', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'site.json');
  const collect = vi.fn(async (_settings: unknown, _warn: unknown, _onFailed?: (message: string) => void) =>
    readFileSync(path, 'utf8'),
  );
  const watch = new FactsWatch({ labels: {}, facts_dir: directory }, new FakeClock(), collect);
  writeFileSync(path, '{"rack": 1}');
  await watch.read(() => {});
  collect.mockRejectedValueOnce(new Error('spawn ENOMEM'));
  collect.mockImplementationOnce(async (_settings, _warn, onFailed) => {
    onFailed?.('timed out');
    return '{}';
  });
  writeFileSync(path, '{"rack": 22}');
  const first = watch.digest();
  await vi.waitUntil(() => watch.digest() !== first, { timeout: 30_000 });
  expect(watch.digest()).toBe(digestOfFacts('{"rack": 22}'));
});
