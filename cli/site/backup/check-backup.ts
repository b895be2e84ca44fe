// Runs the checks of a dry run on a backup that is being written, and decides which faults make it unfit.
//
// The checks read the site's own files, so that no plaintext copy reaches the disk, but they see only those that the
// backup holds. A fault that a working site can have is only a warning: the site needs a file outside its directory,
// or its running provisioner needs environment variables. For example, a digest_key_file in /run/credentials causes a
// warning, and a deleted digest.key fails the backup.

import { randomUUID } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { inspectSite } from '../../../services/provisioner/offline/inspect-site.ts';
import type { ReadSpace } from '../../../services/provisioner/offline/inspected-entries.ts';
import type { Progress } from '../../../services/provisioner/offline/restore.ts';
import { messageOf } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import type { Terminal } from '../../terminal.ts';
import { checkSite, type Fault, type SiteView } from '../checks/check-site.ts';
import { sitePaths } from '../file-table.ts';
import { hostPathOf, siteFile } from '../layout.ts';
import type { SiteContents } from './site-contents.ts';

export interface CheckedBackup {
  readonly site: string;
  readonly contents: SiteContents;
  readonly readSpace: ReadSpace;
  /** When the provisioner started, in Unix milliseconds, if it served the store and has its secrets. */
  readonly workingSince: number | undefined;
}

export interface Verdict {
  /** The reasons why the backup would not give a working site. */
  readonly faults: readonly string[];
  readonly warnings: readonly string[];
}

/** Never rejects, because a site that breaks the checks must still be saved. */
export function checkBackup(backup: CheckedBackup, terminal: Terminal, progress: Progress): Promise<Verdict> {
  return findVerdict(backup, terminal, progress).catch((error: unknown) => ({
    faults: [`the checks could not finish: ${messageOf(error)}`],
    warnings: [],
  }));
}

async function findVerdict(backup: CheckedBackup, terminal: Terminal, progress: Progress): Promise<Verdict> {
  const { site, contents, readSpace } = backup;
  const found = await checkSite(viewOf(site, contents), terminal, progress, (settings, context) =>
    inspectSite(settings, readSpace, context),
  );
  const faults: string[] = [];
  const warnings = contents.linkedSecrets.map(
    (name) => `the backup lacks the secret ${name}, which is a link to another place; back that up yourself`,
  );
  for (const fault of found.faults) {
    if (fault.isOutside)
      warnings.push(
        `a restore also needs a file that the backup lacks, so back it up yourself. Without it: ${fault.message}`,
      );
    else if (isSolvedByEnvironment(fault, backup))
      warnings.push(
        `a restore also needs the services' environment variables, so the backup was checked only in part. Without them: ${fault.message}`,
      );
    else faults.push(fault.message);
  }
  return { faults, warnings };
}

function viewOf(site: string, { files, directories }: SiteContents): SiteView {
  const root = `/slipway-outside-${randomUUID()}`;
  const held = new Set(['', ...files, ...directories]);
  const toView = (servicePath: string) => {
    const path = hostPathOf(site, resolve(servicePath));
    if (isWithin(path, root) || held.has(relative(site, path))) return path;
    const isLost = isWithin(path, site) && !existsSync(path);
    return isLost ? path : join(root, path);
  };
  return { site, root, hostPathOf: toView };
}

/** The services have started with this very file, so it cannot be all of their settings. */
function isSolvedByEnvironment({ settingsOf }: Fault, { site, workingSince }: CheckedBackup): boolean {
  if (settingsOf === undefined || workingSince === undefined) return false;
  return statSync(siteFile(site, sitePaths[settingsOf])).ctimeMs < workingSince;
}
