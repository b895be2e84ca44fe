// Computes a run from its events. A node's record and its longer history both use these pure functions.

import type { EventOf, ProvisioningEvent } from '../../model/event.ts';
import type { RecordedRun } from '../../model/node-record.ts';
import { storableText } from './storable-text.ts';

/** The characters of a message in a node record. @limit store The message is truncated. */
export const maxMessageLength = 1_000;
/** The characters of a failed activation's message in a node record. @limit store The message is truncated. */
const maxActivationMessageLength = 4_096;

export function startedRun({ runId, fence, bootId }: EventOf<'RUN_STARTED'>, at: number): RecordedRun {
  return { runId, fence: fence.toString(), bootId, startedAt: at };
}

/** Returns the run after an event. Events of other runs leave it unchanged. */
export function applyToRun(run: RecordedRun, event: ProvisioningEvent, at: number): RecordedRun {
  if (!('runId' in event) || event.runId !== run.runId) return run;
  switch (event.type) {
    case 'STEP_COMPLETED':
    case 'STEP_FAILED':
      return { ...run, lastStep: event.step };
    case 'RUN_FINISHED':
      return {
        ...run,
        bootId: event.bootId ?? run.bootId,
        outcome: event.outcome,
        endedAt: at,
        durationMs: Math.round(event.durationMs),
        reason: event.reason,
        cause: event.cause,
        message: storableText(event.message, maxMessageLength),
        lastStep: event.lastStep ?? run.lastStep,
        unsettled: event.unsettled,
        incomplete: event.incomplete,
        configurationDigest: event.configurationDigest,
      };
    case 'NODE_CONFIRMED':
      return { ...run, confirmation: 'CONFIRMED', confirmationAt: at };
    case 'CONFIRMATION_MISSED':
      // A former owner of the node can log its timeout after the result.
      return run.confirmation === undefined ? { ...run, confirmation: 'MISSED', confirmationAt: at } : run;
    case 'ACTIVATION_FAILED': {
      const activationMessage = storableText(event.message, maxActivationMessageLength);
      return {
        ...run,
        confirmation: 'ACTIVATION_FAILED',
        confirmationAt: at,
        activationCause: event.cause,
        activationMessage,
      };
    }
    default:
      return run;
  }
}
