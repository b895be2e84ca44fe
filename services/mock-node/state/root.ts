// Opens the parent directory of the nodes' folders, on disk or in memory.

import { mkdir } from 'node:fs/promises';
import { coalesceSyncs, diskFiles, type Files } from '../../../shared/agent/state/files.ts';
import { MemoryFiles } from './memory-files.ts';

export interface StateRoot {
  readonly directory: string;
  readonly files: Files;
}

/** The directory that nodes report when their files are in memory. */
const memoryDirectory = '/var/lib/slipway-node';

/**
 * @param directory undefined keeps all state in memory
 * @throws file system errors
 */
export async function openStateRoot(directory: string | undefined): Promise<StateRoot> {
  if (directory === undefined) return { directory: memoryDirectory, files: new MemoryFiles() };
  await mkdir(directory, { recursive: true, mode: 0o700 });
  return { directory, files: coalesceSyncs(diskFiles, directory) };
}
