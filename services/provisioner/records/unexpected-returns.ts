// Detects confirmed nodes that return to provisioning mode without an operator's request.

import type { Clock } from '../../../shared/async/clock.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { EventSink } from '../model/event.js';
import { isUnexpectedReturn } from './apply-event.js';
import type { NodeRecords } from './node-records.js';

/** Returns a sink that marks and logs the HOST_QUEUED event of such a node, and passes all events on to `next`. */
export function markUnexpectedReturns(
  next: EventSink,
  records: Pick<NodeRecords, 'get'>,
  log: Pick<Logger, 'warn'>,
  clock: Pick<Clock, 'now'>,
): EventSink {
  return {
    publish: (event) => {
      const record = event.type === 'HOST_QUEUED' ? records.get(event.identity) : undefined;
      if (
        event.type !== 'HOST_QUEUED' ||
        record?.confirmed === undefined ||
        !isUnexpectedReturn(record, event, clock.now())
      ) {
        next.publish(event);
        return;
      }
      log.warn(
        {
          event: 'unexpected_return',
          identity: event.identity,
          address: event.address,
          previous_address: record.address,
          confirmed_run_id: record.confirmed.runId,
          confirmed_at: new Date(record.confirmed.at).toISOString(),
        },
        'a confirmed node returned to provisioning mode without a request; check whether it was wiped or another machine uses its identity',
      );
      next.publish({ ...event, unexpectedReturn: true });
    },
  };
}
