// Describes an event for a chat room, and selects the events that a Slack webhook sends if it has no filter.

import { isWithdrawn } from '../../../../shared/model/causes.ts';
import { shortChange } from '../../../../shared/model/change-id.ts';
import { eventTypesFor } from '../../../../shared/model/event-types.ts';
import { shortRevision } from '../../../../shared/model/profiles-revision.ts';
import type { SiteProblem } from '../../model/problem.ts';
import type { CloudEvent } from './cloud-events.ts';

export interface Topic {
  /** Trusted text. All other fields are untrusted, and empty if the event lacks them. */
  readonly title: string;
  readonly reason: string;
  readonly by: string;
  readonly message: string;
  /** Replaces the usual limits on the length of the reason and the message. */
  readonly maxLength?: number;
}

type Details = Readonly<
  Partial<Record<'outcome' | 'state' | 'action' | 'change' | 'reason' | 'by' | 'message', string>>
> &
  Partial<SiteProblem> & {
    readonly renewal?: boolean;
    readonly automatic?: boolean;
    readonly revision?: string;
  };

export const defaultTypes: readonly string[] = eventTypesFor('chat');

/** Returns false for a run or an update that finished without a failure or a refusal, and for a duplicate. */
export function isNoteworthy(event: CloudEvent): boolean {
  const { outcome, state, reason, kind } = detailsOf(event);
  // The breaker, a pause and the opening of enrolment have events of their own.
  if (kind === 'HELPER_FAILING' || kind === 'PAUSED') return false;
  if (kind === 'ENROLMENT_CLOSED') return event.type === 'slipway.problem_started';
  if (state !== undefined && isWithdrawn(reason)) return false;
  const result = outcome ?? state;
  return result === undefined || /_(?:FAILED|REFUSED)$/.test(result);
}

/** Identifies a failure that recurs without an operator's action. Returns undefined for any other event. */
export function repeatKeyOf(event: CloudEvent): string | undefined {
  const { type, subject } = event;
  if (type === 'slipway.host_dropped') return type;
  const isFailure =
    defaultTypes.some((each) => type === `slipway.${each.toLowerCase()}`) && isNoteworthy(event);
  if (!isFailure || subject === undefined || detailsOf(event).renewal === false) return undefined;
  const { title, reason } = topicOf(event);
  return `${subject} ${title} ${reason.slice(0, 40)}`;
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

const problemTitles = { WARNING: 'Problem', URGENT: 'Urgent problem', CRITICAL: 'Critical problem' } as const;

export function topicOf(event: CloudEvent): Topic {
  const details = detailsOf(event);
  const { reason = '', by = '', message = '' } = details;
  // The later lines of a message are a hook's output, which is too long for a chat room.
  const [firstLine = ''] = message.trim().split('\n', 1);
  if (event.type.startsWith('slipway.problem_')) return problemTopic(event.type, details, firstLine);
  if (event.type === 'slipway.change_undone') return undoTopic(details);
  if (reason === 'ROLLBACK_FAILED')
    return { title: 'Rollback failed, so the workload may be down', reason: '', by, message: firstLine };
  const repeatsType = event.type === `slipway.${reason.toLowerCase()}`;
  return { title: titleOf(event.type, details), reason: repeatsType ? '' : reason, by, message: firstLine };
}

function problemTopic(type: string, details: Details, description: string): Topic {
  const { kind = '', subject = '', severity = 'WARNING', advice } = details;
  const hasEnded = type === 'slipway.problem_ended';
  const state = hasEnded ? 'Resolved problem' : problemTitles[severity];
  const title = `${state} (${kind.toLowerCase().replaceAll(/[^a-z]/g, ' ')})`;
  const message = hasEnded ? '' : `${description.slice(0, 350)}. ${advice}`;
  return { title, reason: subject, by: '', message, maxLength: 500 };
}

function undoTopic({ change = '', revision = '', by = '', automatic }: Details): Topic {
  const message = `change ${shortChange(change)}${automatic ? ` of ${by}` : ''}, back to revision ${shortRevision(revision)}`;
  return automatic
    ? { title: 'A change failed and was undone automatically', reason: '', by: '', message }
    : { title: 'Change undone', reason: '', by, message };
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
export function detailsOf({ type, data }: CloudEvent): Details {
  const field = type.replace('slipway.', '').replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return (data as Readonly<Record<string, Details | undefined>>)[field] ?? {};
}
