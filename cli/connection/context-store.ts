// Changes the saved contexts.

import { mkdir, rm } from 'node:fs/promises';
import type { Context, Contexts } from '../../client/contexts.ts';
import { writeAtomically } from '../files/write.ts';

/**
 * Saves a context, and makes it the current one if there is none.
 *
 * @param force allows replacing a context of the same name
 * @param restoreId limits the context's changes to the site that this restore has created
 * @returns true if the context is the current one
 */
export async function saveContext(
  contexts: Contexts,
  name: string,
  context: Context,
  force: boolean,
  restoreId?: string,
): Promise<boolean> {
  const path = contexts.fileOf(name);
  await mkdir(contexts.directory, { recursive: true, mode: 0o700 });
  const restoreFile = contexts.restoreFileOf(name);
  // This order never leaves a copy's context without its limit.
  if (restoreId !== undefined)
    await writeAtomically({ path: restoreFile, text: `${restoreId}\n`, isPrivate: true }, true);
  await writeAtomically({ path, text: `${JSON.stringify(context, null, 2)}\n`, isPrivate: true }, force);
  if (restoreId === undefined) await rm(restoreFile, { force: true });
  if (contexts.currentName() === undefined) await useContext(contexts, name);
  return contexts.currentName() === name;
}

export function useContext(contexts: Contexts, name: string): Promise<void> {
  return writeAtomically({ path: contexts.currentFile, text: `${name}\n`, isPrivate: true }, true);
}

/** Removing the current context leaves none selected, so that no command goes to another site by surprise. */
export async function removeContext(contexts: Contexts, name: string): Promise<void> {
  const isCurrent = contexts.currentName() === name;
  if (!isCurrent && !contexts.names().includes(name)) throw contexts.notFound(name);
  if (isCurrent) await rm(contexts.currentFile, { force: true });
  await rm(contexts.fileOf(name), { force: true });
  await rm(contexts.restoreFileOf(name), { force: true });
}
