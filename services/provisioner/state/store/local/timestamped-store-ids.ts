// Reads the rollouts in a data_dir of 0.4.0, whose `storeId` is the log's ID followed by its folder's creation time.

import * as z from 'zod';
import { type KeyedRow, toEntry } from '../keyed-rows.ts';
import type { SpaceName } from '../keyed-store.ts';
import { birthTimeOf } from './copy-id.ts';
import { logFolderOf } from './open.ts';

const space: SpaceName = 'rollouts';
const stampedSchema = z.looseObject({ storeId: z.string() });

/** Returns a function that removes the time. A rollout with another time comes from a copy, and stays restored. */
export function storeIdConverter(dataDir: string, logId: string): (row: KeyedRow) => KeyedRow {
  const timestampedId = `${logId}/${birthTimeOf(logFolderOf(dataDir))}`;
  return (row) => {
    if (row.space !== space) return row;
    const rollout = stampedSchema.safeParse(toEntry(row).value).data;
    if (rollout?.storeId !== timestampedId) return row;
    return { ...row, value: JSON.stringify({ ...rollout, storeId: logId }) };
  };
}
