// Lists the agent's token and state, which purging the package deletes.

import { existsSync, lstatSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import * as z from 'zod';
import { stateEntries } from '../../services/agent/offline/state.ts';
import { manifestPath, settingsFile } from '../../shared/agent/state/layout.ts';
import { decodeManifest } from '../../shared/agent/state/manifest.ts';
import { readConfigFile } from '../../shared/config/config-file.ts';
import { expandHome } from '../../shared/files/home.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.ts';

const defaults = { jwt_file: '/etc/slipway/provisioning.jwt', state_dir: '/var/lib/slipway-agent' };

/** A mistake in another setting must not keep the keys on the disk. */
const settingsSchema = z.object({
  jwt_file: z.string().default(defaults.jwt_file),
  state_dir: z.string().default(defaults.state_dir),
  config_dir: z.string().default('/etc/slipway/node'),
  ca: z.string().optional(),
});

/**
 * Returns paths without symbolic links in their directories. Each directory follows its entries.
 *
 * @param root DPKG_ROOT, which is empty unless dpkg manages another tree
 * @param warn receives the reason for keeping the token or the state
 * @throws if the agent's settings cannot be read
 */
export function purgeList(root: string, warn: (message: string) => void): string[] {
  const file = readConfigFile({ path: `${root}/etc/slipway/agent.yaml`, namedBy: undefined });
  const settings = settingsSchema.parse(file.settings);
  const locate = (path: string) => root + resolve('/etc/slipway', expandHome(path, process.env));
  const real = (path: string) => (existsSync(path) ? realpathSync(path) : path);
  const [token, stateDir] = [locate(settings.jwt_file), real(locate(settings.state_dir))];

  const manifest = attempt(() => decodeManifest(readFileSync(manifestPath(stateDir), 'utf8')));
  const delivered = (manifest?.configuration?.files ?? []).map(({ path }) => path);
  const journal = attempt(() => JSON.parse(readFileSync(join(stateDir, 'activation.json'), 'utf8')));
  const created = z.array(z.string()).catch([]).parse(journal?.created);
  const kept = new Set(
    [...delivered, ...created, ...(settings.ca ? [settings.ca] : [])].map(locate).map(real),
  );

  const paths: string[] = [];
  if (existsSync(token)) {
    const isToken =
      settings.jwt_file === defaults.jwt_file ||
      attempt(() =>
        readProvisioningToken(readTextFile(token, maxFileBytes.credential, { regularOnly: true }).trim()),
      );
    if (isToken && !kept.has(real(token))) paths.push(join(real(dirname(token)), basename(token)));
    else warn(`keeping ${token}: it is a delivered file or not a provisioning token`);
  }
  if (existsSync(stateDir)) {
    const isDefault =
      stateDir === join(real(locate(dirname(defaults.state_dir))), basename(defaults.state_dir));
    // Delivered keys have the same names as the agent's own copies.
    const configDir = real(locate(settings.config_dir));
    const isShared = isWithin(configDir, stateDir) || existsSync(join(stateDir, settingsFile));
    const mayBeDelivered = (path: string) =>
      kept.has(path) || (isShared && /(?:\.seed|\.pem|\/ssl)$/.test(path));
    if (isDefault || manifest !== undefined) {
      paths.push(...stateEntries(stateDir).filter((path) => !mayBeDelivered(path)));
      // The agent creates its directory with this mode.
      if (isDefault || (lstatSync(stateDir).mode & 0o777) === 0o700) paths.push(stateDir);
    } else warn(`keeping ${stateDir}: it has no valid state/manifest.json`);
  }
  return paths.filter((path) => isWithin(path, real(root || '/')));
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
