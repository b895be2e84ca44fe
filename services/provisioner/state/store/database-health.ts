// Describes the state of a store that depends on a database server.

import { StartError } from '../../../../shared/process/start-error.ts';

/** The stores cannot be opened now, but a later attempt may succeed without a change of settings. */
export class DatabaseUnavailableError extends StartError {}

export interface DatabaseHealth {
  /** Why the database cannot be used; undefined if it can. */
  readonly outage: string | undefined;
  /** The number of outages since this process started. */
  readonly outages: number;
  /** Calls `listener` when an outage begins or ends. */
  onOutageChange(listener: () => void): void;
}
