// Decides which of a node's reports about a run are trusted, and emits NODE_CONFIRMED and NODE_RECONFIRMED.

import { TtlCache } from '../../../../shared/async/ttl-cache.ts';
import { causes, findCause } from '../../../../shared/model/causes.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { Binding } from '../../model/binding.ts';
import type { HostEvent, ProvisionedEvent, SightedNode } from '../../model/node-event.ts';
import {
  awaitsResult,
  findRun,
  lastFinishedRun,
  type NodeRecord,
  type RecordedRun,
  type RecordOf,
} from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { isOpenToReport } from '../../state/records/apply-run-event.ts';
import { problemsReported } from '../../state/records/changes.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { Confirmations } from '../confirmations.ts';
import type { Verdict } from '../queue/scheduler.ts';

export interface ReportsOptions extends Pick<Runtime, 'clock' | 'log' | 'events' | 'signal'> {
  readonly confirmations: Pick<Confirmations, 'handleReport' | 'cancel'>;
  readonly recordOf: RecordOf;
  readonly updateRecord: NodeRecords['update'];
  /** Returns undefined also if the machine has yet to prove its TPM or present a JWT. */
  readonly bindingOf: (identity: Identity) => Binding | undefined;
  /** Looks up a run in the event log. Resolves to undefined if the log lacks it or cannot be read. */
  readonly findLoggedRun: (identity: Identity, runId: RunId) => Promise<RecordedRun | undefined>;
  /** Returns true if this site created the run ID, even if the run's events were lost. */
  readonly isOwnRun: (identity: Identity, runId: RunId) => boolean;
  /** Called if a machine has the name's key and reports that it is configured, but only an approval can establish that. */
  readonly onUnaccepted?: (node: SightedNode) => void;
  /** In a cluster, returns false while this member must emit no result for the node. */
  readonly owns: (identity: Identity) => boolean;
}

type Report = ProvisionedEvent & { readonly runId: RunId };

export class Reports {
  readonly #options: ReportsOptions;
  /** The last run that was rejected for each node, so that a repeated report causes no lookup and no warning. */
  readonly #rejected: TtlCache<Identity, RunId>;

  constructor(options: ReportsOptions) {
    this.#options = options;
    this.#rejected = new TtlCache(options.clock, { maxEntries: 100_000, ttlMs: 3_600_000 });
    options.signal.addEventListener('abort', () => this.#rejected.stopPurging());
  }

  /**
   * Handles the result that an event reports, if any. Call it after the scheduler has handled the event.
   *
   * @returns a promise if the run is being looked up in the event log
   */
  handle(event: HostEvent, verdict: Verdict['kind']): Promise<void> | undefined {
    const { confirmations, recordOf, owns } = this.#options;
    const { identity } = event.node;
    // The event is delivered again to the member that next has the node and a lease.
    if (!owns(identity)) return undefined;
    if (event.type === 'PROVISIONED') {
      return event.runId === undefined
        ? undefined
        : this.#handleReport({ ...event, runId: event.runId }, verdict);
    }
    const run = 'activationFailure' in event && findRun(recordOf(identity), event.activationFailure.runId);
    if (run && run.confirmation === 'ACTIVATION_FAILED') confirmations.cancel(run.runId);
    return undefined;
  }

  #handleReport(report: Report, verdict: Verdict['kind']): Promise<void> | undefined {
    const { confirmations, recordOf, findLoggedRun } = this.#options;
    const { node, runId } = report;
    const { identity } = node;
    // A matching run ID and digest prove an awaited run, even while another machine may own the identity.
    const wasAwaited = confirmations.handleReport({ ...report, identity });
    if (verdict === 'CONTESTED') return undefined;
    const record = recordOf(identity);
    if (!wasAwaited && record?.confirmed?.runId !== runId) {
      if (findRun(record, runId) !== undefined) this.#judge(report, undefined);
      else if (this.#rejected.get(identity) !== runId)
        return findLoggedRun(identity, runId).then((logged) => {
          this.#judge(report, logged);
          // The node may have gone on during the lookup. Its next check-in then tries again.
          if (recordOf(identity) === record) this.#follow(report, verdict);
        });
    }
    this.#reconfirm(report, verdict);
    this.#follow(report, verdict);
    return undefined;
  }

  /** Accepts the run that an enrolled node reports in place of the confirmed one. */
  #follow(report: Report, verdict: Verdict['kind']): void {
    const { recordOf, bindingOf, owns, events } = this.#options;
    const { runId, configurationDigest, isReplayed, node } = report;
    const { identity, address, bootId } = node;
    if (verdict !== 'ACCEPTED' || isReplayed || this.#options.signal.aborted || !owns(identity)) return;
    if (!mayReplaceRun(recordOf(identity), report)) return;
    if (this.#isEnrolled(node))
      events.publish({ type: 'NODE_RECONFIRMED', identity, runId, address, bootId, configurationDigest });
    else if (node.enrolled && node.nodeKey !== undefined && bindingOf(identity)?.nodeKey === node.nodeKey)
      this.#options.onUnaccepted?.(node);
  }

  /** Returns false for a machine that has the name's key, but was never configured or approved. */
  #isEnrolled({ identity, nodeKey, checkIn }: Report['node']): boolean {
    const { bindingOf, recordOf } = this.#options;
    const [binding, record] = [checkIn && bindingOf(identity), recordOf(identity)];
    if (nodeKey === undefined || binding?.nodeKey !== nodeKey || binding.provisional || binding.retired)
      return false;
    if (binding.approvedBy) return true;
    // A key that a token has rebound is not provisional, even if the helper has deferred or refused it ever since.
    const { boundAt = 0 } = binding;
    const { endedAt = 0, configurationDigest } = (record && lastFinishedRun(record)) ?? {};
    return (record?.confirmed?.at ?? 0) >= boundAt || endedAt < boundAt || Boolean(configurationDigest);
  }

  #reconfirm(report: Report, verdict: Verdict['kind']): void {
    const { recordOf, events } = this.#options;
    const { runId, isReplayed, node } = report;
    const { identity, address, bootId } = node;
    const record = recordOf(identity);
    if (record?.confirmed?.runId !== runId) return;
    // The host of a deferred or refused machine counts the boot whose name it took as replaced.
    const isDeclined = record.state === 'DEFERRED' || record.state === 'REFUSED';
    const isDisplaced = isDeclined && record.configuredBoot === bootId && !isReplayed;
    if ((verdict === 'ACCEPTED' || isDisplaced) && isBack(record, report))
      events.publish({ type: 'NODE_RECONFIRMED', identity, runId, address, bootId });
  }

