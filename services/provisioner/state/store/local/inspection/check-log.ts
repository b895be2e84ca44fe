// Verifies an event log by reading all of it. A damaged page can crash the process, so the provisioner runs this in a
// child process through inspect.ts.

import { messageOf } from '../../../../../../shared/errors.ts';
import { matchesChecksum } from '../../event-checksum.ts';
import { firstOf, RecordError } from '../../record.ts';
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
      if (file.isEmpty) return { kind: 'SOUND' };
      const store = new LmdbStore(file, validateOrigin(file.readOrigin(), site));
      return { kind: 'SOUND', damaged: await findDamagedEvents(store) };
    } finally {
      await file.close();
    }
  } catch (error) {
    if (error instanceof ForeignLogError) return { kind: 'FOREIGN', why: error.message };
    if (!isDamage(error)) throw error;
    return { kind: 'UNUSABLE', why: messageOf(error) };
  }
}

/** Returns the damaged events, each of which costs only itself. @throws RecordError if the log's structure is damaged */
async function findDamagedEvents(store: LmdbStore): Promise<number[]> {
  const damaged: number[] = [];
  for (const { item, isIndexed } of store.scan()) {
    let isDamaged = item.kind === 'GAP' ? item.isDamaged : matchesChecksum(item) === false;
    // Decoding is slow, so an event without a checksum is decoded only to learn whether it or the index is wrong.
    if (!isIndexed && item.kind === 'EVENT')
      isDamaged = !(await import('../../damaged-events.ts')).isIntact(item);
    if (isDamaged) damaged.push(firstOf(item));
    else if (!isIndexed) throw new RecordError(`the per-node index lacks event ${firstOf(item)}`);
  }
  return damaged;
}
