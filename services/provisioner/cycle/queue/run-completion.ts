// Handles the end of a run: emits RUN_FINISHED and moves the host to its next state.

import type { BootId } from '../../../../shared/model/identity.ts';
import { loopThreshold, loopWindowMs, recentReturns } from '../../model/node-past.ts';
import type { RecordedRun, RecordOf } from '../../model/node-record.ts';
import type { Outcome } from '../../model/outcome.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { RunResult } from '../run/run.ts';
import {
  afterRun,
  type DispositionPolicy,
  type FailureHistory,
  type NextState,
  streakEffect,
} from './disposition.ts';
import type { Enqueuer } from './enqueuer.ts';
import { type Host, learnBootOfRun } from './host.ts';
import type { Hosts } from './hosts.ts';

export interface RunCompletionOptions extends Pick<Runtime, 'clock' | 'random' | 'events'> {
  readonly hosts: Hosts;
  readonly recordOf: RecordOf;
  readonly enqueuer: Enqueuer;
  readonly policy: () => DispositionPolicy;
  /** Checked before a node is admitted again. */
  readonly mayAdmit: () => boolean;
}

export class RunCompletionHandler {
  readonly #options: RunCompletionOptions;

  constructor(options: RunCompletionOptions) {
    this.#options = options;
  }

  /** @param incompleteRun an earlier run that left the node configured but not restarted */
  ended(host: Host, result: RunResult, incompleteRun?: RecordedRun): void {
    const { outcome, fetched } = result;
    const ranBoot = learnBootOfRun(host);
    const bootId = host.state.kind === 'RUNNING' && host.state.boot !== ranBoot ? ranBoot : undefined;
    const bootedSince = host.boots.current !== ranBoot;
    host.version = fetched?.inventory?.value.version ?? host.version;
    host.fetched = fetched?.bootId === host.boots.current ? fetched : undefined;
    host.provisioned = outcome.kind === 'PROVISIONED' && !bootedSince;

    const outdated = !bootedSince && host.node.certificateSha256 !== '';
    const history = { outdated, ...this.#count(host, outcome) };
    const isReleased = host.request?.kind === 'RELEASE';
    const planned = afterRun(outcome, history, this.#options.policy(), this.#options.random);
    // The record takes HOST_QUEUED as a return to provisioning mode, so a node that has left must not be queued.
    const releaseCause = isReleased ? 'OPERATOR' : planned.state === 'QUEUED' ? host.left : undefined;
    const next: NextState = releaseCause === undefined ? planned : { state: 'RELEASED' };
    if (next.state !== 'QUEUED') host.request = undefined;
    this.#publish(host, { ...result, bootId }, next, history, incompleteRun);
    if (releaseCause !== undefined) this.#options.hosts.release(host, releaseCause);
    else this.#transition(host, next, outcome);
    if (bootedSince && host.left === undefined && !isReleased) this.#handleNewBoot(host, next, outcome);
  }

  /** Applies a new boot that was sighted too late to supersede the run. */
  #handleNewBoot(host: Host, next: NextState, outcome: Outcome): void {
    const { enqueuer, mayAdmit } = this.#options;
    if (next.state === 'HELD') enqueuer.endHold(host);
    // The upgraded agent is already running, so do not wait an interval for its next sighting.
    if (outcome.kind === 'UPGRADED' && mayAdmit()) enqueuer.admit(host.node, host.lastSightedAt);
  }

  #count({ identity }: Host, outcome: Outcome): Pick<FailureHistory, 'failuresInRow' | 'loopCount'> {
    const record = this.#options.recordOf(identity);
    const before = record?.failures ?? 0;
    return {
      failuresInRow: { ADDS: before + 1, KEEPS: before, ENDS: 0 }[streakEffect(outcome)],
      loopCount: isPreventedLoop(outcome) ? recentReturns(record, this.#options.clock.now()).length + 1 : 0,
    };
  }

  #publish(
    { identity }: Host,
    result: RunResult & { readonly bootId: BootId | undefined },
    next: NextState,
    history: FailureHistory,
    incompleteRun?: RecordedRun,
  ): void {
    const { runId, outcome, durationMs, lastStep } = result;
    const { events } = this.#options;
    events.publish({
      type: 'RUN_FINISHED',
      identity,
      runId,
      outcome: outcome.kind,
      reason: 'reason' in outcome ? outcome.reason : '',
      cause: causeOf(result),
      message: messageOf(outcome, incompleteRun),
      durationMs,
      nextState: next.state,
      nextStateMs: 'ms' in next ? next.ms : undefined,
      lastStep,
      configurationDigest: result.configurationDigest ?? '',
      unsettled: outcome.kind === 'PROVISIONED' && outcome.unsettled,
      failuresInRow: history.failuresInRow,
      credentialExpiresAt: result.credentialExpiresAt,
      certificates: result.certificates,
      bootId: result.bootId,
      upgradedFrom: outcome.kind === 'UPGRADED' ? outcome.from : undefined,
      incomplete: result.incomplete,
      ...(result.configurationDigest !== undefined &&
        result.profile && { profile: result.profile.name, revision: result.profile.revision }),
    });
    if (history.loopCount >= loopThreshold) {
      const backoffMs = 'ms' in next ? next.ms : 0;
      events.publish({
        type: 'PROVISION_LOOP',
        identity,
        times: history.loopCount,
        withinMs: loopWindowMs,
        backoffMs,
      });
    }
  }

