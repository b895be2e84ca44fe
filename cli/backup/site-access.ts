// Locates the services and the store of a site that may be damaged or incomplete.

import { loadStorageConfig } from '../../services/provisioner/config.js';
import type { RestoreTarget } from '../../services/provisioner/store/snapshot/restore.js';
import { systemClock } from '../../shared/async/clock.js';
import { loggerTo } from '../../shared/telemetry/logger.js';
import { readPublishedPorts } from '../init/compose.js';
import { operatorContext, type SiteContext } from '../init/context.js';
import { layoutOf, siteFile } from '../site/files.js';
import { ports, siteNetwork, sitePaths } from '../site/layout.js';
import { readSettings } from '../site/settings.js';
import type { Terminal } from '../terminal.js';

/** Returns the operator's context with the addresses at which the site listens on this host. */
export function contextOf(site: string): SiteContext {
  const address = (service: 'discovery' | 'provisioner') => {
    const listen =
      layoutOf(site) === 'compose'
        ? readPublishedPorts(site)[service]
        : readSettings(site, service).get('listen');
    return String(listen ?? ports[service]).replace(/^((0\.0\.0\.0|\[::\])?:)?(?=\d+$)/, '127.0.0.1:');
  };
  const files = operatorContext(site, siteNetwork({ kind: 'IP', name: '127.0.0.1' }));
  return { ...files, provisioner: address('provisioner'), discovery: address('discovery') };
}

/** Locates the store as the provisioner would. In a compose site, `dataDir` is the container's. @throws ConfigError */
export function storeOf(directory: string, { env, err }: Pick<Terminal, 'env' | 'err'>): RestoreTarget {
  const {
    site,
    data_dir: dataDir,
    member,
  } = loadStorageConfig({ file: siteFile(directory, sitePaths.provisioner), env });
  const write = (line: string) => err(`warning: ${(JSON.parse(line) as { msg: string }).msg}\n`);
  const log = loggerTo({ write }, { service: 'provisioner', site, level: 'warn' });
  return { site, dataDir, url: member?.url, clock: systemClock, log };
}
