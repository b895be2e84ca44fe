// Opens the store of a site that `init` has just created and started.

import { messageOf } from '../../../shared/errors.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { withIdentities } from '../../connection/connect.js';
import type { SiteContext } from '../../site/context.js';
import type { Terminal } from '../../terminal.js';

const timeoutMs = 15_000;

/** Returns false, after a warning, if enrolment could not be opened or the store has been used before. */
export async function openNewStore(context: SiteContext, { err }: Pick<Terminal, 'err'>): Promise<boolean> {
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
    await withIdentities(options, { env: {}, err }, async ({ client, call }) => {
      const { bindings } = await call(client.listIdentities, {
        match: '',
        token: '',
        pageSize: 1,
        pageToken: '',
      });
      if (bindings.length > 0) throw new Error('the store has the names of an earlier site');
      await call(client.openEnrolment, {});
    });
    return true;
  } catch (error) {
    err(`warning: did not open enrolment: ${printable(messageOf(error))}\n`);
    return false;
  }
}
