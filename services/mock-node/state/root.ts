// Where the nodes' folders are: in the one that is given, or in memory.

import { mkdir } from 'node:fs/promises';
import { coalesceSyncs, diskFiles, type Files } from '../../../shared/agent/state/files.js';
import { MemoryFiles } from './memory-files.js';

export interface StateRoot {
  readonly directory: string;
  readonly files: Files;
}

/** Where nodes say that their files are, when these are in memory. */
const memoryDirectory = '/var/lib/slipway-node';

/**
 * @param directory undefined: nothing is written to a disk
 * @throws errors of the file system
 */
export async function openStateRoot(directory: string | undefined): Promise<StateRoot> {
  if (directory === undefined) return { directory: memoryDirectory, files: new MemoryFiles() };
  await mkdir(directory, { recursive: true, mode: 0o700 });
  return { directory, files: coalesceSyncs(diskFiles, directory) };
}
