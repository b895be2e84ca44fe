// Defines the storage interface for the operator's pause.

/** What is known of a pause. */
export interface PauseRecord {
  /** Unix milliseconds. */
  readonly since: number;
  /** Who asked for it, as far as is known. */
  readonly by: string;
  readonly message: string;
}

/** Where a pause is kept. */
export interface PauseStore {
  /** @returns undefined where none is kept */
  load(): Promise<PauseRecord | undefined>;
  save(record: PauseRecord): Promise<void>;
  clear(): Promise<void>;
}
