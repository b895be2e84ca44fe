// The `slipway kubernetes load-store` command, which runs in the provisioner's pod during a restore.

import { createWriteStream, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { Command } from 'commander';
import {
  loadPendingRestore,
  type Progress,
  pendingFiles,
  type Restored,
  type RestoreTarget,
  StoreExistsError,
} from '../../../services/provisioner/offline/restore.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { metered } from '../../files/streams.ts';
import { assertWithinLimits } from '../../site/backup/limits.ts';
import { cancelOnStop, withProgress } from '../../site/backup/progress.ts';
import { storeOf } from '../../site/backup/site-store.ts';
import { createStaging, removeAbandonedStaging } from '../../site/backup/staging.ts';
import { newRestoreId } from '../../site/restore/restore-site.ts';
import type { Terminal } from '../../terminal.ts';

const usage = `Run it in the provisioner's pod while the chart has restore=true, with the file that "slipway restore" has left:
  kubectl exec -i slipway-provisioner-0 -- slipway kubernetes load-store <pending-restore/store.jsonl`;

export function defineLoadStore(kubernetes: Command, terminal: Terminal): void {
  kubernetes
    .command('load-store')
    .description("Load a backup's store from standard input into a pod's volume or database")
    .option('--force', 'replace an existing store, and keep a copy of it')
    .addHelpText('after', `\n${usage}`)
    .action(async ({ force }: { readonly force?: true }) => {
      const settings = terminal.env.SLIPWAY_CONFIG;
      if (!settings) throw new UsageError(`load-store needs the pod's SLIPWAY_CONFIG. ${usage}`);
      const target = storeOf(dirname(settings), terminal);
      removeAbandonedStaging(target.dataDir, terminal);
      const loaded = await withProgress(terminal, (output, shown) =>
        cancelOnStop(output, shown, (progress) => loadInput(target, force === true, output, progress)),
      );
      if (loaded?.replaced !== undefined) terminal.out(`The replaced store is kept in ${loaded.replaced}.\n`);
      terminal.out(
        'Loaded the store. To start the site, delete pending-restore, apply the Secrets again, and upgrade the release with restore=false.\n',
      );
    });
}

/** Copies the input to a file, because a restore reads it more than once. */
async function loadInput(
  target: RestoreTarget,
  force: boolean,
  terminal: Terminal,
  progress: Progress,
): Promise<Restored | undefined> {
  const staging = createStaging(target.dataDir);
  try {
    const report = progress.step('Receiving the store');
    const input = metered(terminal.openInput(), (storeBytes) => {
      assertWithinLimits({ storeBytes });
      report(storeBytes);
    });
    const file = createWriteStream(join(staging, pendingFiles.snapshot));
    await pipeline(input, file, { signal: progress.signal });
    if (file.bytesWritten === 0) throw new UsageError(`load-store received no input. ${usage}`);
    const request = { id: newRestoreId(terminal.now()), force };
    writeFileSync(join(staging, pendingFiles.request), JSON.stringify(request));
    return await loadPendingRestore(staging, target, progress);
  } catch (cause) {
    if (!(cause instanceof StoreExistsError)) throw cause;
    const advice = 'to replace it and keep a copy, repeat load-store with --force';
    throw new CommandError(`${cause.store} already has a store; ${advice}`, { cause });
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}
