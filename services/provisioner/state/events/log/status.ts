// The event log's status, as reported to operators.

export interface EventLogStatus {
  readonly logId: string;
  /** The oldest retained sequence number; 0 if the log is empty. */
  readonly first: number;
  /** The newest sequence number, or 0 if there is none. */
  readonly last: number;
  readonly uncommittedBytes: number;
  readonly failing: boolean;
  /** A human-readable error; empty unless `failing` is true. */
  readonly error: string;
  /** The number of events that this process could not write. */
  readonly lost: number;
}
