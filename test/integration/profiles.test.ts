// Tests a provisioner with profiles, with fake discovery and nodes.

import { expect, it } from 'vitest';
import { Outcome } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { eventMessage, synced, wireNode } from '../support/fakes/fake-discovery.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { operator, Site, startDiscovery, startNodes } from './provisioner-support.ts';

const profiles = `
profiles:
  - name: web
    match: { identity: "web-*" }
    configuration: { plugin.choria.server.provision: false, zone: "{{ labels.zone }}" }
`;

/** Starts a site whose nodes are sighted with these labels. */
async function start(labelsByNode: Record<string, Record<string, string>>, settings: object = {}) {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const fleet = Object.keys(labelsByNode).map((identity) => nodes.add(identity));
  discovery.greet = () => [
    ...fleet.map((node) => {
      const { identity, bootId } = node;
      const labels = labelsByNode[identity] ?? {};
      return eventMessage({ node: wireNode({ identity, bootId, address: nodes.addressOf(node), labels }) });
    }),
    synced(),
  ];
  site.write('profiles.yaml', profiles);
  const app = await site.start([discovery.address], { profiles: 'profiles.yaml', ...settings });
  const run = async (...args: string[]) =>
    (await slipway([...args, '--insecure', '--provisioner', app.addresses.api ?? ''])).out;
  const finished = (name: string) =>
    site.line(({ event, identity }) => event === 'run_finished' && identity === name);
  return { site, app, fleet, run, finished };
}

it('configures a node from its profile, and calls the helper for the others', async () => {
  const { app, fleet, finished } = await start({ 'web-1': { zone: 'eu' }, other: {} });
  await Promise.all([finished('web-1'), finished('other')]);
  expect(fleet.map((node) => JSON.parse(node.configurationJson).zone)).toEqual(['eu', undefined]);
  const client = operator(app);
  const dryRun = (value: string) =>
    callUnary(client.testHelper.bind(client), { input: { $case: 'identity', value } }, { timeoutMs: 30_000 });
  expect(await dryRun('web-1')).toMatchObject({
    outcome: Outcome.PROVISIONED,
    reply: { configuration: { zone: 'eu' } },
  });
  expect(await dryRun('other')).toMatchObject({ outcome: Outcome.PROVISIONED, exitCode: 0 });
});

it('defers an unmatched node without a helper, and shows a broken edit in the status', async () => {
  const { site, run, finished } = await start({ other: {} }, { helper: undefined });
  expect(await finished('other')).toMatchObject({ outcome: 'DEFERRED' });
  expect(await run('helper', 'test', 'other')).toContain(
    'no profile matches this node, and no helper is set',
  );
  site.write('profiles.yaml', `${profiles}    fils: []\n`);
  await site.line(({ event }) => event === 'profiles_invalid');
  expect(await run('status')).toMatch(/^The profiles are invalid.\n +the changed files are invalid.*line 6/m);
  expect(await run('status', '--verbose')).toMatch(/^helper +none$/m);
  site.write('profiles.yaml', `${profiles}  - { name: rest, match: { identity: "*" }, defer: not yet }\n`);
  await site.line(({ event }) => event === 'profiles_reloaded');
  expect(await run('helper', 'test', 'other')).toContain('not yet');
});

it('asks again for a refused node as soon as the profiles change', async () => {
  const { site, run, finished } = await start({ other: { zone: 'eu' } }, { helper: undefined });
  await finished('other');
  site.write(
    'profiles.yaml',
    'profiles: [{ name: all, match: { identity: "*" }, refuse: never, retry_after: 20m }]',
  );
  await site.line(({ event }) => event === 'profiles_reloaded');
  await run('provision', 'other');
  await site.line(({ outcome }) => outcome === 'REFUSED');
  site.write('profiles.yaml', profiles.replace('web-*', '*'));
  await site.line(({ outcome }) => outcome === 'PROVISIONED');
});

it('fails only the node whose template fails, without opening the breaker', async () => {
  const { run, finished } = await start(
    { 'web-1': {}, 'web-2': { zone: 'eu' } },
    { helper_breaker: 1, workers: 1 },
  );
  expect(await finished('web-1')).toMatchObject({ outcome: 'FAILED', reason: 'PROFILE_FAILED' });
  expect(await finished('web-2')).toMatchObject({ outcome: 'PROVISIONED' });
  expect(await run('status', '--verbose')).toMatch(/^helper +ok$/m);
  expect(await run('helper', 'test', 'web-1')).toMatch(
    /PROFILE_FAILED.*\ncause +profiles.yaml, line 5: undefined/,
  );
  expect(await run('helper', 'test', 'web-2')).toMatch(/^profile +web, took/m);
});

it('does not let a failing helper hold up the nodes that have a profile', async () => {
  const { run, finished } = await start(
    { other: {}, 'web-1': { zone: 'eu' } },
    { helper: 'false', helper_breaker: 1, workers: 1 },
  );
  expect(await finished('web-1')).toMatchObject({ outcome: 'PROVISIONED' });
  expect(await run('events', '--earliest', '--type', 'breaker-closed', '--json')).toContain('breakerClosed');
});

it('does not start with invalid profiles', async () => {
  const site = new Site();
  site.write('profiles.yaml', 'profile: []');
  await expect(site.start(['127.0.0.1:1'], { profiles: 'profiles.yaml' })).rejects.toThrow(
    'did you mean profiles?',
  );
});
