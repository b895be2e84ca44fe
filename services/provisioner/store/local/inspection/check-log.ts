// Verifies an event log by reading all of it. A damaged page can crash the process, so the provisioner runs this in a
// child process through inspect.ts.

import { LmdbFile } from '../lmdb-file.js';
import { LmdbStore } from '../lmdb-store.js';
import { isDamage, validateOrigin } from '../origin.js';
import type { InspectionResult } from './result.js';

/** @throws the system error if the file cannot be accessed */
export async function checkLog(folder: string, site: string): Promise<InspectionResult> {
  try {
    const file = new LmdbFile(folder);
    try {
      if (file.isOpenElsewhere()) return { kind: 'TAKEN' };
      if (!file.isEmpty) new LmdbStore(file, validateOrigin(file.readOrigin(), site)).verify();
      return { kind: 'SOUND' };
    } finally {
      await file.close();
    }
  } catch (error) {
    if (!isDamage(error)) throw error;
    return { kind: 'UNUSABLE', why: error instanceof Error ? error.message : String(error) };
  }
}
