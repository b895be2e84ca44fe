// Keeps provisioning enabled regardless of the configuration, for the looping and lying personas.

import { basename } from 'node:path';
import type { Files } from '../../../shared/agent/state/files.ts';
import { settingsFile } from '../../../shared/agent/state/layout.ts';

const key = 'plugin.choria.server.provision';

/**
 * Enables provisioning in a JSON object of settings. Returns invalid settings unchanged, and empty ones if there are no
 * files either, so that the agent still refuses them.
 */
export function enableProvisioning(configurationJson: string, hasFiles = false): string {
  try {
    const settings: unknown = JSON.parse(configurationJson);
    if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
      return configurationJson;
    if (Object.keys(settings).length === 0 && !hasFiles) return configurationJson;
    return JSON.stringify({ ...settings, [key]: 'true' });
  } catch {
    return configurationJson;
  }
}

/** Returns a file system on which server.conf always reads back with provisioning enabled, even if it is missing. */
export function withProvisioningForced(files: Files): Files {
  return {
    list: (path) => files.list(path),
    mode: (path) => files.mode(path),
    makeDirectory: (path) => files.makeDirectory(path),
    write: (path, content, mode) => files.write(path, content, mode),
    rename: (from, to) => files.rename(from, to),
    remove: (path) => files.remove(path),
    sync: (directory) => files.sync(directory),
    read: async (path) => {
      const content = await files.read(path);
      if (basename(path) !== settingsFile) return content;
      // The last value of a key wins.
      return Buffer.from(`${content ?? ''}\n${key} = true\n`);
    },
  };
}
