// Verifies an event log by reading all of it. A damaged page can crash the process, so the provisioner runs this in a
// child process through inspect.ts.

import { messageOf } from '../../../../../../shared/errors.ts';
import { LmdbFile } from '../lmdb-file.ts';
import { LmdbStore } from '../lmdb-store.ts';
import { ForeignLogError, isDamage, validateOrigin } from '../origin.ts';
import type { InspectionResult } from './result.ts';

/** @throws any error that does not prove corruption */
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
    if (error instanceof ForeignLogError) return { kind: 'FOREIGN', why: error.message };
    if (!isDamage(error)) throw error;
    return { kind: 'UNUSABLE', why: messageOf(error) };
  }
}
