// Prepares a site that has used every file of data_dir, and runs copies of it. The copies use no hook of vitest, so
// that concurrent tests can have one each.

import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { ServerCredentials } from '@grpc/grpc-js';
import { expect, vi } from 'vitest';
import { launch } from '../../cli/demo/launch/service-process.ts';
import { siteFile } from '../../cli/site/layout.ts';
import { type Client, connect } from '../../client/index.ts';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig, pendingRestoreFolder } from '../../services/provisioner/config.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { startService, startSlipway } from './e2e/site-processes.ts';
import { FakeDiscovery } from './fakes/fake-discovery.ts';
import { freePort } from './free-ports.ts';
import { editSettings, siteWithStoredSecret } from './secret-site.ts';
import { newSecret, type ReceivedEvent } from './webhooks/receiver.ts';

/** Repeats the assertions until they pass, and returns their result. */
export function eventually<T>(assertions: () => T | Promise<T>): Promise<T> {
  return vi.waitFor(assertions, { timeout: 60_000, interval: 200 });
}

export interface Provisioner extends AsyncDisposable {
  readonly client: Client;
  hasCrashed(): boolean;
}

/** A site with a webhook and a fake discovery service, in a new folder. */
export class SiteCopy implements AsyncDisposable {
  readonly directory: string;
  readonly dataDir: string;
  /** The events that the webhook's receiver has acknowledged. */
  readonly received: ReceivedEvent[] = [];
  /** If false, the receiver leaves new requests unanswered, so their events stay in the backlog. */
  isReceiving = true;
  readonly #receiver = createServer(async (request, response) => {
    const body = await json(request).catch(() => undefined);
    if (body === undefined || !this.isReceiving) return;
    this.received.push(...([body].flat() as ReceivedEvent[]));
    response.writeHead(204).end();
  });

  /** A restored site holds its webhooks until discovery answers. */
  readonly #discovery: FakeDiscovery;

  private constructor(directory: string, discovery: FakeDiscovery) {
    this.#discovery = discovery;
    this.directory = directory;
    this.dataDir = join(directory, 'data');
  }

  /** Moves a copy of the site into a new folder in `parent`, in the way that does not count as a restore. */
  static async of(site: string, parent: string): Promise<SiteCopy> {
    const pem = (name: string) => readFileSync(join(site, 'certs', `${name}.pem`));
    const keyPair = { cert_chain: pem('discovery'), private_key: pem('discovery-key') };
    const discovery = await FakeDiscovery.start(0, ServerCredentials.createSsl(null, [keyPair]));
    const copy = new SiteCopy(mkdtempSync(join(parent, 'site-')), discovery);
    cpSync(site, copy.directory, { recursive: true });
    rmSync(join(copy.dataDir, 'events.head'), { force: true });
    await once(copy.#receiver.listen(0, '127.0.0.1'), 'listening');
    const { port } = copy.#receiver.address() as AddressInfo;
    writeFileSync(join(copy.directory, 'webhook.secret'), newSecret(), { mode: 0o600 });
    const webhook = { name: 'cmdb', url: `http://127.0.0.1:${port}/`, secret_file: 'webhook.secret' };
    editSettings(copy.directory, { webhooks: [webhook], discovery: discovery.address });
    return copy;
  }

  /** Starts a provisioner in this process. @throws StartError */
  async start(): Promise<Provisioner> {
    const client = await this.#newClient();
    const { config } = loadProvisionerConfig({ file: join(this.directory, 'provisioner.yaml'), env: {} });
    const app = await createApp(config, silentLogger(), { env: {} });
    return this.#provisioner(client, app.stop, () => false);
  }

  /** Starts a provisioner in its own process. */
  async spawn(): Promise<Provisioner> {
    const client = await this.#newClient();
    const args = ['--config', join(this.directory, 'provisioner.yaml')];
    const child = await launch({ service: 'provisioner', args, logFile: `${this.directory}.log` });
    await eventually(() => client.status());
    const hasCrashed = () => child.exit !== undefined;
    return this.#provisioner(client, () => child.end('SIGTERM'), hasCrashed);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#discovery.stop();
    this.#receiver.closeAllConnections();
    await this.#receiver[Symbol.asyncDispose]();
  }

  async #newClient(): Promise<Client> {
    const provisioner = `127.0.0.1:${await freePort()}`;
    editSettings(this.directory, { listen: provisioner });
    const certs = join(this.directory, 'certs');
    return connect({
      provisioner,
      tlsCert: join(certs, 'operator.pem'),
      tlsKey: join(certs, 'operator-key.pem'),
      tlsCa: join(certs, 'ca.pem'),
      timeoutMs: 30_000,
      env: {},
      onWarning: () => {},
    });
  }

  #provisioner(client: Client, stop: () => Promise<unknown>, hasCrashed: () => boolean): Provisioner {
    const dispose = async () => {
      client.close();
      await stop();
    };
    return { client, hasCrashed, [Symbol.asyncDispose]: dispose };
  }
}

export interface UsedSite {
  readonly site: string;
  /** A copy of data_dir from before the second node, during an earlier pause. */
  readonly olderDataDir: string;
}

/**
 * Creates a stopped site in `parent` with a restore, a revision, a secret, a webhook and two confirmed nodes. As on a
 * Compose site, the provisioner has loaded the restore, so its request is still there. Call this inside a test.
 */
export async function prepareUsedSite(parent: string): Promise<UsedSite> {
  const { site, file, target, ok } = await siteWithStoredSecret();
  const discovery = startService('discovery', site);
  await ok('backup', file);
  await ok('restore', file, target, '--compose', '--force');
  cpSync(siteFile(target, pendingRestoreFolder), join(site, pendingRestoreFolder), { recursive: true });
  rmSync(join(site, 'data'), { recursive: true });
  await using used = await SiteCopy.of(site, parent);
  editSettings(used.directory, { discovery: editSettings(site, {}).discovery });
  const olderDataDir = join(parent, 'older');
  {
    await using provisioner = await used.start();
    await provisioner.client.openEnrolment({ keepRevision: true });
    await enrol(site, provisioner.client, 'web-1');
    await provisioner.client.pause('an earlier pause');
  }
  cpSync(used.dataDir, olderDataDir, { recursive: true });
  writeFileSync(join(olderDataDir, 'restore.id'), 'an_earlier_restore');
  {
    await using provisioner = await used.start();
    await provisioner.client.resume();
    await enrol(site, provisioner.client, 'web-2');
  }
  await discovery.stop();
  return { site: used.directory, olderDataDir };
}

async function enrol(site: string, client: Client, identity: string): Promise<void> {
  const node = startSlipway([
    ...['mock-node', '--call-home', '--start-within', '1ms'],
    ...['--identity', identity],
    ...['--discovery', String(editSettings(site, {}).node_discovery)],
    ...['--jwt-file', join(site, 'provisioning.jwt')],
  ]);
  await eventually(async () =>
    expect(await Array.fromAsync(client.nodes())).toContainEqual(
      expect.objectContaining({ identity, state: 'CONFIRMED' }),
    ),
  );
  await node.stop();
}
