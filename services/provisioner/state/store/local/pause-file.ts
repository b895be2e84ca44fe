// Stores the operator's pause as a file in data_dir; the provisioner is paused while the file exists. The file is
// replaced atomically and synced, so a crash leaves either the old state or the new one.

import { readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode, messageOf } from '../../../../../shared/errors.ts';
import { replaceFile, syncFolder } from '../../../../../shared/files/replace-file.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { PauseRecord, PauseStore } from '../pause-store.ts';

/** Contains a {@link PauseRecord} as JSON. */
export const pauseFileName = 'paused.json';

export class PauseFile implements PauseStore {
  readonly #path: string;

  constructor(dataDir: string) {
    this.#path = join(dataDir, pauseFileName);
  }

  /**
   * Loads the pause. A file that cannot be parsed counts as a pause without details.
   *
   * @throws StartError if the file cannot be read, because the pause state is then unknown
   */
  async load(): Promise<PauseRecord | undefined> {
    let text: string;
    try {
      text = await readFile(this.#path, 'utf8');
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return undefined;
      const why = messageOf(error);
      throw new StartError(`cannot read the pause file ${this.#path}: ${why}; fix or remove it`, {
        cause: error,
      });
    }
    return parseRecord(text);
  }

  async save(record: PauseRecord): Promise<void> {
    await replaceFile(this.#path, `${JSON.stringify(record)}\n`, { mode: 0o644, createsFolder: true });
  }

  async clear(): Promise<void> {
    await rm(this.#path, { force: true });
    await syncFolder(dirname(this.#path));
  }
}

function parseRecord(text: string): PauseRecord {
  let read: Partial<Record<keyof PauseRecord, unknown>> | null;
  try {
    read = JSON.parse(text) as typeof read;
  } catch {
    read = null;
  }
  const { since, by, message } = read ?? {};
  return {
    since: typeof since === 'number' ? since : 0,
    by: typeof by === 'string' ? by : '',
    message: typeof message === 'string' ? message : '',
  };
}
