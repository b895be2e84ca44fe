// Locates a site's store from its settings.

import { loadStorageConfig } from '../../../services/provisioner/config.ts';
import type { RestoreTarget } from '../../../services/provisioner/offline/restore.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import type { Terminal } from '../../terminal.ts';
import { sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';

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
