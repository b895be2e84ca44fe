// Reads the revocations in a site's store directly, for a provisioner that does not answer.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pendingRestoreFolder } from '../../services/provisioner/config.ts';
import { pendingFiles } from '../../services/provisioner/offline/restore.ts';
import {
  readStoredRevocations,
  type StoredRevocations,
} from '../../services/provisioner/offline/revocations.ts';
import { markAsRun } from '../../services/provisioner/offline/run-marker.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import type { Terminal } from '../terminal.ts';
import { storeOf } from './backup/site-store.ts';
import { sitePaths } from './file-table.ts';
import { isOnKubernetes, layoutOf, siteFile } from './layout.ts';
import { readEnrolment } from './settings.ts';

export interface StoreReading {
  /** Undefined if the site has no store. */
  readonly revocations: StoredRevocations | undefined;
  /** Set if the store is no evidence that nothing else was revoked. */
  readonly whyIncomplete: string | undefined;
}

/** Why a store is no evidence until a person has opened it. */
export const unopenedStores = {
  new: 'it is new and has not been opened, so it may replace a lost one',
  restored: 'it appears to be restored and not yet opened, so it may lack later revocations',
} as const;

/** @throws if the store is out of this command's reach, damaged or unreadable */
export async function readStoreDirectly(
  site: string,
  terminal: Pick<Terminal, 'env' | 'err'>,
): Promise<StoreReading> {
  if (isOnKubernetes(site)) throw new Error('it is in the Kubernetes cluster');
  const store = storeOf(site, terminal);
  if (store.url === undefined && layoutOf(site) === 'compose') throw new Error('it is on a Compose volume');
  const revocations = await readStoredRevocations(store);
  return { revocations, whyIncomplete: whyIncomplete(site, store.dataDir, revocations, terminal.env) };
}

/** Returns true if the site's directory proves that its provisioner has never started. */
export function hasNeverHadStore(site: string, terminal: Pick<Terminal, 'env' | 'err'>): boolean {
  const store = ignoreErrors(() => storeOf(site, terminal));
  return store !== undefined && store.url === undefined && hasNeverRun(site, store.dataDir);
}

/** Records that the site's provisioner has answered. It may run on another host, and leave no trace in this directory. */
export async function noteThatSiteRuns(site: string): Promise<void> {
  if (!isInContainers(site)) await markAsRun(site);
}

function whyIncomplete(
  site: string,
  dataDir: string,
  stored: StoredRevocations | undefined,
  env: Terminal['env'],
): string | undefined {
  if (awaitsRestore(site, stored)) return 'a restore waits for the provisioner to load it';
  if (stored === undefined) return hasNeverRun(site, dataDir) ? undefined : 'it is missing or empty';
  const enrolment = readEnrolment(site, env);
  if (stored.isRestored && enrolment.node_keys !== 'off') return unopenedStores.restored;
  return enrolment.empty_store === 'closed' && !stored.hasEnrolment ? unopenedStores.new : undefined;
}

/** A container cannot delete a restore that it has loaded. */
function awaitsRestore(site: string, stored: StoredRevocations | undefined): boolean {
  const folder = siteFile(site, pendingRestoreFolder);
  if (!existsSync(folder)) return false;
  const request = join(folder, pendingFiles.request);
  const id = ignoreErrors(() => String(JSON.parse(readTextFile(request, maxFileBytes.configuration)).id));
  return id === undefined || id !== stored?.restoreId;
}

/** Only a provisioner whose data_dir is in the site's directory is sure to have left the marker there. */
function hasNeverRun(site: string, dataDir: string): boolean {
  if (isInContainers(site) || !isWithin(dataDir, site)) return false;
  return !existsSync(dataDir) && !existsSync(siteFile(site, sitePaths.runMarker));
}

function isInContainers(site: string): boolean {
  return layoutOf(site) === 'compose' || isOnKubernetes(site);
}
