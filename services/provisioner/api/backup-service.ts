// Implements slipway.provisioner.v1.BackupService.

import { status } from '@grpc/grpc-js';
import {
  type BackupServiceServer,
  BackupServiceService,
  type RecordBackupRequest,
} from '../../../shared/gen/slipway/provisioner/v1/backup.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import { serverStream, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import type { Runtime } from '../model/runtime.ts';
import type { BackupProbe } from '../monitoring/problems/backup-probe.ts';
import { StoreError } from '../state/store/log-store.ts';
import type { SnapshotSink } from '../state/store/snapshot/format.ts';
import { callerOf } from './control-status.ts';
import { served } from './rpcs.ts';

export interface BackupServiceOptions extends Pick<Runtime, 'log' | 'events'> {
  readonly stores: { export(sink: SnapshotSink): Promise<void> };
  readonly records: { flushBriefly(): Promise<void> };
  readonly backups: Pick<BackupProbe, 'record'>;
}

const maxAgeMs = 7 * 86_400_000;

export function backupService(options: BackupServiceOptions): ServedService {
  const { stores, records, backups, events, log } = options;
  const implementation: BackupServiceServer = {
    exportStore: serverStream(
      log,
      async (_request, context, write) => {
        // The event comes first, because a caller that cancels has also received data.
        events.publish({ type: 'STORE_EXPORTED', by: callerOf(context) });
        await records.flushBriefly();
        await stores.export((data) => write({ data })).catch((cause) => throwUnavailable('read', cause));
      },
      { buffered: false },
    ),
    recordBackup: unary(log, async ({ age }: RecordBackupRequest) => {
      const ageMs = fromDuration(age);
      if (!(ageMs >= 0 && ageMs <= maxAgeMs)) throw invalidField('age', 'expected 0 to 7 days');
      await backups.record(ageMs).catch((cause) => throwUnavailable('write', cause));
      return {};
    }),
  };
  return served(BackupServiceService, implementation);
}

function throwUnavailable(verb: 'read' | 'write', cause: unknown): never {
  if (!(cause instanceof StoreError)) throw cause;
  const message = `cannot ${verb} the store: ${cause.message}`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
}
