// Serves the dashboard for the duration of a command: `slipway ui` or `slipway demo --ui`.

import { warnIfWorldReadable } from '../../shared/files/world-readable.ts';
import type { ConnectionOptions } from '../connection/options.ts';
import type { Terminal } from '../terminal.ts';
import { type AddressOptions, resolveAddress } from './address.ts';
import { detectRevocation } from './detect-revocation.ts';
import { openBrowser } from './open-browser.ts';
import { withApi } from './provisioner-api.ts';
import { refuseAdmin } from './refuse-admin.ts';
import { startDashboard } from './server/dashboard.ts';

export interface ServeOptions extends ConnectionOptions, AddressOptions {
  /** Opens a browser, unless the dashboard runs as a service. */
  readonly open: boolean;
  /** Receives the page that redirects the browser. Default: the system's. */
  readonly temporaryDirectory?: string;
}

/**
 * Prints the dashboard's URL and serves it until the promise from `run` settles.
 *
 * @throws CommandError if an option is invalid, the address cannot be used, the provisioner refuses the caller, the
 *   key is revoked, or a service has an admin's certificate
 */
export async function serveDashboard(
  options: ServeOptions,
  terminal: Pick<Terminal, 'out' | 'err' | 'env'>,
  run: () => Promise<void>,
): Promise<void> {
  const address = resolveAddress(options);
  const { service } = address;
  return withApi(options, terminal, async (api, { tls }) => {
    const warn = (message: string) => terminal.err(`slipway: ${message}\n`);
    // Without TLS, there is no certificate, and every caller has every role.
    const admin = service && tls ? refuseAdmin(api.getStatus) : undefined;
    const { getStatus, revoked } = detectRevocation(admin?.getStatus ?? api.getStatus);
    const dashboard = await startDashboard({ api: { ...api, getStatus }, address, warn });
    if (service)
      await warnIfWorldReadable('--token-file', service.tokenFile, { warn: (_, text) => warn(text) });
    terminal.out(`${dashboard.url}\n`);
    const mode = service?.allowActions ? 'with actions' : 'read-only';
    terminal.err(
      `serving the dashboard ${service ? `on ${dashboard.listening}, ${mode}` : 'until Ctrl-C'}\n`,
    );
    const removeRedirect =
      options.open && !service
        ? openBrowser(dashboard.url, terminal.env, warn, options.temporaryDirectory)
        : undefined;
    const ended = Promise.race([run(), revoked, ...(admin ? [admin.refused] : [])]);
    await ended.finally(removeRedirect).finally(dashboard.close);
  });
}
