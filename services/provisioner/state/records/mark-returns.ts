// Marks a node's return to provisioning mode as requested by an operator, or as unexpected.

import type { EventSink } from '../../model/event.ts';
import { returnRequester } from '../../model/node-past.ts';
import type { Runtime } from '../../model/runtime.ts';
import { isUnexpectedReturn } from './apply-event.ts';
import type { NodeRecords } from './node-records.ts';

/** Returns a sink that marks HOST_QUEUED events, logs unexpected returns, and passes all events on. */
export function markReturns(
  { events: next, log, clock }: Pick<Runtime, 'events' | 'log' | 'clock'>,
  records: Pick<NodeRecords, 'get'>,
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
