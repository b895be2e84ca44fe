// Defines events.head, which records how far the event log and the other files of data_dir have been written.
//
// A mark moves only after a write is durable, so a file that is behind its mark has lost acknowledged writes. A crash
// cannot cause that. For example, keyed.journal has position 41 after a revocation. If it has position 40 at the next
// start, it was cut short or replaced by an older copy. If it has half of a 42nd line, that write was torn.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { parseCheckedJson, toCheckedJson } from './checked-json.ts';

/** A cluster member's mark has only the log's ID and sequence number. */
export interface HighWaterMark {
  readonly logId: string;
  /** The sequence number of a committed event. */
  readonly last: number;
  /** Identifies the folder that the log was in. Undefined before 0.5.0. */
  readonly copyId?: string | undefined;
  /** True from a start until a stop that has written every event. Undefined before 0.8.0. */
  readonly isOpen?: boolean | undefined;
  /** The position of each file, by its name. Undefined before 0.8.0. */
  readonly files?: Readonly<Record<string, number | undefined>> | undefined;
}

/** One file's part of the mark. */
export interface FileMark {
  /** The file's position before this start. Undefined if it is unknown. */
  readonly reached: number | undefined;
  /** True if the last stop was not clean, so that a write after `reached` may be torn. */
  readonly wasOpen: boolean;
  /** Records a position that is durable. After this resolves, only a power cut can lose it. Never rejects. */
  set(position: number): Promise<void>;
  /** Durably removes the position, before a change that does not increase it. Never rejects. */
  withdraw(): Promise<void>;
  /** Reports damage to the file. The message is the file's name, followed by `description`. */
  report(description: string): void;
}

export interface Marks {
  /** Returns the mark of a file in data_dir. */
  of(file: string): FileMark;
}

export const markFile = 'events.head';

/** The report of a file that is being written again from memory. */
export const changedInUse =
  'was deleted or changed while the provisioner was running, so the provisioner writes it again from memory';

const schema = z.object({
  log_id: z.string(),
  last: z.int(),
  copy_id: z.string().optional(),
  open: z.boolean().optional(),
  files: z.record(z.string(), z.int()).optional(),
});

export function formatMark({ logId, last, copyId, isOpen, files }: HighWaterMark): string {
  return toCheckedJson({ log_id: logId, last, copy_id: copyId, open: isOpen, files });
}

/** Returns undefined if the text is invalid. */
export function parseMark(text: string): HighWaterMark | undefined {
  const mark = schema.safeParse(parseCheckedJson(text)).data;
  if (mark === undefined) return undefined;
  return { logId: mark.log_id, last: mark.last, copyId: mark.copy_id, isOpen: mark.open, files: mark.files };
}

/** Returns undefined if the file is missing or invalid. Read it before the files that it describes. */
export function readHighWaterMark(dataDir: string): Promise<HighWaterMark | undefined> {
  return readFile(join(dataDir, markFile), 'utf8').then(parseMark, () => undefined);
}

export const noMark: FileMark = {
  reached: undefined,
  wasOpen: false,
  set: async () => {},
  withdraw: async () => {},
  report: () => {},
};

/** Returns the marks in events.head, for a command that cannot open the log and so lacks their copy. */
export async function readHeadMarks(dataDir: string): Promise<Marks> {
  const head = await readHighWaterMark(dataDir);
  return { of: (file) => ({ ...noMark, reached: head?.files?.[file], wasOpen: head?.isOpen === true }) };
}
