// Follows the first configurations of the machines that were waiting for a change's revision.
//
// Such a machine gets the revision from the provisioning cycle, not from the rollout. It is awaited until it has confirmed
// the revision, has reported that the content failed, or has no run to come. For example, a change adds the role of web-1,
// whose hook then fails. The change has failed, although it has updated no node. If web-1 was failing before the change, the
// change has still failed, but the machine may be at fault. That failure therefore stops no rollout, and starts no undo.

import { findCause, provesFailure } from '../../../../shared/model/causes.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { count } from '../../../../shared/text.ts';
import { lastFinishedRun, type NodeRecord } from '../../model/node-record.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import type { Rollout, Stop } from '../rollouts/rollout.ts';
import { isUntried, needsFirstNode } from '../rollouts/slots.ts';
import type { Change, EarlierFailures, Machines } from './change.ts';

/** EARLIER: the machine has received an earlier revision, and is therefore left to the rollout. */
type Outcome = 'CONFIGURED' | 'EARLIER' | 'FAILED' | 'AWAITED' | 'SKIPPED';

/** A machine without a host gets its run only with its next report. */
const firstRunMs = 90_000;
const recordsPerPoll = 1_000;
/** The failed machines that a change lists. @limit rollouts The others are counted. */
const maxListedFailures = 10;

export class WaitingMachines {
  readonly #site: Pick<RolloutSite, 'records' | 'clock'>;
  readonly #earlierFailures: EarlierFailures;
  /** In the order in which they are checked next. */
  readonly #awaited: string[];
  #machines: Machines;

  /** Checks every machine again, except those whose failure is stored: a retry may have replaced it in the record. */
  constructor(site: Pick<RolloutSite, 'records' | 'clock'>, machines: EarlierFailures, stored: Machines) {
    const { failures } = stored;
    this.#site = site;
    this.#earlierFailures = machines;
    this.#awaited = [...machines.keys()].filter(
      (name) => !failures.some(({ identity }) => identity === name),
    );
    const repeated = failures.filter(({ identity, reason }) =>
      predatesChange(reason, machines.get(identity)),
    ).length;
    this.#machines = {
      ...stored,
      configured: 0,
      failed: failures.length,
      repeated,
      unfinished: 0,
      skipped: 0,
    };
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
    const next = { ...this.#machines };
    const now = this.#site.clock.now();
    const isLate = !isRolling && now >= next.since + change.options.waitMs;
    this.#awaited.splice(0, names.length);
    for (const identity of names) {
      const record = records.get(identity);
      const earlier = this.#earlierFailures.get(identity) ?? '';
      const outcome = record === undefined ? 'SKIPPED' : outcomeOf(record, earlier, change, next.since, now);
      if (outcome === 'EARLIER') continue;
      if (outcome === 'CONFIGURED') next.configured += 1;
      else if (outcome === 'FAILED' && record !== undefined) addFailure(next, record, earlier);
      else if (outcome === 'SKIPPED') next.skipped += 1;
      else if (isLate) next.unfinished += 1;
      else this.#awaited.push(identity);
    }
    this.#machines = { ...next, awaited: this.#awaited.length };
    return this.#machines;
  }
}

/** Returns the reason to end the change, if its machines' failures have reached the limit of a rollout. */
export function machineStop(
  { undo, options }: Change,
  machines: Machines,
  rollout: Rollout | undefined,
): Stop | undefined {
  const failed = machines.failed - machines.repeated;
  // An undo that stopped would leave the withdrawn content on the nodes.
  if (failed === 0 || undo !== undefined) return undefined;
  const message = failureText(machines);
  // New failures are listed first. A machine whose template has failed has no profile in its record.
  const isFirstOfProfile =
    rollout === undefined ||
    machines.failures
      .slice(0, failed)
      .some(({ profile }) => (profile ? isUntried(rollout, profile) : needsFirstNode(rollout)));
  if (machines.configured === 0 && isFirstOfProfile) return { reason: 'FIRST_NODE_FAILED', message };
  return failed + (rollout?.failures ?? 0) >= options.maxFailures
    ? { reason: 'MAX_FAILURES', message }
    : undefined;
}

export function failureText({ failed, failures }: Machines): string {
  const others = failed > 1 ? ` and ${count(failed - 1, 'other machine')}` : '';
  return `the first configuration failed on ${failures[0]?.identity}${others}`;
}

/** Returns true if the machine would have failed without the change. @param earlier the reason of its failure before */
function predatesChange(reason: string, earlier = ''): boolean {
  return earlier !== '' || reason === 'AGENT_TOO_OLD';
}

function addFailure(machines: Machines, record: NodeRecord, earlier: string): void {
  const { identity, reason, message, profile } = record;
  const wasFailingBefore = predatesChange(reason, earlier);
  const newFailures = machines.failed - machines.repeated;
  const position = wasFailingBefore ? machines.failed : newFailures;
  machines.failures = machines.failures
    .toSpliced(position, 0, { identity, reason, message, profile })
    .slice(0, maxListedFailures);
  machines.failed += 1;
  if (wasFailingBefore) machines.repeated += 1;
}

/** @param since when every member had the revision */
function outcomeOf(record: NodeRecord, earlier: string, change: Change, since: number, now: number): Outcome {
  const { state, released, retiredAt, reason, cause } = record;
  const hasRevision = withoutSecrets(record.revision ?? '') === change.revision;
  if (retiredAt !== undefined) return 'SKIPPED';
  if (state === 'CONFIRMED') return hasRevision ? 'CONFIGURED' : 'EARLIER';
  if (state === 'AWAITING_CONFIRMATION' && !hasRevision) return 'EARLIER';
  const run = lastFinishedRun(record);
  const hasRun = run !== undefined && (run.endedAt ?? 0) >= change.startedAt;
  if (hasRun && provesFailure(reason, cause)) {
    // A template that fails delivers nothing, so the record does not have its revision.
    const isFromChange = reason === 'PROFILE_FAILED' ? earlier !== reason : hasRevision;
    if (isFromChange) return 'FAILED';
  }
  if (hasRun && reason === 'AGENT_TOO_OLD') return 'FAILED';
  if (state === 'WAITING' || state === 'RUNNING' || state === 'AWAITING_CONFIRMATION') return 'AWAITED';
  if (hasRun && hasRevision && findCause(reason)?.isOverdue) return 'AWAITED';
  const hasGone = released?.cause === 'GONE' && released.at >= (run?.startedAt ?? 0);
  const isUnreachable = hasRun && (reason === 'NODE_GONE' || findCause(reason, cause)?.mayHaveLeft);
  if (hasGone || isUnreachable) return 'SKIPPED';
  // A run that started before every member had the revision may have used the previous one.
  const hasHadRevision = hasRun && (hasRevision || run.startedAt > since);
  return !hasHadRevision && now < since + firstRunMs ? 'AWAITED' : 'SKIPPED';
}
