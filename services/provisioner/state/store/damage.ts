// Collects the damage that was found in the store, for the site's problems.

import type { Logger } from '../../../../shared/telemetry/logger.ts';

export interface Damage {
  /** A path relative to data_dir, or {@link databaseFile}. */
  readonly file: string;
  /** Names the file and the consequence. */
  readonly message: string;
  /** Replaces the advice of the problem's kind. */
  readonly advice?: string;
}

export const databaseFile = 'the database';

/** The checks of a store that is in use. */
export interface StoreChecks {
  readonly damage: DamageList;
  /** Writes each file again from memory if it has vanished or changed. Never rejects. */
  repair(): Promise<void>;
  /** Why a restart would lose data although writes succeed, as of the last repair. Closing the store repairs too. */
  readonly loss: string | undefined;
}

export class DamageList {
  /** The damage that gave the event log its current ID, and so made the store count as restored. */
  causeOfRestore: Damage | undefined;
  readonly #log: Pick<Logger, 'warn'>;
  readonly #byFile = new Map<string, Damage>();

  constructor(log: Pick<Logger, 'warn'>) {
    this.#log = log;
  }

  report(damage: Damage): void {
    this.#log.warn({ event: 'store_damaged', file: damage.file }, damage.message);
    this.#byFile.set(damage.file, damage);
  }

  /** Returns the latest damage that this process has found in each file. */
  list(): Damage[] {
    return [...this.#byFile.values()];
  }
}

/** Collects the damage that a command finds, and warns once for each file when it is disposed. */
export function damageWarning(log: Pick<Logger, 'warn'>): Pick<DamageList, 'report'> & Disposable {
  const found = new DamageList({ warn: () => {} });
  return {
    report: (damage) => found.report(damage),
    [Symbol.dispose]() {
      for (const { file, message } of found.list()) log.warn({ event: 'store_damaged', file }, message);
    },
  };
}
