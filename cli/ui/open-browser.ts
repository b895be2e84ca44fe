// Opens a URL in the user's browser.

import { spawn } from 'node:child_process';
import type { Terminal } from '../terminal.js';

/**
 * Runs the program in BROWSER, or the desktop's opener. Does nothing on a machine without a desktop, where the
 * opener would start a text browser.
 */
export function openBrowser(url: string, env: Terminal['env'], warn: (message: string) => void): void {
  const program = env.BROWSER || desktopOpener(env);
  if (program === undefined) return;
  const failed = (why: string) => warn(`cannot open a browser: ${program}: ${why}; open the URL yourself`);
  spawn(program, [url], { detached: true, stdio: 'ignore' })
    .on('error', (error) => failed(error.message))
    .on('exit', (code) => code && failed(`exit code ${code}`))
    .unref();
}

function desktopOpener(env: Terminal['env']): string | undefined {
  if (process.platform === 'darwin') return 'open';
  return env.DISPLAY || env.WAYLAND_DISPLAY ? 'xdg-open' : undefined;
}
