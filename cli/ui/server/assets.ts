// Loads the page's built files.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CommandError } from '../../command-error.js';
import { projectRoot } from '../../launch/project.js';

export interface Asset {
  readonly type: string;
  readonly body: Buffer;
}

const files = [
  ['', 'index.html', 'text/html'],
  ['app.js', 'app.js', 'text/javascript'],
  ['app.css', 'app.css', 'text/css'],
  ['icon.svg', 'icon.svg', 'image/svg+xml'],
] as const;

/**
 * Returns the files by request path.
 *
 * @throws CommandError if the project is not built
 */
export function loadAssets(): ReadonlyMap<string, Asset> {
  const folder = join(projectRoot(), 'dist/cli/ui/assets');
  try {
    return new Map(
      files.map(([path, name, type]) => [path, { type, body: readFileSync(join(folder, name)) }]),
    );
  } catch (cause) {
    throw new CommandError(`cannot read the dashboard's files in ${folder}: run "npm run build" first`, {
      cause,
    });
  }
}
