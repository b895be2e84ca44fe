// Refuses to convert a site that has confirmed nodes without a binding, because it would then refuse those nodes.

import { messageOf } from '../../../shared/errors.ts';
import { ProvisionerServiceService } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import { withFirstConnection } from '../../connection/first-connection.ts';
import { unboundRecords } from '../../connection/unbound.ts';
import { connectionsTo } from '../../site/revocations.ts';
import { hasNeverHadStore, unopenedStores } from '../../site/stored-revocations.ts';
import type { Terminal } from '../../terminal.ts';

type Census =
  | { readonly kind: 'closed'; readonly why: string }
  | { readonly kind: 'counted'; readonly unbound: readonly string[]; readonly usesNodeKeys: boolean };

const maxListed = 10;

/** @throws CommandError if a confirmed node is unbound, or may be */
export async function assertNodesAreBound(site: string, terminal: Terminal): Promise<void> {
  const refusal = (why: string, advice: string, cause?: unknown) =>
    new CommandError(`cannot convert the site: ${printable(why)}. Nothing was changed.\n${advice}`, {
      cause,
    });
  const unknown = 'it is unknown whether every confirmed node is bound to its key';
  let census: Census;
  try {
    census = await askProvisioner(site, terminal);
  } catch (cause) {
    if (hasNeverHadStore(site, terminal)) return;
    const advice = `Start the services, and repeat the command. The call failed with: ${printable(messageOf(cause))}`;
    throw refusal(`${unknown}, because the provisioner has not answered`, advice, cause);
  }
  if (census.kind === 'closed')
    throw refusal(
      `${unknown}, because the store is closed: ${census.why}`,
      'Follow the advice of "slipway status", and repeat the command.',
    );
  const { unbound, usesNodeKeys } = census;
  if (unbound.length === 0) return;
  const names = unbound.slice(0, maxListed).join(', ') + (unbound.length > maxListed ? ', ...' : '');
  throw refusal(
    `it would refuse ${count(unbound.length, 'confirmed node')} without a binding (${names})`,
    bindingSteps(usesNodeKeys),
  );
}

function askProvisioner(site: string, terminal: Terminal): Promise<Census> {
  return withFirstConnection(connectionsTo(site, terminal), terminal, async (connection) => {
    const { nodeKeys } = await connection.call(ProvisionerServiceService.getStatus, {});
    if (nodeKeys?.enrolmentClosed)
      return { kind: 'closed', why: unopenedStores[nodeKeys.storeIsNew ? 'new' : 'restored'] };
    const records = await unboundRecords(connection, {}, terminal);
    return {
      kind: 'counted',
      unbound: records.map(({ identity }) => identity),
      usesNodeKeys: nodeKeys !== undefined,
    };
  });
}

function bindingSteps(usesNodeKeys: boolean): string {
  return [
    ...(usesNodeKeys ? [] : ['Set node_keys to optional in provisioner.yaml, and restart the provisioner.']),
    'Restart the agents of these nodes, after upgrading any that has no node key. Each then binds its name.',
    '"slipway identity list --unbound" lists those that remain. Approve each with "slipway identity approve NAME FINGERPRINT",',
    'or run "slipway identity retire NAME" if the machine is gone. Then repeat the command.',
  ].join('\n');
}
