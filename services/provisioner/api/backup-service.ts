// Implements slipway.provisioner.v1.BackupService.

import { status } from '@grpc/grpc-js';
import {
  type BackupServiceServer,
  BackupServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/backup.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { serverStream } from '../../../shared/grpc/server/handler.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { EventSink } from '../model/event.js';
import { StoreError } from '../store/log-store.js';
import type { SnapshotSink } from '../store/snapshot/format.js';
import { callerOf } from './control-status.js';
import { served } from './rpcs.js';

export interface BackupServiceOptions {
  readonly stores: { export(sink: SnapshotSink): Promise<void> };
  readonly records: { flushBriefly(): Promise<void> };
  readonly events: EventSink;
  readonly log: Logger;
}

export function backupService({ stores, records, events, log }: BackupServiceOptions): ServedService {
  const implementation: BackupServiceServer = {
    exportStore: serverStream(
      log,
      async (_request, context, write) => {
        // The event comes first, because a caller that cancels has also received data.
        events.publish({ type: 'STORE_EXPORTED', by: callerOf(context) });
        await records.flushBriefly();
        await stores
          .export((data) => write({ data }))
          .catch((cause: unknown) => {
            if (!(cause instanceof StoreError)) throw cause;
            const message = `cannot read the store: ${cause.message}`;
            throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
          });
      },
      { buffered: false },
    ),
  };
  return served(BackupServiceService, implementation);
}
