// Handles the end of a run: updates the node's counters, emits RUN_FINISHED and moves the host to its next state.

import type { Random } from '../../../shared/async/random.js';
import type { BootId } from '../../../shared/model/identity.js';
import type { EventSink } from '../model/event.js';
import type { Outcome } from '../model/outcome.js';
import type { RunResult } from '../run/run.js';
import { type Counters, type IncompleteRun, loopThreshold, loopWindowMs } from './counters.js';
import {
  afterRun,
  type DispositionPolicy,
  type FailureHistory,
  type NextState,
  streakEffect,
} from './disposition.js';
import type { Enqueuer } from './enqueuer.js';
import { type Host, learnBootOfRun } from './host.js';
import type { Hosts } from './hosts.js';
import type { UpgradedBoots } from './upgraded-boots.js';

export interface RunCompletionOptions {
  readonly hosts: Hosts;
  readonly counters: Counters;
  readonly upgradedBoots: UpgradedBoots;
  readonly enqueuer: Enqueuer;
  readonly random: Random;
  readonly sink: EventSink;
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
  ended(host: Host, result: RunResult, incompleteRun?: IncompleteRun): void {
    const { outcome, fetched } = result;
    const ranBoot = learnBootOfRun(host);
    const bootedSince = host.boots.current !== ranBoot;
    host.version = fetched?.inventory?.value.version ?? host.version;
    host.fetched = fetched?.bootId === host.boots.current ? fetched : undefined;
    host.provisioned = outcome.kind === 'PROVISIONED' && !bootedSince;

    const outdated = !bootedSince && host.node.certificateSha256 !== '';
    const history = { outdated, ...this.#count(host, ranBoot, result) };
    const isReleased = host.request?.kind === 'RELEASE';
    const next: NextState = isReleased
      ? { state: 'RELEASED' }
      : afterRun(outcome, history, this.#options.policy(), this.#options.random);
    if (next.state !== 'QUEUED') host.request = undefined;
    this.#trackIncompleteRun(host, ranBoot, result);
    this.#publish(host, result, next, history, incompleteRun);
    if (isReleased) this.#options.hosts.release(host, 'OPERATOR');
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

  #count(
    { identity }: Host,
    boot: BootId,
    { runId, outcome }: RunResult,
  ): Pick<FailureHistory, 'failuresInRow' | 'loopCount'> {
    const { counters, upgradedBoots } = this.#options;
    // The node can report a rollback before its run ends. Its next boot then does not count towards a loop.
    if (outcome.kind === 'PROVISIONED' && !counters.wasRolledBack(identity, runId)) {
      counters.provisioned(identity, boot);
    }
    if (outcome.kind === 'UPGRADED') {
      counters.upgraded(identity, outcome.from);
      upgradedBoots.add(identity, boot);
    }
    const loopCount = isPreventedLoop(outcome) ? counters.countReturn(identity) : 0;
    switch (streakEffect(outcome)) {
      case 'ADDS':
        return { failuresInRow: counters.failed(identity), loopCount };
      case 'ENDS':
        counters.succeeded(identity);
        return { failuresInRow: 0, loopCount };
      case 'KEEPS':
        return { failuresInRow: counters.failuresInRow(identity), loopCount };
    }
  }

  #trackIncompleteRun({ identity }: Host, boot: BootId, { runId, outcome, incomplete }: RunResult): void {
    const { counters } = this.#options;
    const isProvisioned = outcome.kind === 'PROVISIONED';
    if (incomplete !== undefined) {
      const certain = incomplete === 'CONFIGURED';
      counters.recordIncompleteRun(identity, { runId, certain, boot: isProvisioned ? boot : undefined });
    } else if (isProvisioned) {
      counters.restarted(identity);
    }
  }

  #publish(
    { identity }: Host,
    result: RunResult,
    next: NextState,
    history: FailureHistory,
    incompleteRun?: IncompleteRun,
  ): void {
    const { runId, outcome, durationMs, lastStep } = result;
    const { sink } = this.#options;
    sink.publish({
      type: 'RUN_FINISHED',
      identity,
      runId,
      outcome: outcome.kind,
      reason: 'reason' in outcome ? outcome.reason : '',
      message: messageOf(outcome, incompleteRun),
      durationMs,
      nextState: next.state,
      nextStateMs: 'ms' in next ? next.ms : undefined,
      lastStep,
      configurationDigest: result.configurationDigest ?? '',
      unsettled: outcome.kind === 'PROVISIONED' && outcome.unsettled,
      failuresInRow: history.failuresInRow,
      credentialExpiresAt: result.credentialExpiresAt,
    });
    if (history.loopCount >= loopThreshold) {
      const backoffMs = 'ms' in next ? next.ms : 0;
      sink.publish({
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

function messageOf(outcome: Outcome, incompleteRun: IncompleteRun | undefined): string {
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

function provisionedMessage(unsettled: boolean, incompleteRun: IncompleteRun | undefined): string {
  const messages: string[] = [];
  if (unsettled) messages.push('the restart is not settled: check that the node confirms the run');
  if (incompleteRun !== undefined) {
    const configured = incompleteRun.certain ? 'configured' : 'perhaps configured';
    messages.push(`run ${incompleteRun.runId} had ${configured} it and could not restart it`);
  }
  return messages.join('; ');
}
