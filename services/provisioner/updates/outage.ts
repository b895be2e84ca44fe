// Distinguishes an update that cut its node off from one that the node rolled back because discovery was down.
//
// The provisioner knows only when discovery itself was up. It therefore takes an outage of the node's network, or one
// that ended in the first half of the timeout, for a fault of the content.

import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import type { RecordedUpdate } from '../model/node-record.ts';

/**
 * Returns the failure with the cause DISCOVERY_DOWN if an outage can explain it.
 *
 * @param upSince since when discovery has been up, in Unix milliseconds
 */
export function attributeToOutage(
  failure: ActivationFailure,
  { requestedAt, since }: Pick<RecordedUpdate, 'requestedAt' | 'since'>,
  upSince: number,
  reconnectTimeoutMs: number,
): ActivationFailure {
  if (failure.cause !== 'CUT_OFF') return failure;
  // The node retries until its timeout ends. If discovery was up for at least the second half, the fault lies elsewhere.
  const earliestHalfway = (requestedAt ?? since) + reconnectTimeoutMs / 2;
  if (upSince <= earliestHalfway) return failure;
  return {
    ...failure,
    cause: 'DISCOVERY_DOWN',
    message: `${failure.message}; discovery was down meanwhile, so retry the update`,
  };
}
