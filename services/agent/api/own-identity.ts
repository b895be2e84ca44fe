// Provides the name and the node key that the node puts into its proofs.

import { nodeDownError, toRpcError } from '../../../shared/agent/api/refusals.ts';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import { type KeyFingerprint, keyFingerprint } from '../../../shared/trust/node-key.ts';

/**
 * The caller cannot choose these, so it cannot relay a proof for another machine.
 *
 * @param agent undefined between boots
 * @throws RpcError
 */
export function ownNameAndKey(agent: ServedAgent | undefined): { identity: string; nodeKey: KeyFingerprint } {
  try {
    const info = agent?.identify();
    if (info?.nodeKey === undefined) throw nodeDownError();
    return { identity: info.identity, nodeKey: keyFingerprint(info.nodeKey.publicKey) };
  } catch (error) {
    throw toRpcError(error);
  }
}
