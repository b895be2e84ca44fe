// Unpacks a backup into a site's directory and loads its store. A failure puts everything back.
//
// A stop signal counts as a failure, unless the store is already being committed. A crash can leave the staging directory,
// the restored files, pending-restore and data_dir/restore.new, all of which a second restore with --force replaces. The
// disk must hold the unpacked backup, and the new store beside the old one. A move from a data_dir to another store needs
// a second copy of the snapshot, because the old store's entries are merged into it.

import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseDocument } from 'yaml';
import { pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import {
  addRestoreId,
  loadPendingRestore,
  mergeIntoSnapshot,
  type Progress,
  pendingFiles,
  type Restored,
  type RestoreRequest,
  type RestoreTarget,
  readUrlFile,
  SnapshotFile,
} from '../../../services/provisioner/offline/restore.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import type { Terminal } from '../../terminal.ts';
import type { Readers } from '../access/grant.ts';
import { archivePaths, type Manifest } from '../backup/archive.ts';
import { type Decryption, readArchive } from '../backup/read-archive.ts';
import { storeOf } from '../backup/site-store.ts';
import { createStaging } from '../backup/staging.ts';
import { type Service, services, siteDirectories, sitePaths } from '../file-table.ts';
import { recordKey } from '../kubernetes/key-record.ts';
import { isOnKubernetes, isSite, layoutOf, placeOf, siteFile } from '../layout.ts';
import { type AssumeOption, siteRevocations } from '../revocations.ts';
import { adoptProject } from '../runtime/compose-project.ts';
import { createKubernetesFiles } from '../runtime/kubernetes.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { isPublishing } from '../settings.ts';
import { FileSwap } from './file-swap.ts';
import { keepSecretsKey } from './keep-secrets-key.ts';
import { keepNewerCas, type NewerCas } from './newer-cas.ts';
import { relocateSite } from './relocate.ts';
import {
  inspectReplacedSite,
  keepOperators,
  keepOwnFiles,
  keepRevokedTokens,
  replacedEntries,
} from './replaced-site.ts';

export interface RestoreOptions extends AssumeOption {
  readonly systemd?: true;
  readonly compose?: true;
  readonly kubernetes?: true;
  readonly force?: true;
  readonly clusterUrlFile?: string;
  /** False for `--no-cluster`. */
  readonly cluster: boolean;
  /** Set if the archive is encrypted. */
  readonly decryption?: Decryption | undefined;
}

export interface RestoredSite {
  readonly id: string;
  readonly manifest: Manifest;
  readonly runtime: Runtime;
  /** The access that the services had in the original, by the files' new paths. */
  readonly readers: Readers;
  readonly newerCas: NewerCas;
  /** Undefined if the provisioner has yet to load it. */
  readonly store: string | undefined;
  /** The places of the replaced files and the replaced store. */
  readonly kept: readonly string[];
}

interface RestoreJob {
  readonly id: string;
  readonly file: string;
  readonly site: string;
  readonly staging: string;
  /** Receives the replaced files. */
  readonly aside: string;
  readonly options: RestoreOptions;
  readonly terminal: Terminal;
  readonly progress: Progress;
}

type StagedFiles = Pick<RestoredSite, 'runtime' | 'readers'>;

/** @param site an absolute path */
export async function restoreSite(
  file: string,
  site: string,
  options: RestoreOptions,
  terminal: Terminal,
  progress: Progress,
): Promise<RestoredSite> {
  const variable = ['SLIPWAY_CLUSTER_URL', 'SLIPWAY_CLUSTER_URL_FILE'].find((name) => terminal.env[name]);
  if (variable !== undefined && choosesStore(options))
    throw new UsageError(`${variable} would override the chosen store; unset it`);
  const id = newRestoreId(terminal.now());

  const aside = join(site, siteDirectories.replaced, id);
  const creation = new FileSwap(site, aside);
  try {
    creation.makeDirectory(site, 0o755);
    // Renames need the site's own file system.
    const staging = createStaging(site);
    const job: RestoreJob = { id, file, site, staging, aside, options, terminal, progress };
    return await restoreStaged(job).finally(() => rmSync(staging, { recursive: true, force: true }));
  } catch (error) {
    creation.undo();
    throw error;
  }
}

/** Returns a unique ID, which names the copies of the replaced files and store. */
export function newRestoreId(now: Date): string {
  return `${now.toISOString().replace(/\D/g, '').slice(0, 14)}_${randomBytes(3).toString('hex')}`;
}

async function restoreStaged(job: RestoreJob): Promise<RestoredSite> {
  const { id, file, site, staging, aside, options, terminal, progress } = job;
  const manifest = await readArchive(
    file,
    staging,
    progress.step('Unpacking the archive'),
    options.decryption,
  );
  const oldStore = isSite(site) ? await inspectReplacedSite(site, terminal) : undefined;
  const oldFiles = await replacedEntries(site);
  const staged = join(staging, archivePaths.site);
  const keyWarning = await keepSecretsKey({ site, staging, from: manifest.directory, progress });
  const files = await stageFiles(job, manifest);
  const revocations = siteRevocations(staged, terminal, {
    sites: [site, staged],
    connections: () => [],
    assumeNotRevoked: options.assumeNotRevoked,
  });
  const newerCas = await keepNewerCas(site, staged, terminal.now(), revocations);
  await keepOperators(site, staged, terminal.err);
  await prepareSnapshot(job, files.runtime, oldStore);
  const pending = stageStore(staging, { id, force: options.force === true });
  const swap = new FileSwap(site, aside);
  let loaded: Restored | undefined;
  try {
    if (existsSync(siteFile(site, siteDirectories.certificates)) || isSite(site)) swap.adoptOwners(staged);
    for (const name of oldFiles) swap.remove(name);
    // The store comes first, so that a crash cannot leave a site that starts without it.
    swap.makeDirectory(join(site, pending, '..'), 0o755);
    await swap.install(staged, pending);
    await swap.install(staged);
    if (!isInContainers(files.runtime))
      loaded = await loadPendingRestore(join(site, pending), storeOf(site, terminal), progress);
  } catch (error) {
    swap.undo();
    throw error;
  }
  if (keyWarning !== undefined) terminal.err(`warning: ${printable(keyWarning)}\n`);
  if (loaded !== undefined) rmSync(join(site, pendingRestoreFolder), { recursive: true });
  return {
    ...files,
    id,
    manifest,
    newerCas,
    store: loaded?.store,
    kept: [aside].filter(existsSync).concat(loaded?.replaced ?? []),
  };
}

/** Merges an old store that the load will not see into the snapshot, and validates a snapshot that is loaded later. */
async function prepareSnapshot(
  job: RestoreJob,
  runtime: Runtime,
  old: RestoreTarget | undefined,
): Promise<void> {
  const { staging, progress } = job;
  const path = join(staging, archivePaths.store);
  const isLoadedLater = isInContainers(runtime);
  if (old !== undefined && (isLoadedLater || newDataDir(job) !== old.dataDir))
    await mergeIntoSnapshot(path, old, progress);
  else if (isLoadedLater) await new SnapshotFile(path).validate(progress.step('Checking the store'));
  // The pod that loads the snapshot chooses an ID of its own.
  if (runtime === 'kubernetes') await addRestoreId(path, job.id);
}

/** Returns the place of the restored site's embedded store, if it has one and its settings can be read. */
function newDataDir({ site, staging, terminal }: RestoreJob): string | undefined {
  const staged = join(staging, archivePaths.site);
  const store = ignoreErrors(() => storeOf(staged, terminal));
  if (store === undefined || store.url !== undefined) return undefined;
  return isWithin(store.dataDir, staged) ? join(site, relative(staged, store.dataDir)) : store.dataDir;
}

/** Adapts the unpacked site to its new place. */
async function stageFiles(
  { file, staging, site, options, terminal }: RestoreJob,
  { directory: from, directories, files }: Manifest,
): Promise<StagedFiles> {
  for (const { path, mode } of directories) {
    mkdirSync(join(staging, path), { recursive: true });
    chmodSync(join(staging, path), mode | 0o700);
  }
  for (const { path, mode } of files) chmodSync(join(staging, path), mode);
  const staged = join(staging, archivePaths.site);
  if (!isSite(staged)) throw new CommandError(`cannot use ${file}: it has no ${sitePaths.provisioner}`);
  const wasCompose = layoutOf(staged) === 'compose';
  const runtime = chooseRuntime(options, site, staged);
  if (runtime === 'kubernetes' && choosesStore(options))
    throw new UsageError(
      `--cluster-url-file and --no-cluster do not apply on Kubernetes; choose the store with postgres.secret in ${sitePaths.helmValues}`,
    );
  if (runtime === 'kubernetes' && !isPublishing(staged))
    throw new CommandError(
      `cannot restore ${file} to Kubernetes: its site does not publish its profiles. See "Switch a site" in docs/reference/profiles.md, and then take a new backup.`,
    );
  keepOwnFiles(site, staged);
  const { place, unmounted } = await relocateSite(staged, { from, to: site, runtime });
  for (const name of unmounted)
    terminal.err(
      `warning: no container sees ${printable(name)}; move it to provisioner/ if the helper or a profile reads it\n`,
    );
  // The replaced site's volume has its retirements, and a copy in another directory must not share the original's.
  if (runtime === 'compose') await adoptProject(staged, site, wasCompose && from === site);
  if (choosesStore(options)) setDatabase(staged, options.clusterUrlFile);
  keepRevokedTokens(site, staged);
  // The staged site may have gained provisioner/ only now.
  if (runtime === 'compose') keepOwnFiles(site, staged);
  if (runtime === 'kubernetes') {
    await createKubernetesFiles(staged);
    await recordKey(staged, site);
  } else rmSync(join(staged, sitePaths.kubernetesMarker), { force: true });
  const readers = new Map<string, readonly Service[]>();
  for (const entry of [...directories, ...files]) {
    const name = relative(archivePaths.site, entry.path);
    // Without a record, each container is taken to have read its own directory.
    const ofMount = services.filter((service) => wasCompose && name.startsWith(`${service}/`));
    readers.set(place(name), entry.readers ?? ofMount);
  }
  return { runtime, readers };
}

/** Without an option, the replaced site decides, and then the backup. */
function chooseRuntime(options: RestoreOptions, site: string, staged: string): Runtime {
  if (options.systemd) return 'systemd';
  if (options.compose) return 'compose';
  if (options.kubernetes) return 'kubernetes';
  for (const directory of [site, staged]) {
    if (layoutOf(directory) === 'compose') return 'compose';
    if (isOnKubernetes(directory)) return 'kubernetes';
  }
  return 'manual';
}

/** This command cannot reach the store of such a site. */
function isInContainers(runtime: Runtime): boolean {
  return runtime === 'compose' || runtime === 'kubernetes';
}

/** Returns the folder of the pending restore, relative to the site. */
function stageStore(staging: string, request: RestoreRequest): string {
  const staged = join(staging, archivePaths.site);
  const name = placeOf(pendingRestoreFolder, layoutOf(staged));
  mkdirSync(join(staged, name), { mode: 0o700 });
  renameSync(join(staging, archivePaths.store), join(staged, name, pendingFiles.snapshot));
  writeFileSync(join(staged, name, pendingFiles.request), JSON.stringify(request), { mode: 0o600 });
  return name;
}

function choosesStore({ cluster, clusterUrlFile }: RestoreOptions): boolean {
  return !cluster || clusterUrlFile !== undefined;
}

/** @param urlFile undefined for a single provisioner */
function setDatabase(staged: string, urlFile: string | undefined): void {
  const [path, copy] = [siteFile(staged, sitePaths.provisioner), 'cluster.url'];
  const document = parseDocument(readTextFile(path, maxFileBytes.configuration));
  if (urlFile === undefined) document.delete('cluster');
  else {
    rmSync(siteFile(staged, copy), { force: true });
    writeFileSync(siteFile(staged, copy), `${readUrlFile(urlFile)}\n`, { mode: 0o600 });
    document.set('cluster', { ...document.toJS().cluster, url: undefined, url_file: copy });
  }
  writeFileSync(path, String(document));
}