  /** Confirms a run that is not awaited: its timeout has passed, or another process started it. */
  #judge(
    { node, runId, configurationDigest, serviceProblems }: Report,
    logged: RecordedRun | undefined,
  ): void {
    const { confirmations, recordOf, updateRecord, isOwnRun, owns, events, clock, log } = this.#options;
    const { identity, address } = node;
    if (this.#options.signal.aborted || !owns(identity)) return;
    const record = recordOf(identity);
    const recorded = findRun(record, runId);
    const run = recorded ?? logged;
    if (run !== undefined && !awaitsResult(run)) return;
    if (recorded === undefined && (record?.confirmed?.runId ?? '') >= runId) return;
    const isTrusted =
      run?.outcome === undefined
        ? acceptsUnverified(record, runId, run !== undefined || isOwnRun(identity, runId))
        : run.configurationDigest === configurationDigest.toLowerCase();
    if (isTrusted) {
      const afterMs = run?.endedAt === undefined ? undefined : Math.max(0, clock.now() - run.endedAt);
      const onItsOwnWord = run?.outcome === undefined;
      confirmations.cancel(runId);
      events.publish({
        type: 'NODE_CONFIRMED',
        identity,
        runId,
        configurationDigest,
        onItsOwnWord,
        afterMs,
        serviceProblems,
      });
    } else if (
      this.#rejected.get(identity) !== runId &&
      (run?.outcome !== undefined || !this.#isEnrolled(node))
    ) {
      this.#rejected.set(identity, runId);
      // A restored store does not know the node's last run, but must not call the node well.
      updateRecord(identity, (current) => problemsReported(current, serviceProblems));
      log.warn(
        { event: 'report_rejected', identity, run_id: runId, address },
        'a node reports a configuration that this site has no record of sending; it is not confirmed. Check the machine, and reprovision it if it is yours',
      );
    }
  }
}

/** Returns true if a report may confirm a run whose digest is unknown, because the run has no recorded end. */
function acceptsUnverified(record: NodeRecord | undefined, runId: RunId, isOwnRun: boolean): boolean {
  if (record === undefined) return true;
  // A run that is in progress and not awaited has not sent its configuration.
  if (record.run?.runId === runId) return record.state !== 'RUNNING';
  if (!isOpenToReport(record)) return false;
  if (isOwnRun) return true;
  // A run from elsewhere must not override a result of this site. The scheduler has applied the report itself already.
  const hasFailed =
    record.reason !== '' && findCause(record.reason, record.cause) !== causes.CONFIGURED_ELSEWHERE;
  const isAwaited = record.state === 'AWAITING_CONFIRMATION';
  return !hasFailed && !isAwaited && !wasStopped(record) && lastFinishedRun(record)?.outcome !== 'DEFERRED';
}

/** Returns true if a report of the confirmed run shows that the node runs it now, although the record does not. */
function isBack(record: NodeRecord, { node, configurationDigest, isReplayed, at }: Report): boolean {
  const { state, confirmed, expectConfigured } = record;
  if (record.callInFlight?.bootId === node.bootId) return false;
  const isStopped = wasStopped(record);
  if (state === 'AWAITING_CONFIRMATION' || (state === 'CONFIRMED' && !isStopped)) return false;
  if (confirmed?.configurationDigest && confirmed.configurationDigest !== configurationDigest) return false;
  const knownBoot = record.configuredBoot ?? (expectConfigured ? record.bootId : node.bootId);
  // Discovery retains a report after its boot has ended, and a boot that is about to stop can still report.
  if (isReplayed && at !== undefined && at < record.stateSince && state !== 'CONFIRMED') return false;
  return node.bootId !== knownBoot || (isReplayed === undefined && !isStopped);
}

/** Returns false if the report may predate a run or an operator's call, or contradicts the digest that was sent. */
function mayReplaceRun(
  record: NodeRecord | undefined,
  { node, runId, configurationDigest }: Report,
): boolean {
  if (record === undefined) return true;
  const { state, confirmed, callInFlight, configuredBoot } = record;
  if (confirmed?.runId === runId || state === 'RUNNING' || state === 'AWAITING_CONFIRMATION') return false;
  if (callInFlight?.bootId === node.bootId || (wasStopped(record) && configuredBoot === node.bootId))
    return false;
  return (findRun(record, runId)?.configurationDigest || configurationDigest) === configurationDigest;
}

function wasStopped({ state, reprovisionedBy }: NodeRecord): boolean {
  return state === 'SHUT_DOWN' || reprovisionedBy !== undefined;
}
