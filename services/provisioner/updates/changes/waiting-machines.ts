// Follows the first configurations of the machines that were waiting for a change's revision.
//
// Such a machine gets the revision from the provisioning cycle, not from the rollout. It is awaited until it has confirmed
// the revision, has reported that the content failed, or has no run to come. For example, a change adds the role of web-1,
// whose hook then fails. The change has failed, although it has updated no node.

import { findCause, provesFailure } from '../../../../shared/model/causes.js';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.js';
import { lastFinishedRun, type NodeRecord } from '../../model/node-record.js';
import type { RolloutSite } from '../rollouts/context.js';
import type { Change, Machines } from './change.js';

/** EARLIER: the machine has received an earlier revision, and is therefore left to the rollout. */
type Outcome = 'CONFIGURED' | 'EARLIER' | 'FAILED' | 'IN_PROGRESS' | 'EXPECTED' | 'SKIPPED';

/** A machine without a host gets its run only with its next report. */
const firstRunMs = 90_000;
const recordsPerPoll = 1_000;
const maxListedFailures = 10;

export class WaitingMachines {
  readonly #site: Pick<RolloutSite, 'records' | 'clock'>;
  /** In the order in which they are checked next. */
  readonly #awaited: string[];
  #machines: Machines;

  /** Checks every machine again, except those whose failure is stored: a retry may have replaced it in the record. */
  constructor(site: Pick<RolloutSite, 'records' | 'clock'>, names: ReadonlySet<string>, stored: Machines) {
    const { failures } = stored;
    this.#site = site;
    this.#awaited = [...names].filter((name) => !failures.some(({ identity }) => identity === name));
    this.#machines = { ...stored, configured: 0, failed: failures.length, unfinished: 0, skipped: 0 };
  }

  /**
   * Reads the next records, and returns the results so far.
   *
   * @param isRolling true while the change's rollout runs. No machine is late then, because waiting delays nothing.
   * @throws the store's error
   */
  async poll(change: Change, isRolling = false): Promise<Machines> {
    const names = this.#awaited.slice(0, recordsPerPoll);
    const found = names.length === 0 ? [] : await this.#site.records(names);
    const records = new Map<string, NodeRecord>(found.map((record) => [record.identity, record]));
    const next = { ...this.#machines, failures: [...this.#machines.failures] };
    const now = this.#site.clock.now();
    const isLate = !isRolling && now >= next.since + change.options.waitMs;
    this.#awaited.splice(0, names.length);
    for (const identity of names) {
      const record = records.get(identity);
      const outcome = record === undefined ? 'SKIPPED' : outcomeOf(record, change, next.since, now);
      if (outcome === 'EARLIER') continue;
      if (outcome === 'CONFIGURED') next.configured += 1;
      else if (outcome === 'FAILED' && record !== undefined) addFailure(next, record);
      else if (outcome !== 'SKIPPED' && !isLate) this.#awaited.push(identity);
      else if (outcome === 'IN_PROGRESS') next.unfinished += 1;
      else next.skipped += 1;
    }
    this.#machines = { ...next, awaited: this.#awaited.length };
    return this.#machines;
  }
}

function addFailure(machines: Pick<Machines, 'failed' | 'failures'>, record: NodeRecord): void {
  const { identity, reason, message } = record;
  machines.failed += 1;
  if (machines.failures.length < maxListedFailures) machines.failures.push({ identity, reason, message });
}

/** @param since when every member had the revision */
function outcomeOf(record: NodeRecord, change: Change, since: number, now: number): Outcome {
  const { state, released, retiredAt, reason, cause } = record;
  const hasRevision = withoutSecrets(record.revision ?? '') === change.revision;
  if (retiredAt !== undefined) return 'SKIPPED';
  if (state === 'CONFIRMED') return hasRevision ? 'CONFIGURED' : 'EARLIER';
  if (state === 'AWAITING_CONFIRMATION' && !hasRevision) return 'EARLIER';
  const run = lastFinishedRun(record);
  const hasRun = run !== undefined && (run.endedAt ?? 0) >= change.startedAt;
  if (hasRun && provesFailure(reason, cause)) {
    // A template that fails delivers nothing, so only the count shows whether it has failed before.
    const isFromChange = reason === 'PROFILE_FAILED' ? record.failures <= 1 : hasRevision;
    if (isFromChange) return 'FAILED';
  }
  if (state === 'WAITING' || state === 'RUNNING' || state === 'AWAITING_CONFIRMATION') return 'IN_PROGRESS';
  if (hasRun && hasRevision && findCause(reason)?.isOverdue) return 'IN_PROGRESS';
  const hasGone = released?.cause === 'GONE' && released.at >= (run?.startedAt ?? 0);
  if (hasGone) return 'SKIPPED';
  // A run that started before every member had the revision may have used the previous one.
  const hasHadRevision = hasRun && (hasRevision || run.startedAt > since);
  return !hasHadRevision && now < since + firstRunMs ? 'EXPECTED' : 'SKIPPED';
}
