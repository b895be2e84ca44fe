// Opens the store of a new systemd site, and finds out whether a person must open that of another site.
//
// A provisioner opens its first store only if it can create has-run.txt, which a unit or a container cannot. `init`
// opens a store only for a site whose keys it has just created, because any other empty store may replace a lost one.

import { existsSync } from 'node:fs';
import { markAsRun } from '../../../services/provisioner/offline/run-marker.ts';
import { messageOf } from '../../../shared/errors.ts';
import { ProvisionerServiceService } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { withIdentities } from '../../connection/connect.ts';
import type { SiteContext } from '../../site/context.ts';
import { sitePaths } from '../../site/file-table.ts';
import { siteFile } from '../../site/layout.ts';
import type { Runtime } from '../../site/runtime/runtime.ts';
import type { Terminal } from '../../terminal.ts';

export interface InstalledSite {
  /** An absolute path. */
  readonly site: string;
  readonly runtime: Runtime;
  readonly context: SiteContext;
  /** True if `init` has just created the site's keys. */
  readonly isNew: boolean;
}

const timeoutMs = 15_000;

/** Returns true if the store is new, and stays closed until a person opens it. */
export async function prepareStore(
  installed: InstalledSite,
  { err }: Pick<Terminal, 'err'>,
): Promise<boolean> {
  const { site, runtime, context, isNew } = installed;
  const isFirstRun = isNew && !existsSync(siteFile(site, sitePaths.runMarker));
  if (runtime === 'manual') return isNew && !isFirstRun;
  if (runtime !== 'systemd') return isNew;
  await markAsRun(site);
  const options = {
    provisioner: context.provisioner,
    tlsCert: context.tls_cert,
    tlsKey: context.tls_key,
    tlsCa: context.tls_ca,
    timeout: timeoutMs,
    hasFlags: false,
  };
  try {
    // The caller's variables and selected context may belong to another site.
    return await withIdentities(options, { env: {}, err }, async ({ client, call }) => {
      const { nodeKeys } = await call(ProvisionerServiceService.getStatus, {});
      if (!isFirstRun) return nodeKeys?.storeIsNew === true;
      const { bindings } = await call(client.listIdentities, {
        match: '',
        token: '',
        pageSize: 1,
        pageToken: '',
      });
      if (bindings.length > 0) throw new Error('the store has the names of an earlier site');
      if (nodeKeys?.storeIsLost)
        throw new Error('nodes report that they have enrolled with an earlier store');
      await call(client.openEnrolment, {});
      return false;
    });
  } catch (error) {
    if (isNew) err(`warning: did not open enrolment: ${printable(messageOf(error))}\n`);
    return isNew;
  }
}
