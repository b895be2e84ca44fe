// Converts the pause state to its API form for GetStatus, Pause and Resume.

import type { PauseStatus } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { toTimestamp } from '../../../shared/grpc/time.ts';
import type { PauseRecord } from '../state/store/pause-store.ts';

/** Converts the pause record, which is undefined if no operator has paused the provisioner. */
export function toPauseStatus(record: PauseRecord | undefined): PauseStatus {
  return {
    paused: record !== undefined,
    byOperator: record !== undefined,
    notLeader: false,
    since: record === undefined ? undefined : toTimestamp(record.since),
    by: record?.by ?? '',
    message: record?.message ?? '',
  };
}
