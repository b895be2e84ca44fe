// Finds the key of a site's stored secrets, which is the content of its `digest_key_file`.

import { join, relative } from 'node:path';
import { readDigestKey } from '../../services/provisioner/offline/secrets-key.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import type { Secret } from '../../shared/trust/secret.ts';
import { layoutOf, systemDirectory } from './layout.ts';
import { readSettingPaths } from './settings.ts';

export interface KeyFile {
  /** The absolute path on this host. */
  readonly path: string;
  readonly isInSite: boolean;
  /** Undefined if the file is missing or unusable. */
  readonly key: Secret | undefined;
}

/**
 * Returns undefined if the settings name no file, or cannot be read.
 *
 * @param site an absolute path
 * @param original the path of the site for which the settings were written
 */
export function findKeyFile(site: string, original: string = site): KeyFile | undefined {
  const root = layoutOf(site) === 'compose' ? systemDirectory : original;
  const named = readSettingPaths(site, 'provisioner', root).find(
    ({ setting }) => setting === 'digest_key_file',
  );
  if (named === undefined) return undefined;
  const isInSite = isWithin(named.path, root);
  const path = isInSite ? join(site, relative(root, named.path)) : named.path;
  return { path, isInSite, key: ignoreErrors(() => readDigestKey(path)) };
}
