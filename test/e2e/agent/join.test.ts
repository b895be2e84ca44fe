// Tests a join rule with real agents: the machines that it refuses, outages of its issuer, and a restore.

import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bootWithJwt, joinToken, secretOf, whyShows, writeSecretProfiles } from '../../support/e2e/join.ts';
import { type Machine, routes } from '../../support/e2e/node-keys/machine.ts';
import { eventually } from '../../support/e2e/node-keys/program.ts';
import { KeySite, type Settings } from '../../support/e2e/node-keys/site.ts';
import { type Mint, outage } from '../../support/issuers/jwt-endpoint.ts';
import { LocalIssuer } from '../../support/issuers/local.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const issuer = new LocalIssuer();
const otherHash = '0'.repeat(64);
let site: KeySite;
let token: string;

const valid =
  (name: string, claims = {}): Mint =>
  (audience) =>
    issuer.mint(name, audience, claims);
const withAudience =
  (name: string, part: RegExp): Mint =>
  (audience) =>
    issuer.mint(name, audience.replace(part, otherHash));
const boot = (name: string, mint: Mint, settings: Settings = {}) =>
  bootWithJwt(site, name, mint, { jwt_file: token, ...settings });

/** A deleted certificate is renewed at once. */
async function renew(machine: Machine): Promise<void> {
  const certificate = machine.path('node/tls/cert.pem');
  await machine.stop();
  rmSync(certificate);
  await machine.start();
  await eventually(`a renewal of ${machine.identity}`, () => existsSync(certificate));
}

