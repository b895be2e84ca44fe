// Event log positions, and a store that keeps one in a file.

import { resolve } from 'node:path';
import { expandHome } from '../shared/files/home.ts';
import { replaceFile } from '../shared/files/replace-file.ts';
import { readTextFileAsync } from '../shared/files/text-file.ts';
import { SettingsError } from './settings-error.ts';

/** A cursor that points just after one event. */
export interface Position {
  readonly logId: string;
  readonly sequence: number;
}

/** Keeps a subscriber's position between runs. An error from either method ends the subscription. */
export interface PositionStore {
  /** Returns undefined if no position has been saved. */
  load(): Position | undefined | Promise<Position | undefined>;
  save(position: Position): void | Promise<void>;
}

/** A file with a position in the event log. @limit commands The file is rejected. */
const maxFileBytes = 4096;

/**
 * Keeps the position in a JSON file, which only one subscriber may use at a time. Each save writes `PATH.new`,
 * syncs it and renames it, so a crash leaves the old or the new position. The methods throw SettingsError.
 */
export function positionFile(path: string): PositionStore {
  const file = resolve(expandHome(path));
  const failure = (verb: string, error: unknown, advice = '') =>
    new SettingsError(`cannot ${verb} the position file ${file}: ${(error as Error).message}${advice}`, {
      cause: error,
    });
  return {
    async load() {
      try {
        const saved = JSON.parse(await readTextFileAsync(file, maxFileBytes, { regularOnly: true }));
        const position = { logId: saved?.log_id, sequence: saved?.sequence };
        if (isPosition(position)) return position;
        throw new Error('expected the keys log_id and sequence');
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
        // Starting again silently would repeat or skip events.
        throw failure('read', error, '; repair it, or delete it to start again');
      }
    },
    async save({ logId, sequence }) {
      try {
        await replaceFile(file, `${JSON.stringify({ log_id: logId, sequence })}\n`, {
          mode: 0o666,
          isDurable: false,
        });
      } catch (error) {
        throw failure('write', error);
      }
    },
  };
}

export function isPosition(value: unknown): value is Position {
  const { logId, sequence = -1 } = (value ?? {}) as Partial<Position>;
  return typeof logId === 'string' && Number.isSafeInteger(sequence) && sequence >= 0;
}
