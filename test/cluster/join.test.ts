// Tests a join rule in a cluster whose second member lacks it at first.

import { expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { bootWithJwt, joinToken, secretOf, userDataFor } from '../support/e2e/join.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { KeySite, type Settings } from '../support/e2e/node-keys/site.ts';
import { Admin } from '../support/e2e/publishing.ts';
import { outage } from '../support/issuers/jwt-endpoint.ts';
import { LocalIssuer } from '../support/issuers/local.ts';
import { identity } from '../support/node-events.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();

test('refuses apply and user-data while a member lacks the rule, and shares the claims afterwards', {
  timeout: 300_000,
}, async () => {
  const { url } = await postgres().createDatabase();
  const issuer = new LocalIssuer();
  const site = await KeySite.prepare({ empty_store: 'open', cluster: { name: 'a', url, lease: '5s' } }, [
    '--publish',
  ]);
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  site.configure('provisioner', { join: [issuer.rule(site.path('keys.json'))] });
  const ports = await freePorts(['b']);
  const admin = await Admin.add(site, 'eve', [site.ports.api]);
  const startB = async (settings: Settings) => {
    const own = {
      listen: `127.0.0.1:${ports.b}`,
      monitor_port: 0,
      data_dir: 'b',
      cluster: { name: 'b', url, lease: '5s' },
    };
    site.configure('provisioner', { ...own, ...settings }, 'b');
    const program = site.service('provisioner', 'b');
    await program.logged(/watching a discovery service/);
    return program;
  };
  const problems = async () =>
    (await site.client.status()).siteProblems?.problems.map(({ kind, subject }) => `${kind} ${subject}`);
  const apply = ['apply', admin.checkout, '--yes'];
  const userData = userDataFor(site, 'cloud');
  const signLocally = () => site.cli(...userData, '--site', site.directory);
  const writeProfile = (content: string) =>
    admin.write({
      'profiles.yaml': stringify({
        profiles: [{ name: 'web', match: { join: 'cloud' }, files: [{ path: 'secret.txt', content }] }],
      }),
    });
  writeProfile('{{ claims.sub }}');

  expect(await signLocally()).toMatchObject({
    out: '',
    err: expect.stringContaining('cannot check that every member'),
  });
  await site.startDiscovery();
  await site.startProvisioner();
  const lacking = await startB({ join: [] });
  await expect.poll(problems, { timeout: 60_000 }).toContain('JOIN_RULES_DIFFER cluster');
  const refusal = { code: 1, err: expect.stringContaining('differ in join.cloud') };
  expect(await admin.cli(apply)).toMatchObject(refusal);
  expect(await signLocally()).toMatchObject(refusal);
  expect(await admin.cli(userData)).toMatchObject(refusal);
  expect(await admin.cli([...userData, '--provisioner', `127.0.0.1:${ports.b}`])).toMatchObject(refusal);

  await lacking.end('SIGTERM');
  const b = await startB({});
  await eventually('a publication', () => admin.run(...apply));
  await expect.poll(problems, { timeout: 60_000 }).toEqual([]);
  await admin.run(...userData);
  expect(await admin.run('token', 'list')).toMatch(/valid .* never .*join rule cloud/);

  const names = Array.from({ length: 20 }, (_, index) => identity(`i-${index}`));
  const name = String(names.find((each) => shareOf('b', ['a', 'b']).has(partitionOf(each))));
  const token = { jwt_file: await joinToken(site, 'cloud') };
  const machine = await bootWithJwt(site, name, (audience) => issuer.mint(name, audience), token);
  await site.confirmed(name);
  expect(secretOf(machine)).toBe(name);

  machine.endpoint.mint = outage;
  await b.end('SIGTERM');
  writeProfile('{{ claims.account }}');
  await eventually('an update by the other member', async () => {
    await admin.run(...apply);
    return secretOf(machine) === 'ours';
  });
});