  #transition(host: Host, next: NextState, outcome: Outcome): void {
    const { hosts, enqueuer } = this.#options;
    switch (next.state) {
      case 'RELEASED':
        hosts.release(host, 'RUN_FINISHED');
        return;
      case 'HELD':
        hosts.hold(host, next.ms);
        return;
      case 'BACKING_OFF':
        enqueuer.backOff(host, next.ms);
        return;
      case 'QUEUED': {
        const cause = outcome.kind === 'SUPERSEDED' ? 'SUPERSEDED' : 'CANCELLED';
        hosts.requeueFromRun(host, next.at, cause);
      }
    }
  }
}

/** A node refuses to restart with a configuration that enables provisioning. That counts towards a loop. */
function isPreventedLoop(outcome: Outcome): boolean {
  return outcome.kind === 'FAILED' && outcome.reason === 'PROVISIONING_ENABLED';
}

function messageOf(outcome: Outcome, incompleteRun: RecordedRun | undefined): string {
  switch (outcome.kind) {
    case 'PROVISIONED':
      return provisionedMessage(outcome.unsettled, incompleteRun);
    case 'UPGRADED':
      return upgradedMessage(outcome);
    case 'CANCELLED':
      return outcome.cause;
    default:
      return outcome.message;
  }
}

function upgradedMessage({ from, to, unsettled }: Extract<Outcome, { kind: 'UPGRADED' }>): string {
  const changed = `from ${from} to ${to}`;
  return unsettled ? `${changed}; the upgrade is not settled: the next run checks the version` : changed;
}

function provisionedMessage(unsettled: boolean, incompleteRun: RecordedRun | undefined): string {
  const messages: string[] = [];
  if (unsettled) messages.push('the restart is not settled: check that the node confirms the run');
  if (incompleteRun !== undefined) {
    const configured = incompleteRun.incomplete === 'CONFIGURED' ? 'configured' : 'perhaps configured';
    messages.push(`run ${incompleteRun.runId} had ${configured} it and could not restart it`);
  }
  return messages.join('; ');
}

function causeOf({ outcome, profile }: RunResult): string | undefined {
  if (outcome.kind === 'REFUSED') return profile ? 'PROFILE_REFUSED' : 'HELPER_REFUSED';
  return outcome.kind === 'DEFERRED' || outcome.kind === 'FAILED' ? outcome.cause : undefined;
}
