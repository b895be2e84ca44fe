// Starts a rollout of any size: with one request if it fits, and otherwise in parts.

import type {
  StartRolloutRequest,
  UploadRolloutRequest,
} from '../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { maxRolloutRequestBytes, nodesPerPart } from '../shared/model/rollout-limits.ts';

interface RolloutCalls<Rollout> {
  startRollout(request: StartRolloutRequest): Promise<{ readonly rollout?: Rollout }>;
  uploadRollout(request: UploadRolloutRequest): Promise<{ readonly id: string; readonly rollout?: Rollout }>;
}

/** A longer list is sent in parts even if its bytes fit, because StartRollout also limits the number of names. */
const maxWholeListNodes = 200_000;
/** Leaves room for the request's options. */
const maxSelectionBytes = maxRolloutRequestBytes - 1_024;

/** Returns the new rollout. Rejects with the error of the first call that fails. */
export async function startRollout<Rollout>(
  calls: RolloutCalls<Rollout>,
  request: StartRolloutRequest,
): Promise<Rollout | undefined> {
  if (!needsParts(request)) return (await calls.startRollout(request)).rollout;
  const selection = new Map<string, string | undefined>();
  for (const [index, identity] of request.identities.entries())
    selection.set(identity.toLowerCase(), request.fingerprints[index]);
  const sorted = [...selection.keys()].sort();
  let response: { readonly id: string; readonly rollout?: Rollout } = { id: '' };
  for (let offset = 0; offset < sorted.length; offset += nodesPerPart) {
    const identities = sorted.slice(offset, offset + nodesPerPart);
    const fingerprints = identities.flatMap((identity) => selection.get(identity) ?? []);
    const part = { ...request, identities, fingerprints };
    response = await calls.uploadRollout({ part, nodes: sorted.length, offset, id: response.id });
  }
  return response.rollout;
}

function needsParts({ identities, fingerprints }: StartRolloutRequest): boolean {
  // The provisioner refuses such lists, which parts would hide.
  if (fingerprints.length > 0 && fingerprints.length !== identities.length) return false;
  if (identities.length > maxWholeListNodes) return true;
  return encodedBytes(identities) + encodedBytes(fingerprints) > maxSelectionBytes;
}

/** Each item is ASCII, and follows a tag and its length. */
function encodedBytes(list: readonly string[]): number {
  return list.map(String).reduce((sum, { length }) => sum + length + (length < 128 ? 2 : 3), 0);
}
