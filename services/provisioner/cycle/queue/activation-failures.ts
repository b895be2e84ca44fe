// Handles the activation failures that sightings carry: counts each one once, emits ACTIVATION_FAILED and
// starts the node's backoff.

import type { BootId, RunId } from '../../../../shared/model/identity.ts';
import type { Sighting } from '../../model/node-event.ts';
import { awaitsResult, findRun, type RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { activationBackoffMs, type DispositionPolicy } from './disposition.ts';
import type { Enqueuer } from './enqueuer.ts';
import type { Host } from './host.ts';

export interface ActivationFailuresOptions extends Pick<Runtime, 'random' | 'events'> {
  readonly recordOf: RecordOf;
  readonly enqueuer: Enqueuer;
  readonly policy: () => DispositionPolicy;
}

/**
 * Handles the sighting's activation failure, if it has a new one. Call this before the sighting is admitted: {@link
 * Enqueuer} applies the backoff to hosts that are unknown, held or still running.
 *
 * @param host undefined if the scheduler has no host for the node
 */
export function handleActivationFailure(
  { recordOf, enqueuer, policy, random, events }: ActivationFailuresOptions,
  { node, activationFailure }: Sighting,
  host: Host | undefined,
): void {
  const { identity, bootId } = node;
  if (activationFailure === undefined) return;
  const { runId, cause, message } = activationFailure;
  const record = recordOf(identity);
  const run = findRun(record, runId);
  // Sightings repeat the failure, and a node can name any run.
  if (run === undefined || !awaitsResult(run)) return;
  const failuresInRow = (record?.rollbacks?.count ?? 0) + 1;
  const isRetried = host !== undefined && hasNewerRun(host, runId, bootId);
  const backoffMs = isRetried ? undefined : activationBackoffMs(failuresInRow, policy(), random);
  events.publish({ type: 'ACTIVATION_FAILED', identity, runId, cause, message, failuresInRow, backoffMs });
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
