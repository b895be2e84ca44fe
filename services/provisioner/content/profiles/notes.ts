// Finds the parts of valid profiles that may not do what their author expects. Unlike a warning, a note never fails a check.

import { posix } from 'node:path';
import { isWithin } from '../../../../shared/model/file-rules.ts';
import type { Profile, ProfileSet } from './profile-set.ts';
import { hasAction, type ProfileSettings } from './schema.ts';
import { Template } from './template.ts';

/** /run, the standard links into it, and shared memory. */
const volatileDirectories = ['/run', '/var/run', '/var/lock', '/dev/shm'];
const maxNotes = 100;

/** Each note starts with its file and line. A part gets one note, however many profiles include it. */
export function profileNotes({ profiles }: ProfileSet): string[] {
  const notes = new Set<string>();
  for (const profile of profiles.filter((each) => !hasAction(each.settings))) {
    for (const note of [...volatilePathNotes(profile), ...cutLineNotes(profile)]) {
      notes.add(note);
      if (notes.size === maxNotes) return [...notes];
    }
  }
  return [...notes];
}

function* volatilePathNotes({ settings, locate }: Profile): Generator<string> {
  // Certificates are left out, because the site replaces a missing one.
  for (const key of ['files', 'directories'] as const) {
    for (const [index, entry] of (settings[key] ?? []).entries()) {
      const path = posix.normalize(withVariables(entry.path, settings));
      const root = volatileDirectories.find((directory) => isWithin(path, directory));
      if (root === undefined) continue;
      yield `${locate([key, index, 'path'])}: ${path} is below ${root}, so a reboot removes it, and Slipway does not put it back; choose a path on disk, or run "slipway update NAME --force" after each reboot`;
    }
  }
}

function cutLineNotes({ reply }: Profile): string[] {
  return templatesIn(reply)
    .flatMap(({ cutLines }) => cutLines)
    .map(
      (place) =>
        `${place}: the tag can leave an empty line after a backslash, which ends the continued line; put the tag on a line of its own, and start it with "{%-"`,
    );
}

function templatesIn(value: unknown): Template[] {
  if (value instanceof Template) return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(templatesIn) : [];
}

/** Inserts the profile's own variables. Other values depend on the node. */
function withVariables(path: string, { vars }: ProfileSettings): string {
  return path.replaceAll(/\{\{-?\s*vars\.([\w.-]+?)\s*-?\}\}/g, (tag, name: string) => {
    const value = name.split('.').reduce<unknown>((parent, key) => Reflect.get(Object(parent), key), vars);
    return typeof value === 'string' ? value : tag;
  });
}
