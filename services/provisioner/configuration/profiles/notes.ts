// Finds the parts of valid profiles that may not do what their author expects. Unlike a warning, a note never fails a check.

import { posix } from 'node:path';
import { isWithin } from '../../../../shared/model/file-rules.js';
import type { ProfileSet } from './profile-set.js';
import { hasAction, type ProfileSettings } from './schema.js';

/** /run, the standard links into it, and shared memory. */
const volatileDirectories = ['/run', '/var/run', '/var/lock', '/dev/shm'];
const maxNotes = 100;

/** Each note starts with its file and line. A part gets one note, however many profiles include it. */
export function profileNotes({ profiles }: ProfileSet): string[] {
  const notes = new Set<string>();
  for (const { settings, locate } of profiles.filter((each) => !hasAction(each.settings))) {
    // Certificates are left out, because the site replaces a missing one.
    for (const key of ['files', 'directories'] as const) {
      for (const [index, entry] of (settings[key] ?? []).entries()) {
        const path = posix.normalize(withVariables(entry.path, settings));
        const root = volatileDirectories.find((directory) => isWithin(path, directory));
        if (root === undefined || notes.size === maxNotes) continue;
        notes.add(
          `${locate([key, index, 'path'])}: ${path} is below ${root}, so a reboot removes it, and Slipway does not put it back; choose a path on disk, or run "slipway update NAME --force" after each reboot`,
        );
      }
    }
  }
  return [...notes];
}

/** Inserts the profile's own variables. Other values depend on the node. */
function withVariables(path: string, { vars }: ProfileSettings): string {
  return path.replaceAll(/\{\{-?\s*vars\.([\w.-]+?)\s*-?\}\}/g, (tag, name: string) => {
    const value = name.split('.').reduce<unknown>((parent, key) => Reflect.get(Object(parent), key), vars);
    return typeof value === 'string' ? value : tag;
  });
}
