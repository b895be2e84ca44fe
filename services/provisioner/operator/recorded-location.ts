// Determines where to contact a node from its record.

import { isCallHome } from '../../../shared/model/route.ts';
import type { NodeRecord } from '../model/node-record.ts';
import type { NodeLocation } from './identify-node.ts';

/**
 * Returns undefined if there is no recorded address. The connection is pinned to the recorded certificate. There is
 * none for a static target that has restarted, or in a record that was built from the event log; the certificate is
 * then trusted on first use, as for an address that an operator passes.
 */
export function recordedLocation(record: NodeRecord | undefined): NodeLocation | undefined {
  if (record === undefined || record.address === '') return undefined;
  const { identity, bootId, address, certificateSha256, discovery } = record;
  if (certificateSha256 === '' && !isCallHome(address)) return { kind: 'GIVEN', address };
  const node = {
    identity,
    address,
    certificateSha256,
    ...(bootId !== '' && { bootId }),
    ...(certificateSha256 === '' && { anyBoot: true }),
    ...(discovery && { discovery }),
  };
  return { kind: 'KNOWN', node };
}

/**
 * Like {@link recordedLocation}, but an operator's address takes precedence and accepts a new certificate. The recorded
 * address of a call-home node cannot be dialled, so it selects the boot that holds the node's stream.
 *
 * @param address empty if the operator passed none
 */
export function locationOf(record: NodeRecord | undefined, address: string): NodeLocation | undefined {
  if (address === '') return recordedLocation(record);
  if (address !== record?.address || !isCallHome(address)) return { kind: 'GIVEN', address };
  return {
    kind: 'KNOWN',
    node: { identity: record.identity, address, certificateSha256: '', anyBoot: true },
  };
}
