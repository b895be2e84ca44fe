// Connects the diagnosis and the selection of nodes to a record store, for tests without a provisioner.

import type { RecordSources } from '../../services/provisioner/api/node-records.ts';
import type { NodeRecord } from '../../services/provisioner/model/node-record.ts';
import { partitionCount } from '../../services/provisioner/model/partition.ts';
import { diagnose } from '../../services/provisioner/monitoring/diagnosis/diagnose.ts';
import type { SiteState } from '../../services/provisioner/monitoring/diagnosis/subject.ts';
import {
  HealthCache,
  type HealthCacheOptions,
} from '../../services/provisioner/monitoring/selection/health-cache.ts';
import {
  NodeSelector,
  type SelectorOptions,
} from '../../services/provisioner/monitoring/selection/selector.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';

/** A site without claims, rollouts or faults. */
export const quietSite: SiteState = {
  claims: new Map(),
  applicants: new Map(),
  missedUpdates: new Map(),
  queuedIn: () => undefined,
  isEnrolmentClosed: false,
  areProfilesInvalid: false,
  isPaused: false,
};

export function watchOf(
  clock: Clock,
  site = quietSite,
): HealthCacheOptions['site'] & SelectorOptions['site'] {
  const cached = () => (record: NodeRecord) => diagnose(record, site, clock.now());
  return { cached, current: async () => cached(), isComplete: true, expire: () => {}, cacheKey: () => '' };
}

/** @param owned the records that the filters without a column in the store search */
export function sourcesOf(
  store: Pick<SelectorOptions['records'], 'list' | 'listSorted' | 'count'>,
  owned: readonly NodeRecord[] = [],
  clock: Clock = systemClock,
): RecordSources {
  const records: SelectorOptions['records'] = {
    list: (...args) => store.list(...args),
    listSorted: (...args) => store.listSorted(...args),
    count: (filter) => store.count(filter),
    get: (identity) => owned.find((record) => record.identity === identity),
    all: () => owned.values(),
    partitions: Array.from({ length: partitionCount }, (_, index) => index),
    flush: async () => {},
    writeError: undefined,
    storeError: undefined,
    isWriteDelayed: false,
    size: 0,
  };
  const site = watchOf(clock);
  const logPosition = () => ({ logId: 'log', sequence: 0 });
  const health = new HealthCache({ records, site, clock });
  return { nodes: new NodeSelector({ records, site, health, clock, logPosition }), site, clock };
}
