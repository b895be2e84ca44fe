// Restores a backup into a temporary directory, checks that its site would work, and removes the directory.

import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { loadSettingsOnly } from '../../../services/provisioner/config.js';
import { type Inspection, inspectRestore } from '../../../services/provisioner/offline/inspect-restore.js';
import { type Progress, pendingFiles } from '../../../services/provisioner/offline/restore.js';
import { type Clock, systemClock } from '../../../shared/async/clock.js';
import type { ConfigSource } from '../../../shared/config/load.js';
import { ConfigError } from '../../../shared/config-error.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { CommandError } from '../../command-error.js';
import type { Terminal } from '../../terminal.js';
import { archivePaths, type Manifest } from '../backup/archive.js';
import { type Decryption, readArchive } from '../backup/read-archive.js';
import { createStaging, removeAbandonedStaging } from '../backup/staging.js';
import { type Service, sitePaths } from '../file-table.js';
import { isSite, layoutOf, siteFile, systemDirectory } from '../layout.js';
import { checkDiscoveryFiles } from './check-discovery.js';
import { checkKeys, type Findings } from './check-keys.js';

interface ProvisionerFacts extends Inspection {
  /** The `site` setting. */
  readonly name: string;
  readonly usesVault: boolean;
}

/** The messages name each file by its path in the original site. */
export interface DryRun {
  readonly manifest: Manifest;
  /** Undefined if the provisioner's settings are invalid. */
  readonly provisioner: ProvisionerFacts | undefined;
  /** The reasons why the backup would not give a working site. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

/** An unpacked backup. The site has its original path below `root`, which stands for the whole file system. */
interface Sandbox {
  readonly staging: string;
  readonly root: string;
  readonly site: string;
  /** Leads every path into `root`, so that no setting can name a file of the live site. */
  readonly hostPathOf: (path: string) => string;
}

interface Check extends Sandbox {
  readonly env: Terminal['env'];
  readonly clock: Clock;
  readonly findings: Findings;
  readonly progress: Progress;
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
    const result = await checkSite(createSandbox(staging, manifest), terminal, progress);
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

function createSandbox(staging: string, manifest: Manifest): Sandbox {
  const unpacked = join(staging, archivePaths.site);
  const root = join(staging, 'root');
  const original = layoutOf(unpacked) === 'compose' ? systemDirectory : resolve(manifest.directory);
  const site = resolve(root + original);
  mkdirSync(dirname(site), { recursive: true });
  renameSync(unpacked, site);
  const hostPathOf = (path: string) => (isWithin(resolve(path), root) ? resolve(path) : root + resolve(path));
  return { staging, root, site, hostPathOf };
}

async function checkSite(
  sandbox: Sandbox,
  terminal: Terminal,
  progress: Progress,
): Promise<Omit<DryRun, 'manifest'>> {
  const { root, site } = sandbox;
  const problems = new Set<string>();
  const warnings = new Set<string>();
  const findings: Findings = {
    fail: (problem) => {
      const isOutside = problem.replaceAll(`${site}/`, '').includes(`${root}/`);
      const note = isOutside ? ' (a backup has no files from outside the site)' : '';
      problems.add(problem.replaceAll(root, '') + note);
    },
    warn: (warning) => warnings.add(warning.replaceAll(root, '')),
  };
  const clock: Clock = { ...systemClock, now: () => terminal.now().getTime() };
  // Any other variable could override a setting.
  const env = { HOME: terminal.env.HOME };
  const check: Check = { ...sandbox, env, clock, findings, progress };
  const provisioner = await checkService(check, 'provisioner', (source) => checkProvisioner(check, source));
  if (existsSync(siteFile(site, sitePaths.discovery))) {
    await checkService(check, 'discovery', (source) => checkDiscoveryFiles(source, clock, findings.warn));
  } else findings.warn(`the backup has no ${sitePaths.discovery}, so discovery was not checked`);
  await checkKeys(site, clock.now(), findings);
  return { provisioner, problems: [...problems], warnings: [...warnings] };
}

/** Returns undefined, and reports the problems, if `work` finds the service's configuration invalid. */
async function checkService<T>(
  { site, env, hostPathOf, findings }: Check,
  service: Service,
  work: (source: ConfigSource) => Promise<T>,
): Promise<T | undefined> {
  try {
    return await work({ file: siteFile(site, sitePaths[service]), env, hostPathOf });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    for (const { path, message } of error.problems)
      findings.fail([sitePaths[service], path, message].filter(Boolean).join(': '));
    return undefined;
  }
}

async function checkProvisioner(check: Check, source: ConfigSource): Promise<ProvisionerFacts> {
  const { staging, site, hostPathOf, clock, findings, progress } = check;
  const settings = loadSettingsOnly(source);
  const program = settings.helper?.[0] ?? '';
  const helper = hostPathOf(program);
  if (program.startsWith('/') && isWithin(helper, site) && !existsSync(helper))
    findings.fail(`helper: ${helper} does not exist`);
  // The archive's store already has the name of a pending restore's snapshot.
  writeFileSync(join(staging, pendingFiles.request), JSON.stringify({ id: 'dry_run' }));
  const inspection = await inspectRestore(settings, {
    directory: site,
    hostPathOf,
    pendingRestore: staging,
    dataDir: join(staging, 'data'),
    clock,
    progress,
    ...findings,
  });
  const names = inspection.store && inspection.store.boundNames + inspection.store.retiredNames;
  if (names === 0 && settings.empty_store === 'closed')
    findings.warn(
      'the backup has no names; if the site has had any, use a backup from before its store was lost',
    );
  return { ...inspection, name: settings.site, usesVault: settings.certificates.vault.url !== undefined };
}
