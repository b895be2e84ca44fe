// Writes a log line for each provisioning event. Operators' scripts match the message texts and the field names.

import { shortChange } from '../../../../shared/model/change-id.js';
import { shortRevision } from '../../../../shared/model/profiles-revision.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { EventSink, ProvisioningEvent } from '../../model/event.js';

type LoggedEvent = Exclude<
  ProvisioningEvent,
  { type: 'OPERATOR_COMMAND' | 'ROLLOUT_COMMAND' | 'WEBHOOK_SKIPPED' }
>;
type EventType = LoggedEvent['type'];
type Level = 'debug' | 'info' | 'warn' | 'error';

/** Returns a sink that logs each event whose level is enabled. */
export function logLines(log: Logger): EventSink {
  const nameOf = logNames();
  return {
    publish: (event) => {
      // The code that carries out an operator's command logs it.
      if (
        event.type === 'OPERATOR_COMMAND' ||
        event.type === 'ROLLOUT_COMMAND' ||
        event.type === 'WEBHOOK_SKIPPED'
      )
        return;
      const level = levelOf(event);
      if (log.isLevelEnabled(level)) log[level](fieldsOf(event, nameOf), messageOf(event));
    },
  };
}

function levelOf(event: LoggedEvent): Level {
  if (event.type === 'UPDATE_FINISHED' && event.state === 'FAILED') return 'warn';
  if (event.type === 'CHANGE_UNDONE' && event.automatic) return 'warn';
  return levels[event.type];
}

const levels: Readonly<Record<EventType, Level>> = {
  HOST_QUEUED: 'debug',
  HOST_DROPPED: 'warn',
  HOST_RELEASED: 'debug',
  RUN_STARTED: 'debug',
  STEP_COMPLETED: 'debug',
  STEP_FAILED: 'warn',
  RUN_FINISHED: 'info',
  NODE_CONFIRMED: 'info',
  NODE_RECONFIRMED: 'info',
  ADDRESS_CHANGED: 'info',
  NODE_CHANGED: 'debug',
  CONFIRMATION_MISSED: 'warn',
  ACTIVATION_FAILED: 'warn',
  PROVISION_LOOP: 'warn',
  NODE_CONFLICT: 'warn',
  BINDING_CHANGED: 'info',
  STORE_EXPORTED: 'info',
  ENROLMENT_OPENED: 'info',
  OPERATOR_REVOKED: 'info',
  PROFILES_PUBLISHED: 'info',
  CHANGE_UNDONE: 'info',
  SECRET_SET: 'info',
  SECRET_DELETED: 'info',
  TOKEN_ISSUED: 'info',
  TOKEN_REVOKED: 'info',
  HOOK_OUTPUT_REQUEST: 'info',
  UPDATE_STARTED: 'info',
  UPDATE_FINISHED: 'info',
  UPDATE_CONFIRMED: 'info',
  UPDATE_FAILED: 'warn',
  PAUSED: 'info',
  RESUMED: 'info',
  PROBLEM_STARTED: 'warn',
  PROBLEM_ENDED: 'info',
  BREAKER_OPENED: 'error',
  BREAKER_CLOSED: 'info',
};

function messageOf(event: LoggedEvent): string {
  switch (event.type) {
    case 'HOST_QUEUED':
      return 'host queued';
    case 'HOST_DROPPED':
      return 'the queue is full: sighted hosts were dropped';
    case 'HOST_RELEASED':
      return 'host released';
    case 'RUN_STARTED':
      return 'run started';
    case 'STEP_COMPLETED':
      return 'step completed';
    case 'STEP_FAILED':
      return event.willRetry ? 'step failed and is tried again' : 'step failed';
    case 'RUN_FINISHED':
      return `run finished: ${event.outcome}`;
    case 'NODE_CONFIRMED':
      return 'node came up with its configuration';
    case 'NODE_RECONFIRMED':
      return 'node is back with its confirmed configuration';
    case 'ADDRESS_CHANGED':
      return 'node has another address';
    case 'NODE_CHANGED':
      return 'node record changed';
    case 'CONFIRMATION_MISSED':
      return 'node did not say that it came up with its configuration';
    case 'ACTIVATION_FAILED':
      return 'activation failed: the node rolled back its configuration';
    case 'PROVISION_LOOP':
      return 'node keeps coming back unprovisioned';
    case 'NODE_CONFLICT':
      return 'two machines speak in the name of one node';
    case 'BINDING_CHANGED':
      return `binding changed: ${event.change}`;
    case 'STORE_EXPORTED':
      return 'store exported by an operator';
    case 'ENROLMENT_OPENED':
      return 'enrolment opened by an operator';
    case 'OPERATOR_REVOKED':
      return 'the key of an operator or a viewer was revoked';
    case 'PROFILES_PUBLISHED':
      return `revision ${shortRevision(event.revision)} of the profiles was published`;
    case 'CHANGE_UNDONE':
      return `change ${shortChange(event.change)} was undone${event.automatic ? ' automatically' : ''}`;
    case 'SECRET_SET':
      return `the secret ${event.name} was set`;
    case 'SECRET_DELETED':
      return `the secret ${event.name} was deleted`;
    case 'TOKEN_ISSUED':
      return 'a provisioning token was issued';
    case 'TOKEN_REVOKED':
      return 'a provisioning token was revoked';
    case 'HOOK_OUTPUT_REQUEST':
      return 'withheld hook output requested by an admin';
    case 'UPDATE_STARTED':
      return `${kindOf(event)} started`;
    case 'UPDATE_FINISHED':
      return `${kindOf(event)} finished: ${event.state}`;
    case 'UPDATE_CONFIRMED':
      return `${kindOf(event)} confirmed by the node`;
    case 'UPDATE_FAILED':
      return `${kindOf(event)} failed on the node`;
    case 'PAUSED':
      return 'paused by an operator';
    case 'RESUMED':
      return 'resumed by an operator';
    case 'PROBLEM_STARTED':
      return 'a problem started or became more severe';
    case 'PROBLEM_ENDED':
      return 'a problem ended';
    case 'BREAKER_OPENED':
      return 'the helper fails for every node: no runs start until it works again';
    case 'BREAKER_CLOSED':
      return 'the helper works again';
  }
}

function kindOf({ renewal }: { readonly renewal: boolean }): string {
  return renewal ? 'renewal' : 'update';
}

/** The log line's name replaces the type, and the others are nested data for the node's record. */
const unloggedProperties: ReadonlySet<string> = new Set(['type', 'certificates', 'sent']);

/** Returns the lower-case type as `event`, then the event's non-empty properties, with numbers rounded. */
function fieldsOf(event: ProvisioningEvent, nameOf: (key: string) => string): { event: string } {
  const fields: { event: string; [name: string]: unknown } = { event: event.type.toLowerCase() };
  for (const [key, value] of Object.entries(event)) {
    if (unloggedProperties.has(key) || value === '' || value === undefined) continue;
    fields[nameOf(key)] = logValue(value);
  }
  return fields;
}

function logValue(value: unknown): unknown {
  if (typeof value === 'number') return Math.round(value);
  return typeof value === 'bigint' ? value.toString() : value;
}

/** Returns a memoised camelCase to snake_case converter. The cache is bounded by the event types' property names. */
function logNames(): (key: string) => string {
  const names = new Map<string, string>();
  return (key) => {
    const known = names.get(key);
    if (known !== undefined) return known;
    const name = key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    names.set(key, name);
    return name;
  };
}
