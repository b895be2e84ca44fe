// Tracks and logs database outages. An outage lasts while any kind of operation is failing.

import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { DatabaseHealth } from '../../store/database-health.ts';

type Operation = 'poll' | 'write';

export class OutageTracker implements DatabaseHealth {
  readonly #log: Pick<Logger, 'error' | 'info'>;
  readonly #errors = new Map<Operation, string>();
  readonly #listeners: (() => void)[] = [];
  #outages = 0;

  constructor(log: Pick<Logger, 'error' | 'info'>) {
    this.#log = log;
  }

  get outage(): string | undefined {
    return this.#errors.get('poll') ?? this.#errors.get('write');
  }

  get outages(): number {
    return this.#outages;
  }

  /** Returns the error of the last such operation, or undefined if it succeeded. */
  errorOf(operation: Operation): string | undefined {
    return this.#errors.get(operation);
  }

  onOutageChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  failed(operation: Operation, why: string): void {
    const begins = this.#errors.size === 0;
    this.#errors.set(operation, why);
    if (!begins) return;
    this.#outages += 1;
    this.#log.error(
      { event: 'database_unavailable', why },
      'the database is unavailable; events are buffered, and work resumes when it is back',
    );
    for (const listener of this.#listeners) listener();
  }

  succeeded(operation: Operation): void {
    if (!this.#errors.delete(operation) || this.#errors.size > 0) return;
    this.#log.info({ event: 'database_recovered' }, 'the database is available again');
    for (const listener of this.#listeners) listener();
  }
}
