// Defines the storage interface for the operator's pause.

export interface PauseRecord {
  /** Unix milliseconds. */
  readonly since: number;
  /** The caller who paused; empty if unknown. */
  readonly by: string;
  readonly message: string;
}

export interface PauseStore {
  /** Set if other processes can change the pause: how often to load it. */
  readonly pollMs?: number;
  /** Returns undefined if no pause is stored. */
  load(): Promise<PauseRecord | undefined>;
  save(record: PauseRecord): Promise<void>;
  clear(): Promise<void>;
}
