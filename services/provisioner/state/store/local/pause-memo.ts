// A cluster member's copy of the pause that it last saw. It is kept in data_dir, so that it survives a restart.

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { replaceFile } from '../../../../../shared/files/replace-file.ts';
import type { PauseRecord } from '../pause-store.ts';

export interface SeenPause {
  readonly record: PauseRecord;
  /** The ID that the event log had before the pause was read. */
  readonly logId: string;
}

const schema = z.object({
  site: z.string(),
  log_id: z.string(),
  pause: z.object({ since: z.number(), by: z.string(), message: z.string() }),
});

/** File errors are ignored, because the file only matters if the database also loses the pause. */
export class PauseMemo {
  readonly #path: string;
  readonly #site: string;
  #seen: SeenPause | undefined;

  private constructor(path: string, site: string) {
    this.#path = path;
    this.#site = site;
  }

  static async open(dataDir: string, site: string): Promise<PauseMemo> {
    const memo = new PauseMemo(join(dataDir, 'cluster-pause.json'), site);
    const stored = await readFile(memo.#path, 'utf8')
      .then((text) => schema.parse(JSON.parse(text)))
      .catch(() => undefined);
    if (stored?.site === site) memo.#seen = { record: stored.pause, logId: stored.log_id };
    return memo;
  }

  get seen(): SeenPause | undefined {
    return this.#seen;
  }

  /** Calls must not overlap. */
  async set(seen: SeenPause | undefined): Promise<void> {
    if (isDeepStrictEqual(seen, this.#seen)) return;
    this.#seen = seen;
    const text = seen && `${JSON.stringify({ site: this.#site, log_id: seen.logId, pause: seen.record })}\n`;
    const writing =
      text === undefined
        ? rm(this.#path)
        : replaceFile(this.#path, text, { mode: 0o644, createsFolder: true });
    await writing.catch(() => {});
  }
}
