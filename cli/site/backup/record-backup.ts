// Reports a saved backup to the provisioner, so that it ends the problem BACKUP_OVERDUE.

import { BackupServiceService } from '../../../shared/gen/slipway/provisioner/v1/backup.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { CommandError } from '../../command-error.ts';
import { withProvisioner } from '../../connection/connect.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import type { Terminal } from '../../terminal.ts';

/**
 * Only warns if it fails, because the backup is complete.
 *
 * @param startedAt the value of `performance.now()` before the store was read
 */
export async function recordBackup(
  connection: ConnectionOptions,
  startedAt: number,
  terminal: Terminal,
): Promise<void> {
  try {
    await withProvisioner(connection, terminal, ({ call }) =>
      call(BackupServiceService.recordBackup, { age: toDuration(Math.ceil(performance.now() - startedAt)) }),
    );
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    terminal.err(`warning: the backup is saved, but the site has not recorded it: ${error.message}\n`);
  }
}
