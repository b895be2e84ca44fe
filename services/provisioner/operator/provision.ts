// Implements ProvisionHost: queues a host immediately, after identifying its node if necessary.

import type { Identity } from '../../../shared/model/identity.ts';
import type { HostReader } from '../cycle/queue/host-reader.ts';
import type { OperatorRequests, RejectReason } from '../cycle/queue/operator-requests.ts';
import { ControlError } from '../model/control-error.ts';
import type { SightedNode } from '../model/node-event.ts';
import type { NodeRecords } from '../state/records/node-records.ts';
import { type IdentifiedNode, type IdentifyOptions, withIdentifiedNode } from './identify-node.ts';
import { recordedLocation } from './recorded-location.ts';

export interface ProvisionOptions extends IdentifyOptions {
  readonly operatorRequests: OperatorRequests;
  readonly hostReader: HostReader;
  readonly records?: Pick<NodeRecords, 'get'>;
}

export interface ProvisionRequest {
  readonly identity: Identity;
  /** Identifies the operator. */
  readonly by: string;
  /** An operator-supplied host and port; empty if none was given. */
  readonly address: string;
  readonly force: boolean;
}

/**
 * Queues the host. Does nothing if a run is in progress.
 *
 * @throws ControlError if the host cannot be queued, or the signal's reason
 */
export async function provision(
  options: ProvisionOptions,
  request: ProvisionRequest,
  signal: AbortSignal,
): Promise<void> {
  const { operatorRequests, hostReader } = options;
  const { identity, by, address, force } = request;
  throwIfRejected(operatorRequests.rejectReason(identity), identity);
  const host = hostReader.get(identity);
  if (host?.state === 'RUNNING') return;
  if (address !== '') {
    const identified = await withIdentifiedNode(
      options,
      identity,
      { kind: 'GIVEN', address },
      signal,
      (found) => toSighting(found, host?.node),
    );
    throwIfRejected(
      operatorRequests.provision({ identity, by, force, identified, addressOverridden: true }),
      identity,
    );
    return;
  }
  if (operatorRequests.provision({ identity, by, force }) === 'DONE') return;
  if (host === undefined) {
    const record = options.records?.get(identity);
    const location = recordedLocation(record);
    if (location === undefined) {
      const message = `${identity} is unknown; pass its address with --address, or wait until it is sighted`;
      throw new ControlError('UNKNOWN_HOST', 'HOST_NOT_FOUND', message);
    }
    const identified = await withIdentifiedNode(options, identity, location, signal, (found) =>
      toSighting(found, record),
    );
    throwIfRejected(operatorRequests.provision({ identity, by, force, identified }), identity);
    return;
  }
  const identified = await withIdentifiedNode(
    options,
    identity,
    { kind: 'KNOWN', node: host.node },
    signal,
    ({ found }) => {
      checkMode(identity, found.provisioning);
      return { ...host.node, bootId: found.bootId };
    },
  );
  throwIfRejected(operatorRequests.provision({ identity, by, force, identified }), identity);
}

/** @param known the node's previous sighting or its record, if any */
function toSighting(
  { found, address, certificateSha256 }: IdentifiedNode,
  known: { readonly source?: SightedNode['source'] | undefined } | undefined,
): SightedNode {
  const { identity, bootId, provisioning, nodeKey } = found;
  checkMode(identity, provisioning);
  // An unknown node might not send reports, so it is probed for its confirmation.
  const source = known?.source ?? 'PROBED';
  return {
    identity,
    bootId,
    address,
    certificateSha256,
    ...(nodeKey && { nodeKey }),
    source,
    discovery: 'operator',
    epoch: '',
  };
}

function checkMode(identity: Identity, provisioning: boolean): void {
  if (provisioning) return;
  const message = `${identity} is not in provisioning mode, or is about to restart; use reprovision to configure it again`;
  throw new ControlError('NOT_NOW', 'NOT_PROVISIONING', message);
}

/** @throws ControlError if the scheduler rejected the request */
function throwIfRejected(
  result: RejectReason | 'NOT_IDENTIFIED' | 'DONE' | undefined,
  identity: Identity,
): void {
  switch (result) {
    case undefined:
    case 'DONE':
      return;
    case 'PAUSED':
      throw new ControlError('NOT_NOW', 'PAUSED', 'the provisioner is paused: resume it first');
    case 'STOPPING':
      throw new ControlError('UNREACHABLE', 'STOPPING', 'the provisioner is stopping');
    case 'QUEUE_FULL':
      throw new ControlError(
        'QUEUE_FULL',
        'QUEUE_FULL',
        `cannot queue ${identity}: the queue is full; retry later, or raise queue_limit`,
      );
    case 'NOT_IDENTIFIED':
      throw new Error(`the scheduler requires identification of ${identity}, which was already identified`);
  }
}
