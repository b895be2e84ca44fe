// Restores a backup into a temporary directory, checks that its site would work, and removes the directory.

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import {
  inspectRestore,
  type RestoreInspection,
} from '../../../services/provisioner/offline/inspect-restore.ts';
import type { InspectionContext, Settings } from '../../../services/provisioner/offline/inspect-site.ts';
import { type Progress, pendingFiles } from '../../../services/provisioner/offline/restore.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { CommandError } from '../../command-error.ts';
import type { Terminal } from '../../terminal.ts';
import { archivePaths, type Manifest } from '../backup/archive.ts';
import { type Decryption, readArchive } from '../backup/read-archive.ts';
import { createStaging, removeAbandonedStaging } from '../backup/staging.ts';
import { type CheckResult, checkSite, type SiteView } from '../checks/check-site.ts';
import { sitePaths } from '../file-table.ts';
import { isSite, layoutOf, systemDirectory } from '../layout.ts';

interface ProvisionerFacts extends RestoreInspection {
  /** The `site` setting. */
  readonly name: string;
  readonly usesVault: boolean;
}

export interface DryRun extends CheckResult<ProvisionerFacts> {
  readonly manifest: Manifest;
}

/** @throws CommandError if the archive is damaged; the reason of the progress's signal */
export async function dryRunRestore(
  file: string,
  decryption: Decryption | undefined,
  terminal: Terminal,
  progress: Progress,
): Promise<DryRun> {
  const parent = resolve(terminal.env.TMPDIR || tmpdir());
  removeAbandonedStaging(parent, terminal);
  const staging = createStaging(parent);
  try {
    const manifest = await readArchive(file, staging, progress.step('Unpacking the archive'), decryption);
    if (!isSite(withDirectories(staging, manifest)))
      throw new CommandError(`cannot use ${file}: it has no ${sitePaths.provisioner}`);
    const result = await checkSite(
      createSandbox(staging, manifest),
      terminal,
      progress,
      (settings, context) => inspectProvisioner(staging, settings, context),
    );
    progress.signal?.throwIfAborted();
    return { manifest, ...result };
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Creates the site's empty directories, and returns its path. */
function withDirectories(staging: string, { directories }: Manifest): string {
  for (const { path } of directories) mkdirSync(join(staging, path), { recursive: true });
  return join(staging, archivePaths.site);
}

/** Gives the site its original path below a root, into which every path leads, so that no setting names a live file. */
function createSandbox(staging: string, manifest: Manifest): SiteView {
  const unpacked = join(staging, archivePaths.site);
  const root = join(staging, 'root');
  const original = layoutOf(unpacked) === 'compose' ? systemDirectory : resolve(manifest.directory);
  const site = resolve(root + original);
  mkdirSync(dirname(site), { recursive: true });
  renameSync(unpacked, site);
  const hostPathOf = (path: string) => (isWithin(resolve(path), root) ? resolve(path) : root + resolve(path));
  return { root, site, hostPathOf };
}

async function inspectProvisioner(
  staging: string,
  settings: Settings,
  context: InspectionContext,
): Promise<ProvisionerFacts> {
  // The archive's store already has the name of a pending restore's snapshot.
  writeFileSync(join(staging, pendingFiles.request), JSON.stringify({ id: 'dry_run' }));
  const paths = { pendingRestore: staging, dataDir: join(staging, 'data') };
  const inspection = await inspectRestore(settings, paths, context);
  const names = inspection.store && inspection.store.boundNames + inspection.store.retiredNames;
  if (names === 0 && settings.empty_store === 'closed')
    context.warn(
      'the backup has no names; if the site has had any, use a backup from before its store was lost',
    );
  return { ...inspection, name: settings.site, usesVault: settings.certificates.vault.url !== undefined };
}
