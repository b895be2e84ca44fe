// Computes how updates, renewals and check-ins change a node's record. They never change its state.

import type { CheckIn } from '../../../../shared/model/check-in.js';
import type { EventOf } from '../../model/event.js';
import type { NodeRecord, RecordedUpdate, UpdateState } from '../../model/node-record.js';
import { isOpen } from '../../model/node-record.js';
import { maxMessageLength } from './apply-to-run.js';
import type { Change } from './record-change.js';
import { storableText } from './storable-text.js';

/** Check-ins that come sooner than this after the recorded one cause no write. */
const lastSeenResolutionMs = 30_000;

export function updated(
  record: NodeRecord,
  event: EventOf<'UPDATE_STARTED' | 'UPDATE_FINISHED' | 'UPDATE_CONFIRMED' | 'UPDATE_FAILED'>,
  at: number,
): Change {
  const { runId } = event;
  const slot = event.renewal ? 'renewal' : 'update';
  const run = record[slot]?.runId === runId ? record[slot] : undefined;
  const moved = (state: UpdateState, reason = '', message = ''): Change =>
    run && { [slot]: { ...run, state, since: at, reason, message: storableText(message, maxMessageLength) } };
  switch (event.type) {
    case 'UPDATE_STARTED': {
      const { force, revision, deadline } = event;
      const request = { by: storableText(event.by, 255), force, revision, deadline };
      const pending: RecordedUpdate = {
        runId,
        ...request,
        state: 'PENDING',
        since: at,
        reason: '',
        message: '',
      };
      return run === undefined ? { [slot]: pending } : undefined;
    }
    case 'UPDATE_FINISHED':
      // The node's report can arrive before the run ends.
      if (run?.state !== 'PENDING') return undefined;
      return {
        ...moved(event.state, event.reason, event.message),
        ...(event.state === 'UNCHANGED' && source(event)),
      };
    case 'UPDATE_CONFIRMED':
      return {
        ...moved('CONFIRMED'),
        ...source(event),
        updatedBy: runId,
        rollbackFailedAt: undefined,
        credentialExpiresAt: event.credentialExpiresAt,
        // An update replaces the credentials too.
        ...(!event.renewal && record.renewal?.state === 'FAILED' && { renewal: undefined }),
      };
    case 'UPDATE_FAILED':
      if (run === undefined || run.state === 'CONFIRMED') return undefined;
      return {
        ...moved('FAILED', event.reason, event.message),
        ...(event.reason === 'ROLLBACK_FAILED' && { rollbackFailedAt: at }),
      };
  }
}

function source({ profile, revision }: { readonly profile: string; readonly revision: string }): Change {
  return { profile: profile || undefined, revision: revision || undefined };
}

/** A new provisioning replaces the results of earlier updates. An open one still gets its own result. */
export function updatesEnded({ update, renewal }: NodeRecord): Change {
  return {
    updatedBy: undefined,
    rollbackFailedAt: undefined,
    checkIn: undefined,
    update: isOpen(update) ? update : undefined,
    renewal: isOpen(renewal) ? renewal : undefined,
  };
}

/** @param at when discovery received the report */
export function checkedIn(
  { checkIn: last }: NodeRecord,
  { trustedCas, caStatement }: CheckIn,
  at: number,
): Change {
  const isSame = last?.caStatement === caStatement && last.trustedCas.join() === trustedCas.join();
  if (last !== undefined && at < last.at + (isSame ? lastSeenResolutionMs : 0)) return undefined;
  return { checkIn: { at, trustedCas, caStatement } };
}
