// Delays a change on a restored site until its nodes have checked in, because their plans rest on the backup until then.

import { isNotSeenSinceRestore } from '../../model/restored.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import type { Change } from './change.ts';

type Site = Pick<RolloutSite, 'records' | 'storeId' | 'isStoreRestored' | 'clock'>;

const recordsPerRead = 1_000;

export class AwaitedCheckIns {
  readonly #site: Site;
  #names: readonly string[];

  constructor(site: Site, names: readonly string[]) {
    this.#site = site;
    this.#names = names;
  }

  /**
   * Returns false once every node has checked in, the change's wait has ended, or a person has opened the site.
   *
   * @throws the store's error
   */
  async isWaiting({ startedAt, options, isStopped }: Change): Promise<boolean> {
    const site = this.#site;
    if (isStopped || site.clock.now() >= startedAt + options.waitMs) return false;
    if (this.#names.length === 0 || !(await site.isStoreRestored())) return false;
    // One missing node is enough to wait, so the later pages are read only once the earlier ones are complete.
    while (this.#names.length > 0) {
      const records = await site.records(this.#names.slice(0, recordsPerRead));
      const awaited = records.filter(
        (record) => record.state === 'CONFIRMED' && isNotSeenSinceRestore(record, site.storeId()),
      );
      if (awaited.length > 0) return true;
      this.#names = this.#names.slice(recordsPerRead);
    }
    return false;
  }
}
