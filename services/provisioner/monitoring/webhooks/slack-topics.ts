// Describes an event for a chat room, and selects the events that a Slack webhook sends if it has no filter.

import { isWithdrawn } from '../../../../shared/model/withdrawn-update.js';
import type { CloudEvent } from './cloud-events.js';

export interface Topic {
  /** Trusted text. All other fields are untrusted, and empty if the event lacks them. */
  readonly title: string;
  readonly reason: string;
  readonly by: string;
  readonly message: string;
}

type Details = Readonly<
  Partial<Record<'outcome' | 'state' | 'action' | 'change' | 'reason' | 'by' | 'message', string>>
> & { readonly renewal?: boolean };

/** Failures, and changes that affect the whole site. */
export const defaultTypes = [
  'RUN_FINISHED',
  'UPDATE_FINISHED',
  'UPDATE_FAILED',
  'ACTIVATION_FAILED',
  'CONFIRMATION_MISSED',
  'PROVISION_LOOP',
  'NODE_CONFLICT',
  'HOST_DROPPED',
  'BREAKER_OPENED',
  'BREAKER_CLOSED',
  'PAUSED',
  'RESUMED',
  'ENROLMENT_OPENED',
] as const;

/** Returns false for a run or an update that finished without a failure or a refusal. */
export function isNoteworthy(event: CloudEvent): boolean {
  const { outcome, state, reason } = detailsOf(event);
  if (state !== undefined && isWithdrawn(reason)) return false;
  const result = outcome ?? state;
  return result === undefined || /_(?:FAILED|REFUSED)$/.test(result);
}

/** Titles for the types whose names do not explain them. */
const titles: Readonly<Record<string, string>> = {
  'slipway.gap': 'Events are missing from the log',
  'slipway.host_dropped': 'The queue was full, so hosts were dropped',
  'slipway.provision_loop': 'A node keeps returning unprovisioned',
  'slipway.node_conflict': 'Two machines claim one name',
  'slipway.breaker_opened': 'Runs stopped, because the helper keeps failing',
  'slipway.breaker_closed': 'The helper works again',
  'slipway.paused': 'Provisioning paused',
  'slipway.resumed': 'Provisioning resumed',
};

export function topicOf(event: CloudEvent): Topic {
  const details = detailsOf(event);
  const { reason = '', by = '', message = '' } = details;
  // The later lines of a message are a hook's output, which is too long for a chat room.
  const [firstLine = ''] = message.trim().split('\n', 1);
  if (reason === 'ROLLBACK_FAILED')
    return { title: 'Rollback failed, so the workload may be down', reason: '', by, message: firstLine };
  const repeatsType = event.type === `slipway.${reason.toLowerCase()}`;
  return { title: titleOf(event.type, details), reason: repeatsType ? '' : reason, by, message: firstLine };
}

function titleOf(type: string, { outcome, state, action, change, renewal }: Details): string {
  const variant = (outcome ?? state ?? action ?? change)?.replace(
    /^(?:OUTCOME|UPDATE_STATE|OPERATOR_ACTION|BINDING_CHANGE)_/,
    '',
  );
  const name = type.replace('slipway.', '').replace('update', renewal ? 'renewal' : 'update');
  const phrase = variant === undefined ? name : `${name}: ${variant}`.replace(/_finished:(?= FAILED)/, '');
  const words = phrase.toLowerCase().replaceAll('_', ' ');
  return titles[type] ?? words.charAt(0).toUpperCase() + words.slice(1);
}

/** The details are in the field that is named after the type. */
function detailsOf({ type, data }: CloudEvent): Details {
  const field = type.replace('slipway.', '').replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return (data as Readonly<Record<string, Details | undefined>>)[field] ?? {};
}
