// Rewrites the paths by which a profiles file names its data, secrets, templates and sources.

import { writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { isScalar, parseDocument, visit } from 'yaml';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { readSettingPaths } from '../settings.ts';

const pathKeys = ['data', 'secrets_dir', 'template', 'source'];

/** The keys in these maps are the user's own, so they name no file. */
const freeFormKeys = ['vars', 'configuration', 'match', 'columns', 'server_claims'];

/** Replaces each path with the result of `move`, and leaves all other text as it is. Invalid YAML is not changed. */
function replacePaths(text: string, move: (path: string) => string): string {
  const document = parseDocument(text, { schema: 'failsafe' });
  if (document.errors.length > 0) return text;
  let result = '';
  let copied = 0;
  visit(document, {
    Pair: (_, { key, value }) => {
      if (freeFormKeys.includes(String(key))) return visit.SKIP;
      if (!pathKeys.includes(String(key)) || !isScalar(value) || !value.range) return undefined;
      const moved = move(String(value));
      if (moved === String(value)) return undefined;
      const [start, end] = value.range;
      result += text.slice(copied, start) + JSON.stringify(moved);
      // The range of a block scalar includes its line break.
      copied = start + text.slice(start, end).trimEnd().length;
      return undefined;
    },
  });
  return result + text.slice(copied);
}

/** Corrects each path in the profiles file that would no longer lead to its file. Call it before the files move. */
export function moveProfiles(staging: string, oldRoot: string, newPathOf: (path: string) => string): void {
  const profiles = readSettingPaths(staging, 'provisioner', oldRoot).find(
    ({ setting }) => setting === 'profiles',
  )?.path;
  if (profiles === undefined || !isWithin(profiles, oldRoot)) return;
  const file = join(staging, relative(oldRoot, profiles));
  const text =
    ignoreErrors(() => readTextFile(file, maxFileBytes.configuration, { strictEncoding: true })) ?? '';
  const newFolder = dirname(newPathOf(profiles));
  const moved = replacePaths(text, (name) => {
    const old = resolve(dirname(profiles), name);
    if (!isWithin(old, oldRoot) || resolve(newFolder, name) === newPathOf(old)) return name;
    return relative(newFolder, newPathOf(old)) || '.';
  });
  if (moved !== text) writeFileSync(file, moved);
}
