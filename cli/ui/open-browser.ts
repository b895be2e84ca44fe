// Opens a URL in the user's browser.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { messageOf } from '../../shared/errors.ts';
import type { Terminal } from '../terminal.ts';

/**
 * Runs the program in BROWSER, or the desktop's opener. Does nothing on a machine without a desktop, where the
 * opener would start a text browser. Other users can read a command line, so the program gets a private file that
 * redirects to the URL.
 *
 * @param url must need no escaping in HTML
 * @param parent the directory in which the file's folder is created
 * @returns a function that deletes the file
 */
export function openBrowser(
  url: string,
  env: Terminal['env'],
  warn: (message: string) => void,
  parent: string = tmpdir(),
): () => void {
  const program = env.BROWSER || desktopOpener(env);
  let folder: string | undefined;
  const remove = () => void (folder && rmSync(folder, { recursive: true, force: true }));
  if (program === undefined) return remove;
  const failed = (why: string) => warn(`cannot open a browser: ${program}: ${why}; open the URL yourself`);
  try {
    folder = mkdtempSync(join(parent, 'slipway-ui-'));
    const page = join(folder, 'dashboard.html');
    writeFileSync(page, `<!doctype html><meta http-equiv="refresh" content="0; url=${url}">\n`, {
      mode: 0o600,
    });
    spawn(program, [pathToFileURL(page).href], { detached: true, stdio: 'ignore' })
      .on('error', (error) => failed(error.message))
      .on('exit', (code) => code && failed(`exit code ${code}`))
      .unref();
  } catch (error) {
    failed(messageOf(error));
  }
  return remove;
}

function desktopOpener(env: Terminal['env']): string | undefined {
  if (process.platform === 'darwin') return 'open';
  return env.DISPLAY || env.WAYLAND_DISPLAY ? 'xdg-open' : undefined;
}
