// Describes a transaction's files and directories in the terms of the plan for the services.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type FileChange, owns, type Service } from '../../../shared/agent/services/change.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { isTemporaryName } from './file-transaction.ts';
import type { HookRun, Journal, Transaction } from './journal.ts';
import { lstatIfExists } from './paths.ts';

type Files = Pick<Transaction, 'changes' | 'displaced' | 'directories'>;

/**
 * Describes the files below the services' paths.
 *
 * @param isChanged returns true if the transaction's change at that index alters its file
 */
export function describeFiles(
  { changes, displaced, directories }: Files,
  journal: Journal,
  services: readonly Service[],
  isChanged: (change: Files['changes'][number], index: number) => boolean,
): Pick<HookRun, 'files' | 'vacant_paths'> {
  const delivered = new Set(journal.has_activated ? [...journal.created, ...(journal.replaced ?? [])] : []);
  const isOwned = (path: string) => services.some((service) => owns(service, path));
  const written = [...changes.entries()]
    .filter(([, { path }]) => isOwned(path))
    .map(
      ([index, change]): FileChange => ({
        path: change.path,
        existed: change.action !== 'CREATE',
        wasDelivered: delivered.has(change.path),
        isDelivered: change.action !== 'REMOVE' && change.original === undefined,
        isChanged: isChanged(change, index),
      }),
    );
  const removed = journal.created
    .filter((path) => isOwned(path) && displaced.some((obstacle) => isWithin(path, obstacle)))
    .map(
      (path): FileChange => ({
        path,
        existed: true,
        wasDelivered: true,
        isDelivered: false,
        isChanged: true,
      }),
    );
  const paths = new Set(services.flatMap((service) => service.paths));
  return {
    files: [...written, ...removed],
    vacant_paths: [...paths].filter((path) => ignoreErrors(() => isVacant(path, directories, journal))),
  };
}

/** A directory that Slipway created for an earlier configuration can hold the files of the machine's own daemon by now. */
function isVacant(path: string, created: readonly string[], journal: Journal): boolean {
  if (created.includes(path) || lstatIfExists(path) === undefined) return true;
  if (journal.created_directories?.includes(path) !== true) return false;
  return readdirSync(path).every(
    (name) => isTemporaryName(name) || isVacant(join(path, name), created, journal),
  );
}
