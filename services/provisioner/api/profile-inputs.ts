// ListProfileInputs handler: returns the part of each node's stored input that profiles read.

import { setImmediate } from 'node:timers/promises';
import * as z from 'zod';
import type { Clock } from '../../../shared/async/clock.ts';
import {
  type ListProfileInputsRequest,
  type ListProfileInputsResponse,
  NodeProfileInput,
} from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { encodePageToken } from '../../../shared/grpc/pages.ts';
import { isMap } from '../../../shared/json.ts';
import { readJson } from '../content/profiles/profile-set.ts';
import { readBinding } from '../identity/bindings/bindings.ts';
import type { Deliveries } from '../model/delivery.ts';
import { matchRecord } from '../model/delivery-match.ts';
import type { NodeRecord } from '../model/node-record.ts';
import { ownerFiltersOf } from '../model/node-selection.ts';
import type { Completeness, NodeSelector } from '../monitoring/selection/selector.ts';
import type { KeyedStore } from '../state/store/keyed-store.ts';
import { unpackInput } from '../updates/deliveries/stored-input.ts';
import { identityPageToken, pageSizeArgument, parseRequest } from './arguments.ts';
import { nodeFilterArgument, selectionFailure } from './node-filter-argument.ts';

export interface ProfileInputSources {
  readonly nodes: Pick<NodeSelector, 'list'>;
  readonly deliveries: Pick<Deliveries, 'list'>;
  /** If set, a node's TPM and claims come from its binding, because a node can be adopted after its delivery. */
  readonly bindings?: KeyedStore | undefined;
  readonly clock: Clock;
}

const schema = z.object({
  filter: nodeFilterArgument,
  pageSize: pageSizeArgument,
  pageToken: identityPageToken('ListProfileInputs'),
});

/** A page ends with the node that exceeds one of these. A stored input has at most 512 KiB. */
const maxPageMs = 2_000;
const maxPageBytes = 1 << 20;

/** @throws RpcError */
export async function listProfileInputs(
  sources: ProfileInputSources,
  request: ListProfileInputsRequest,
): Promise<ListProfileInputsResponse> {
  const { filter, pageSize, pageToken } = parseRequest(schema, request);
  const endsAt = sources.clock.monotonic() + maxPageMs;
  try {
    const completeness: Completeness = {};
    const found = await sources.nodes.list(filter, pageToken, pageSize + 1, completeness);
    const nodes: NodeProfileInput[] = [];
    let bytes = 0;
    for (const record of found.slice(0, pageSize)) {
      // The embedded store answers without yielding to the event loop.
      await setImmediate();
      const node = await readInput(sources, record);
      nodes.push(node);
      bytes += NodeProfileInput.encode(node).finish().length;
      if (bytes > maxPageBytes || sources.clock.monotonic() >= endsAt) break;
    }
    const isLast = nodes.length === found.length;
    const nextPageToken = isLast ? '' : encodePageToken(nodes.at(-1)?.identity ?? '');
    return {
      unassessed: completeness.unassessed,
      whyStale: completeness.staleness?.why,
      nodes,
      nextPageToken,
      appliedFilters: ownerFiltersOf(filter),
    };
  } catch (cause) {
    throw selectionFailure('read the stored inputs', cause);
  }
}

async function readInput(
  { deliveries, bindings }: ProfileInputSources,
  record: NodeRecord,
): Promise<NodeProfileInput> {
  const { identity, labels } = record;
  const missing = (missingReason: string) => NodeProfileInput.create({ identity, missingReason });
  const stored = await deliveries.list(identity);
  const delivery = matchRecord(stored, record)?.installed ?? stored.at(-1);
  if (delivery === undefined) return missing('NO_DELIVERY');
  if (delivery.input === undefined) return missing('INPUT_TOO_LARGE');
  const input = unpackInput(delivery.input, record);
  if (input === undefined) return missing('NO_DELIVERY');
  const claims = readJson(input.claimsJson ?? '', "the token's claims");
  const proofs = bindings ? await readBinding(bindings, identity) : input;
  const { tpm, join } = proofs ?? {};
  return {
    identity,
    missingReason: '',
    factsJson: input.inventory.factsJson,
    labels,
    extensionsJson: JSON.stringify((isMap(claims) && claims.extensions) || {}),
    tpmEkSha256: tpm?.ekSha256 ?? '',
    tpmCertified: tpm?.certified ?? false,
    joinRule: join?.rule ?? '',
    joinClaimsJson: join?.claimsJson ?? '',
  };
}