describe('a site with a join rule', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    site = await KeySite.prepare({});
    writeSecretProfiles(site, [
      [{ join: 'cloud' }, '{{ claims.sub }}'],
      [{ identity: '*' }, 'by name'],
    ]);
    await site.startDiscovery();
    await site.startProvisioner({ join: [issuer.rule(site.path('keys.json'))] });
    token = await joinToken(site, 'cloud');
  }, 120_000);

  // biome-ignore lint/correctness/noEmptyPattern: vitest requires the first argument to be destructured.
  afterAll(({}, suite) => site?.close(suite.tasks.some(({ result }) => result?.state === 'fail')));

  const noCommand = { join_command: undefined };
  test.concurrent.for<[string, string, Mint, Settings, string]>([
    ['user data outside its cloud', 'i-0', outage, {}, 'join_command exited with 22'],
    ['the token alone', 'i-1', outage, noCommand, 'the agent has no join_command'],
    [
      'the token of init',
      'i-2',
      outage,
      { ...noCommand, jwt_file: 'provisioning.jwt' },
      'the name needs a JWT',
    ],
    ['a JWT for another key', 'i-3', withAudience('i-3', /\w{64}$/), {}, 'is for another node key or site'],
    ['a JWT for another site', 'i-4', withAudience('i-4', /\w{64}/), {}, 'is for another node key or site'],
    [
      'a wrong claim',
      'i-5',
      valid('i-5', { account: 'theirs' }),
      {},
      'is "theirs", but the rule cloud requires "ours"',
    ],
    ['an expired JWT', 'i-6', valid('i-6', { exp: 1_700_000_000 }), {}, 'JWT expired at 2023-11-14'],
    ['a JWT without exp', 'i-7', valid('i-7', { exp: undefined }), {}, 'lacks the claim exp'],
    ["another machine's name", 'i-8', valid('i-9'), {}, 'derives the name "i-9"'],
    ['a name outside the rule', 'db1', valid('db1'), {}, 'IDENTITY_NOT_ALLOWED'],
  ])('gives no name and no secret for %s', async ([, name, mint, settings, cause]) => {
    const machine = await boot(name, mint, settings);
    await whyShows(site, name, cause);
    expect(await site.binding(name)).toBeUndefined();
    expect(secretOf(machine)).toBeUndefined();
    await machine.stop();
  });

  test.concurrent('gives a name to its machine, although an approved one without a JWT came first', async () => {
    const impostor = await boot('i-contested', outage, noCommand);
    await site.run('identity', 'approve', impostor.identity, impostor.key);
    await eventually('the undone approval', async () =>
      (await site.changes(impostor.identity)).includes('WITHDRAWN'),
    );
    const machine = await boot('i-contested', valid('i-contested'));
    await site.confirmed(machine.identity);
    expect([secretOf(impostor), secretOf(machine)]).toEqual([undefined, 'hunter2 i-contested']);
    await Promise.all([impostor.stop(), machine.stop()]);
  });

  test('plans, renews and reprovisions a node during an outage, and has its JWT in no file', async () => {
    const machine = await boot('i-lasting', valid('i-lasting'), routes.dialled);
    await site.confirmed(machine.identity);
    machine.endpoint.mint = outage;
    await eventually(
      'a current node',
      async () => (await site.record(machine.identity))?.installation?.condition === 'CURRENT',
    );
    await renew(machine);
    await machine.local('reset');
    await site.confirmed(machine.identity, 2);
    await machine.stop();
    expect(secretOf(machine)).toBe('hunter2 i-lasting');
    expect(machine.endpoint.requests).toBe(1);

    const signature = String(machine.endpoint.issued[0]?.split('.')[2]);
    const paths = readdirSync(site.directory, { recursive: true, encoding: 'utf8' }).map((each) =>
      site.path(each),
    );
    const files = paths.filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
    expect(files).toContain(site.path('provisioner.log'));
    expect(files.filter((path) => readFileSync(path).includes(signature))).toEqual([]);
  });

  test('keeps a forgotten ephemeral machine configured until it has presented one valid JWT', async () => {
    const name = 'i-returning';
    const machine = await boot(name, valid(name), {
      jwt_file: await joinToken(site, 'cloud', '--ephemeral', '1h'),
    });
    await site.confirmed(name);
    await machine.stop();
    await site.run('identity', 'forget', name);
    machine.endpoint.mint = valid(name, { account: 'theirs' });
    await machine.start();
    await whyShows(site, name, 'JOIN_CLAIM_MISMATCH');
    machine.endpoint.mint = outage;
    await whyShows(site, name, 'ISSUER_UNAVAILABLE');
    expect(await site.binding(name)).toBeUndefined();
    expect(machine.agent.output).not.toContain('awaiting_provisioning');

    machine.endpoint.mint = (audience) => {
      machine.endpoint.mint = outage;
      return issuer.mint(name, audience);
    };
    await site.confirmed(name, 2);
    expect(machine.agent.output).toContain('awaiting_provisioning');
    expect(await site.binding(name)).toMatchObject({ nodeKey: machine.key, joinRule: 'cloud' });
    await machine.stop();
  });

  test('keeps the claims in a backup, and approves a later node only with its JWT', {
    tags: 'extended',
  }, async () => {
    const early = await boot('i-early', valid('i-early'));
    await site.confirmed(early.identity);
    await early.stop();
    const archive = join(temporaryDirectory(), 'site.tar.gz');
    await site.run('backup', archive, '--site', site.directory);
    const late = await boot('i-late', valid('i-late'), routes.dialled);
    await site.confirmed(late.identity);
    await late.stop();
    early.endpoint.mint = outage;
    late.endpoint.mint = outage;
    await site.restore(archive, [early, late]);
    await site.run('identity', 'open', '--yes');

    await renew(await early.start());
    await site.run('update', early.identity, '--force');
    expect(secretOf(early)).toBe('hunter2 i-early');

    await late.start();
    await site.run('identity', 'approve', late.identity, late.key);
    await whyShows(site, late.identity, 'ISSUER_UNAVAILABLE');
    expect(await site.run('identity', 'list')).toMatch(/i-late .*still needs a JWT/);
    const reprovision = await site.cli('reprovision', late.identity, '--address', late.address);
    expect(reprovision.out + reprovision.err).toContain('has not presented a valid JWT');
    expect(await late.status()).toMatchObject({ mode: 'configured', enrolled: true });
    late.endpoint.mint = valid(late.identity);
    await eventually('the adoption', async () => (await site.binding(late.identity))?.joinRule);
    await renew(late);
  });
});
