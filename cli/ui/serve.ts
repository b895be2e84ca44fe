// Serves the dashboard for the duration of a command: `slipway ui` or `slipway demo --ui`.

import type { ConnectionOptions } from '../connection/options.js';
import type { Terminal } from '../terminal.js';
import { openBrowser } from './open-browser.js';
import { withApi } from './provisioner-api.js';
import { startDashboard } from './server/dashboard.js';

export interface ServeOptions extends ConnectionOptions {
  /** Undefined or 0 selects a free port. */
  readonly port: number | undefined;
  /** Opens a browser. */
  readonly open: boolean;
}

/**
 * Prints the dashboard's URL and serves it until the promise from `run` settles.
 *
 * @throws CommandError if the port cannot be used or the provisioner refuses the caller
 */
export function serveDashboard(
  options: ServeOptions,
  terminal: Pick<Terminal, 'out' | 'err' | 'env'>,
  run: () => Promise<void>,
): Promise<void> {
  return withApi(options, terminal, async (api) => {
    const warn = (message: string) => terminal.err(`slipway: ${message}\n`);
    const dashboard = await startDashboard({ api, port: options.port ?? 0, warn });
    terminal.out(`${dashboard.url}\n`);
    terminal.err('serving the dashboard until Ctrl-C\n');
    const removeRedirect = options.open ? openBrowser(dashboard.url, terminal.env, warn) : undefined;
    await run().finally(removeRedirect).finally(dashboard.close);
  });
}
