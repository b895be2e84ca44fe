// Marks a node's return to provisioning mode as requested by an operator, or as unexpected.

import type { Clock } from '../../../../shared/async/clock.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { EventSink } from '../../model/event.js';
import { returnRequester } from '../../model/node-past.js';
import { isUnexpectedReturn } from './apply-event.js';
import type { NodeRecords } from './node-records.js';

/** Returns a sink that marks HOST_QUEUED events, logs unexpected returns, and passes all events on to `next`. */
export function markReturns(
  next: EventSink,
  records: Pick<NodeRecords, 'get'>,
  log: Pick<Logger, 'warn'>,
  clock: Pick<Clock, 'now'>,
): EventSink {
  return {
    publish: (event) => {
      if (event.type !== 'HOST_QUEUED') return next.publish(event);
      const record = records.get(event.identity);
      const requestedBy = returnRequester(record);
      if (requestedBy !== undefined) return next.publish({ ...event, requestedBy });
      if (record?.confirmed === undefined || !isUnexpectedReturn(record, event, clock.now()))
        return next.publish(event);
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
