// Loads the page's built files.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CommandError } from '../../command-error.ts';
import { projectRoot } from '../../files/project-root.ts';

export interface Asset {
  readonly type: string;
  readonly body: string;
}

const files = [
  ['', 'index.html', 'text/html'],
  ['app.js', 'app.js', 'text/javascript'],
  ['app.css', 'app.css', 'text/css'],
  ['icon.svg', 'icon.svg', 'image/svg+xml'],
] as const;

const signInFiles = [
  ['sign-in.html', 'sign-in.html', 'text/html'],
  ['sign-in.js', 'sign-in.js', 'text/javascript'],
  ['sign-in.css', 'sign-in.css', 'text/css'],
] as const;

/**
 * Returns the files by request path.
 *
 * @param publicPath the path of the public URL, if the dashboard runs as a service
 * @throws CommandError if the project is not built
 */
export function loadAssets(publicPath: string | undefined): ReadonlyMap<string, Asset> {
  const folder = join(projectRoot(), 'dist/cli/ui/assets');
  const read = (name: string) => {
    const text = readFileSync(join(folder, name), 'utf8');
    if (publicPath === undefined) return text;
    if (name === 'index.html') return text.replace('<html ', '<html data-service ');
    return name === 'sign-in.html' ? text.replaceAll('/PUBLIC_PATH/', publicPath) : text;
  };
  const served = publicPath === undefined ? files : [...files, ...signInFiles];
  try {
    return new Map(served.map(([path, name, type]) => [path, { type, body: read(name) }]));
  } catch (cause) {
    throw new CommandError(`cannot read the dashboard's files in ${folder}: run "npm run build" first`, {
      cause,
    });
  }
}
