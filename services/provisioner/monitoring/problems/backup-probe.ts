// Records the time of the last backup, and detects bindings, revisions and secrets that have lacked one for too long.

import * as z from 'zod';
import type { Clock } from '../../../../shared/async/clock.ts';
import { formatDuration } from '../../../../shared/config/durations.ts';
import type { Binding } from '../../model/binding.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, siteEntry } from '../../state/store/space.ts';

export interface BackupProbeOptions {
  /** The setting `backup_within`. 0 turns the check off. */
  readonly withinMs: number;
  readonly store: KeyedStore;
  /** Returns the bindings of this member. */
  readonly bindings: () => Iterable<Pick<Binding, 'boundAt' | 'retired'>>;
  readonly revisions: {
    history(): Promise<{ readonly publications: readonly { at: number; sequence: number }[] }>;
  };
  readonly secrets?: { read(): Promise<{ readonly values: readonly { at: number }[] }> } | undefined;
  readonly clock: Clock;
}

/** The last backup holds the changes up to `at`, in Unix milliseconds. */
export const lastBackupSchema = z.object({ at: z.number() });

type LastBackup = z.infer<typeof lastBackupSchema>;

export class BackupProbe {
  /** As of the last poll. It has no count, so that the status of a cluster can merge the members' problems. */
  whyOverdue: string | undefined;
  readonly #options: BackupProbeOptions;
  readonly #last: Entry<LastBackup>;

  constructor(options: BackupProbeOptions) {
    this.#options = options;
    this.#last = siteEntry(options.store, 'last-backup', lastBackupSchema, { at: 0 });
  }

  /** @param ageMs the time since the backup began to read the store. @throws the store's error */
  async record(ageMs: number): Promise<void> {
    const at = this.#options.clock.now() - ageMs;
    await this.#last.update((last) => (this.#timeOf(last) >= at ? last : { ...last, at }));
    await this.poll();
  }

  /** @throws the store's error */
  async poll(): Promise<void> {
    const { withinMs, bindings, revisions, secrets, clock } = this.#options;
    if (withinMs === 0) return;
    const { publications } = await revisions.history();
    const lastAt = this.#timeOf(await this.#last.get());
    const dueBefore = clock.now() - withinMs;
    const isOverdue = (at = 0) => at > lastAt && at < dueBefore;
    const changes: string[] = [];
    if (hasOverdueBinding(bindings(), isOverdue)) changes.push('names were bound or retired');
    const oldest = publications.at(-1);
    // The history is bounded, so frequent publications can displace the overdue one.
    const mayHaveDropped =
      oldest !== undefined && oldest.sequence > 1 && oldest.at > lastAt && lastAt < dueBefore;
    if (mayHaveDropped || publications.some(({ at }) => isOverdue(at)))
      changes.push('profiles were published');
    if ((await secrets?.read())?.values.some(({ at }) => isOverdue(at))) changes.push('secrets were stored');
    const message = `${changes.join(' and ')} more than ${formatDuration(withinMs)} ago, and no backup has been taken since`;
    this.whyOverdue = changes.length === 0 ? undefined : message;
  }

  /** A time in the future comes from a wrong clock, and would hide every change until then. */
  #timeOf({ at }: LastBackup = { at: 0 }): number {
    const { withinMs, clock } = this.#options;
    return at > clock.now() + withinMs ? 0 : at;
  }
}

function hasOverdueBinding(
  bindings: ReturnType<BackupProbeOptions['bindings']>,
  isOverdue: (at: number | undefined) => boolean,
): boolean {
  for (const { boundAt, retired } of bindings) if (isOverdue(boundAt) || isOverdue(retired?.at)) return true;
  return false;
}
