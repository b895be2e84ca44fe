// Handles the activation failures that sightings carry: counts each one once, emits ACTIVATION_FAILED and
// starts the node's backoff.

import type { Random } from '../../../shared/async/random.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import type { EventSink } from '../model/event.js';
import type { Sighting } from '../model/node-event.js';
import type { Counters } from './counters.js';
import { activationBackoffMs, type DispositionPolicy } from './disposition.js';
import type { Enqueuer } from './enqueuer.js';
import type { Host } from './host.js';

export interface ActivationFailuresOptions {
  /** Returns true for the first report that a node rolled back one of its own runs. */
  readonly rolledBack: (identity: Identity, runId: RunId) => boolean;
  readonly counters: Counters;
  readonly enqueuer: Enqueuer;
  readonly policy: () => DispositionPolicy;
  readonly random: Random;
  readonly sink: EventSink;
}

/**
 * Handles the sighting's activation failure, if it has a new one. Call this before the sighting is admitted: {@link
 * Enqueuer} applies the backoff to hosts that are unknown, held or still running.
 *
 * @param host undefined if the fleet has no record of the node
 */
export function handleActivationFailure(
  { rolledBack, counters, enqueuer, policy, random, sink }: ActivationFailuresOptions,
  { node, activationFailure }: Sighting,
  host: Host | undefined,
): void {
  const { identity, bootId } = node;
  if (activationFailure === undefined || !rolledBack(identity, activationFailure.runId)) return;
  const { runId, message } = activationFailure;
  const failuresInRow = counters.activationFailures(identity) + 1;
  const isRetried = host !== undefined && hasNewerRun(host, runId, bootId);
  const backoffMs = isRetried ? undefined : activationBackoffMs(failuresInRow, policy(), random);
  counters.activationFailed(identity, runId, backoffMs);
  sink.publish({ type: 'ACTIVATION_FAILED', identity, runId, message, failuresInRow, backoffMs });
  if (host === undefined || backoffMs === undefined) return;
  switch (host.state.kind) {
    case 'RUNNING':
      // The report proves that the node committed and restarted, so the run need not wait for lost replies.
      host.state.run.settle();
      return;
    case 'QUEUED':
    case 'BACKING_OFF':
      enqueuer.backOff(host, backoffMs);
      return;
    case 'HELD':
  }
}

/** Returns true if a run after the rolled-back one was requested, is in progress or has already ended. */
function hasNewerRun({ state, request, boots }: Host, rolledBackRun: RunId, reportingBoot: BootId): boolean {
  switch (state.kind) {
    case 'RUNNING':
      return state.run.runId !== rolledBackRun;
    case 'QUEUED':
      return request?.kind === 'PROVISION';
    case 'HELD':
      return boots.current === reportingBoot;
    case 'BACKING_OFF':
      return false;
  }
}
