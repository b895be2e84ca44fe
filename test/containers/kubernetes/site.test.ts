// Follows docs/guides/deploy-on-kubernetes.md with the real images, which Docker runs as the manifests describe.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { type ApiServer, hasKubernetes, startApiServer } from '../../support/kubernetes/api-server.ts';
import { PostgresServer } from '../../support/postgres/server.ts';
import { hasDocker } from '../compose.ts';
import { gateway } from './docker-cluster.ts';
import { docker } from './pod.ts';
import { nodes, patiently, RunningSite } from './running-site.ts';
import { guide } from './workstation.ts';

/** Only root can give the volumes their owners. */
const canRun = hasKubernetes && hasDocker && process.geteuid?.() === 0;

/** Signs in, and returns the dashboard's list of nodes. */
async function dashboardNodes({ operator, cluster }: RunningSite): Promise<string> {
  const pod = cluster.pod('slipway-dashboard-0');
  const token = readFileSync(join(operator.site, 'dashboard.token'), 'utf8').trim();
  const session = await fetch(pod.url('http', '/api/session'), {
    method: 'POST',
    headers: { origin: 'http://127.0.0.1:7450' },
    body: new URLSearchParams({ token }),
  });
  const cookie = session.headers.get('set-cookie') ?? '';
  return (await fetch(pod.url('http', '/api/nodes'), { headers: { cookie } })).text();
}

/** Takes a backup while web-2 is off, loses the directory, its context and the namespace, and unpacks the backup. */
async function loseSite(site: RunningSite): Promise<void> {
  const { operator, cluster } = site;
  await site.switchOff('web-2');
  await operator.run(guide('slipway backup'));
  rmSync(operator.site, { recursive: true });
  await site.output('context', 'remove', 'site');
  await operator.useNewNamespace();
  await cluster.sync();
  await operator.run(guide('slipway restore'), operator.home);
  expect(statSync(join(operator.site, 'pending-restore/store.jsonl')).size).toBeGreaterThan(2 ** 20);
}

/** Runs commands that would give a provisioner an empty store. */
async function expectNoStart(
  { operator, cluster }: RunningSite,
  script: string,
  message: string,
): Promise<void> {
  await operator.run(script);
  await expect(cluster.sync()).rejects.toMatchObject({ stdout: expect.stringContaining(message) });
}

async function expectRenewals(site: RunningSite): Promise<void> {
  const serials = nodes.map((name) => site.certificate(name).serialNumber);
  site.clock.advance(9 * 3_600_000);
  site.switchOn('web-2');
  for (const name of nodes)
    await expect.poll(() => serials.includes(site.certificate(name).serialNumber), patiently).toBe(false);
  expect(await site.output('status', '--json')).toContain('ENROLMENT_CLOSED');
  // The context that the restore has created may change the site.
  await site.output('resume');
}

/** Restores the last backup over the running site, after a retirement that must survive. */
async function expectRestoreInPlace(site: RunningSite): Promise<void> {
  const { operator, cluster } = site;
  await site.output('identity', 'retire', 'web-2', '--yes');
  await operator.run('slipway restore ../site.tar.gz . --force');
  const { id } = cluster.pod('slipway-provisioner-0');
  const early = `docker exec -i ${id} slipway kubernetes load-store --force <pending-restore/store.jsonl`;
  await expect(operator.run(early)).rejects.toThrow(/stop (it|them) first/);
  await expect(site.loadStore()).rejects.toThrow('repeat load-store with --force');
  await site.loadStore('--force');
  expect(await site.output('identity', 'list')).toMatch(/web-2 .*retired/i);
}

describe.skipIf(!canRun)("the chart's pods", () => {
  let server: ApiServer;
  beforeAll(async () => {
    for (const target of ['discovery', 'provisioner', 'cli'])
      await docker('build', '--target', target, '-t', `slipway-${target}`, projectRoot());
    server = await startApiServer();
    return server.stop;
  });

  test('provision nodes, and renew them after a restore to a new volume', async () => {
    // This site also has a helper.
    const site = await RunningSite.create(server, 1, true);
    await site.install();
    await expect.poll(() => dashboardNodes(site), patiently).toContain('web-1');
    site.switchOn('without-profile');
    await expect.poll(() => site.read('without-profile', 'hello.txt'), patiently).toContain('provisioned');
    await site.switchOff('without-profile');

    await expectNoStart(
      site,
      'kubectl scale statefulset/slipway-provisioner --replicas=2',
      'need postgres.secret',
    );

    await loseSite(site);
    await expectNoStart(site, guide('helm install'), 'do not hold the store');
    await site.loadStore();
    await expectRenewals(site);
  });

  test('do the same as members with PostgreSQL, and replace a used database', {
    tags: 'extended',
  }, async () => {
    await using postgres = await PostgresServer.create();
    const site = await RunningSite.create(server, 3);
    const relay = createServer((pod) => pipeline(pod, connect(postgres.port, '127.0.0.1'), pod, () => {}));
    await once(relay.listen(postgres.port, gateway), 'listening');
    onTestFinished(() => void relay.close());
    const useNewDatabase = async () => {
      const { url } = await postgres.createDatabase();
      site.operator.write('database.url', `${url.replace('127.0.0.1', gateway)}?sslmode=disable`);
      await site.operator.run(guide('slipway-postgres'));
    };
    await useNewDatabase();
    await site.install();
    expect((await site.output('cluster')).match(/slipway-provisioner-\d .*active/g)).toHaveLength(3);

    await loseSite(site);
    await useNewDatabase();
    await site.loadStore();
    await expectRenewals(site);
    await expectRestoreInPlace(site);
  });

  test('follow a CA rotation, a reinstallation and a restore of an older backup', {
    tags: 'extended',
  }, async () => {
    const site = await RunningSite.create(server);
    const { operator, cluster } = site;
    await site.install();
    await operator.run(guide('slipway backup'));
    const { issuer } = site.certificate('web-1');
    const rotate = async () => {
      const result = await operator.slipway('ca', 'rotate', '--yes');
      await site.refreshSecrets();
      return result;
    };
    await expect.poll(rotate, { timeout: 400_000, interval: 3_000 }).toMatchObject({ code: 0 });
    const ca = new X509Certificate(await site.output('ca', 'show'));
    expect(ca.subject).not.toBe(issuer);
    for (const name of nodes) expect(site.certificate(name).verify(ca.publicKey)).toBe(true);
    await expect.poll(() => dashboardNodes(site), patiently).toContain('web-1');

    for (const script of ['helm uninstall slipway', guide('helm install')]) {
      await operator.run(script);
      await cluster.sync();
    }
    expect(await site.output('identity', 'list')).toContain('web-1');
    expect(await site.output('status', '--json')).not.toContain('ENROLMENT_CLOSED');
    await expectRestoreInPlace(site);
  });
});
