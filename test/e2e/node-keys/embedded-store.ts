// The embedded store, as the scenarios of node keys use it.

import { rmSync } from 'node:fs';
import type { Store } from '../../support/e2e/node-keys/scene.ts';

export const embeddedStore: Store = {
  settings: {},
  // A restore of the whole data_dir cannot be detected, so this one loses only the event log.
  backUp: async (site) => async () => {
    await site.provisioner.end('SIGTERM');
    rmSync(site.path('data/events'), { recursive: true });
    await site.startProvisioner();
  },
  lose: async (site) => rmSync(site.path('data'), { recursive: true }),
};
