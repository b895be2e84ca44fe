// Implements slipway.provisioner.v1.ProvisioningEventService.

import { status } from '@grpc/grpc-js';
import { TimeSlicer } from '../../../shared/async/time-slicer.ts';
import {
  type ListEventsRequest,
  ProvisioningEventServiceService,
  type WatchEventsRequest,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { serverStream, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import type { Runtime } from '../model/runtime.ts';
import { StoreError } from '../state/store/log-store.ts';
import { type ListedLog, listEvents } from './list-events.ts';
import { served } from './rpcs.ts';
import { EventWatches } from './watch-events.ts';

export interface EventsServiceOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly events: ListedLog;
}

export interface EventsService extends ServedService {
  /** Number of open watches. */
  readonly subscribers: number;
  close(): void;
}

const passThrough = (bytes: Buffer) => bytes;

/** The service definition without response serialisation: handlers return the bytes stored in the log. */
const definition = {
  watchEvents: { ...ProvisioningEventServiceService.watchEvents, responseSerialize: passThrough },
  listEvents: { ...ProvisioningEventServiceService.listEvents, responseSerialize: passThrough },
} as const;

/** Creates the event service. */
export function provisioningEventService(options: EventsServiceOptions): EventsService {
  const { events, clock, log } = options;
  const timeSlicer = new TimeSlicer(clock);
  const watches = new EventWatches({ log: events, clock, timeSlicer });
  return {
    ...served(definition, {
      watchEvents: serverStream<WatchEventsRequest, Buffer>(
        log,
        (request, { signal }, write) => withRpcErrors(() => watches.serve(request, signal, write)),
        { buffered: false },
      ),
      listEvents: unary(log, (request: ListEventsRequest, { signal }) =>
        withRpcErrors(() => listEvents({ log: events, clock, timeSlicer }, request, signal)),
      ),
    }),
    get subscribers() {
      return watches.open;
    },
    close: () => watches.close(),
  };
}

const unreadable = 'the event log is temporarily unreadable; try again';

/**
 * Maps a StoreError to UNAVAILABLE. The log is unreadable in a database outage, and while it is reopened after a failed write.
 */
async function withRpcErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    const details = { reason: 'LOG_UNREADABLE', retryAfterMs: 1000, cause: error };
    throw new RpcError(status.UNAVAILABLE, unreadable, details);
  }
}
