// Starts the site that a file's scenarios of node keys share, for one store and one route.

import { afterAll, assert, beforeAll } from 'vitest';
import { freePorts } from '../../../../cli/demo/launch/ports.ts';
import { createApp } from '../../../../services/mock-node/app.ts';
import { parseFlags } from '../../../../services/mock-node/config.ts';
import { Machine, type Route, routes } from './machine.ts';
import type { Scene, Store } from './scene.ts';
import { KeySite } from './site.ts';

/** @param nodeKeys the setting `node_keys` at the start */
export function sharedScene(
  route: Route,
  nodeKeys: 'off' | 'optional',
  openStore: () => Promise<Store>,
): Scene {
  let site: KeySite;
  let store: Store;
  const prepare: Scene['prepare'] = (identity, settings = {}) =>
    Machine.prepare(site, identity, { ...routes[route], ...settings });
  const boot: Scene['boot'] = async (identity, settings) => (await prepare(identity, settings)).start();
  const scene: Scene = {
    get site() {
      return site;
    },
    get store() {
      return store;
    },
    prepare,
    boot,
    async provisioned(identity, settings) {
      const machine = await boot(identity, settings);
      await site.confirmed(identity);
      return machine;
    },
    async keyless(identity, token = site.path('provisioning.jwt')) {
      const { port } = await freePorts(['port']);
      const link = route === 'dialled' ? ['--listen', `127.0.0.1:${port}`] : ['--call-home-keep-open'];
      const flags = [
        '--identity',
        identity,
        '--jwt-file',
        token,
        '--start-within',
        '0s',
        '--no-node-key',
        ...link,
      ];
      const config = parseFlags([...flags, '--discovery', `127.0.0.1:${site.ports.nodes}`], identity);
      assert(config);
      return await site.embed(`${identity}-keyless`, (log) => createApp(config, log));
    },
  };

  beforeAll(async () => {
    store = await openStore();
    site = await KeySite.prepare({ node_keys: nodeKeys, empty_store: 'open', ...store.settings });
    await site.startDiscovery();
    await site.startProvisioner();
  });
  // biome-ignore lint/correctness/noEmptyPattern: vitest requires the first argument to be destructured.
  afterAll(({}, suite) => site?.close(suite.tasks.some(({ result }) => result?.state === 'fail')));
  return scene;
}
