// Pause and Resume for a cluster: stores the change, then makes the other members read it without waiting for a poll.

import type { PauseResponse } from '../../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { unary } from '../../../../shared/grpc/server/handler.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { OperatorPause } from '../../cycle/queue/pause.js';
import { toPauseStatus } from '../convert-pause.js';
import type { LocalMethod } from './local-method.js';
import { livePeers, memberTimeoutMs, type RoutedCall } from './routed-call.js';

/** A member that does not answer reads the change at its next poll, or before it uses a renewed lease. */
export async function changeClusterPause(call: RoutedCall<PauseResponse>): Promise<PauseResponse> {
  const response = await call.here();
  await Promise.allSettled(
    livePeers(call.membership).map((member) => call.at(member, memberTimeoutMs(call))),
  );
  return response;
}

/** Handles the forwarded call. It only reads, because a repeated write could undo a later change. */
export function pauseFollower(pause: OperatorPause, log: Logger): LocalMethod['handler'] {
  return unary<unknown, unknown>(log, async (): Promise<PauseResponse> => {
    await pause.refresh();
    return { pause: toPauseStatus(pause.record) };
  });
}
