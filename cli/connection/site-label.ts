// Names the site that a connection leads to, because the current context may not be the intended one.

import { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError } from '../command-error.ts';
import type { Connection } from './connect.ts';

type SiteConnection = Pick<Connection<unknown>, 'call' | 'transport'>;

/** Returns a phrase such as `at site production (10.0.0.1:7420)`. @param site the name in the provisioner's status */
export function labelSite(site: string, { transport }: Pick<SiteConnection, 'transport'>): string {
  return `at site ${printable(site)} (${printable(transport.address)})`;
}

/** Returns only the address if the provisioner does not answer, because some changes also work without it. */
export async function fetchSiteLabel(connection: SiteConnection): Promise<string> {
  try {
    const { site } = await connection.call(ProvisionerServiceService.getStatus, {});
    return labelSite(site, connection);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return `at ${printable(connection.transport.address)}`;
  }
}
