// Declares how each type of provisioning event is logged, audited and shown. Operators' scripts match the messages.

import type { LogLevel } from '../telemetry/logger.ts';
import { shortChange } from './change-id.ts';
import { shortRevision } from './profiles-revision.ts';

export interface EventRule<Event = never> {
  /** The level of the event's log line. Without a level and a message, there is no line. */
  readonly level?: LogLevel | ((event: Event) => LogLevel);
  readonly message?: string | ((event: Event) => string);
  /** The type belongs to the audit trail, because it can record what an operator did. */
  readonly audit?: true;
  /** A Slack webhook without a filter sends the type. This suits failures, and changes that affect the whole site. */
  readonly chat?: true;
  /** The usual colour of the type in a terminal and on the dashboard. */
  readonly tone?: 'good' | 'bad' | 'busy';
}

/** The keys are the names in the contract's `EventType`. */
export const eventRules = {
  HOST_QUEUED: { level: 'debug', message: 'host queued' },
  HOST_DROPPED: {
    level: 'warn',
    message: 'the queue is full: sighted hosts were dropped',
    chat: true,
    tone: 'bad',
  },
  HOST_RELEASED: { level: 'debug', message: 'host released' },
  RUN_STARTED: { level: 'debug', message: 'run started' },
  STEP_COMPLETED: { level: 'debug', message: 'step completed' },
  STEP_FAILED: {
    level: 'warn',
    message: (it: { willRetry: boolean }) =>
      it.willRetry ? 'step failed and is tried again' : 'step failed',
    tone: 'busy',
  },
  RUN_FINISHED: {
    level: 'info',
    message: (it: { outcome: string }) => `run finished: ${it.outcome}`,
    chat: true,
  },
  NODE_CONFIRMED: { level: 'info', message: 'node came up with its configuration', tone: 'good' },
  NODE_RECONFIRMED: { level: 'info', message: 'node is back with its confirmed configuration', tone: 'good' },
  ADDRESS_CHANGED: { level: 'info', message: 'node has another address' },
  NODE_CHANGED: { level: 'debug', message: 'node record changed' },
  CONFIRMATION_MISSED: {
    level: 'warn',
    message: 'node did not say that it came up with its configuration',
    chat: true,
    tone: 'bad',
  },
  ACTIVATION_FAILED: {
    level: 'warn',
    message: 'activation failed: the node rolled back its configuration',
    chat: true,
    tone: 'bad',
  },
  PROVISION_LOOP: { level: 'warn', message: 'node keeps coming back unprovisioned', chat: true, tone: 'bad' },
  NODE_CONFLICT: {
    level: 'warn',
    message: 'two machines speak in the name of one node',
    chat: true,
    tone: 'bad',
  },
  BINDING_CHANGED: {
    level: 'info',
    message: (it: { change: string }) => `binding changed: ${it.change}`,
    audit: true,
  },
  STORE_EXPORTED: { level: 'info', message: 'store exported by an operator', audit: true, tone: 'busy' },
  ENROLMENT_OPENED: {
    level: 'info',
    message: 'enrolment opened by an operator',
    audit: true,
    chat: true,
    tone: 'busy',
  },
  OPERATOR_ADDED: {
    level: 'info',
    message: (it: { role: string }) => `a certificate with the ${it.role} role was issued`,
    audit: true,
    tone: 'busy',
  },
  OPERATOR_REVOKED: {
    level: 'info',
    message: 'the key of an operator or a viewer was revoked',
    audit: true,
    tone: 'busy',
  },
  PROFILES_PUBLISHED: {
    level: 'info',
    message: (it: { revision: string }) =>
      `revision ${shortRevision(it.revision)} of the profiles was published`,
    audit: true,
    tone: 'busy',
  },
  CHANGE_UNDONE: {
    level: (it: { automatic: boolean }) => (it.automatic ? 'warn' : 'info'),
    message: (it: { change: string; automatic: boolean }) =>
      `change ${shortChange(it.change)} was undone${it.automatic ? ' automatically' : ''}`,
    audit: true,
    chat: true,
    tone: 'busy',
  },
  SECRET_SET: {
    level: 'info',
    message: (it: { name: string }) => `the secret ${it.name} was set`,
    audit: true,
    tone: 'busy',
  },
  SECRET_DELETED: {
    level: 'info',
    message: (it: { name: string }) => `the secret ${it.name} was deleted`,
    audit: true,
    tone: 'busy',
  },
  TOKEN_ISSUED: { level: 'info', message: 'a provisioning token was issued', audit: true, tone: 'busy' },
  TOKEN_REVOKED: { level: 'info', message: 'a provisioning token was revoked', audit: true, tone: 'busy' },
  HOOK_OUTPUT_REQUEST: {
    level: 'info',
    message: 'withheld hook output requested by an admin',
    audit: true,
    tone: 'busy',
  },
  UPDATE_STARTED: {
    level: 'info',
    message: (it: { renewal: boolean }) => `${kindOf(it)} started`,
    audit: true,
  },
  UPDATE_FINISHED: {
    level: (it: { state: string }) => (it.state === 'FAILED' ? 'warn' : 'info'),
    message: (it: { renewal: boolean; state: string }) => `${kindOf(it)} finished: ${it.state}`,
    chat: true,
  },
  UPDATE_CONFIRMED: {
    level: 'info',
    message: (it: { renewal: boolean }) => `${kindOf(it)} confirmed by the node`,
    tone: 'good',
  },
  UPDATE_FAILED: {
    level: 'warn',
    message: (it: { renewal: boolean }) => `${kindOf(it)} failed on the node`,
    chat: true,
    tone: 'bad',
  },
  PAUSED: { level: 'info', message: 'paused by an operator', audit: true, chat: true, tone: 'busy' },
  RESUMED: { level: 'info', message: 'resumed by an operator', audit: true, chat: true, tone: 'busy' },
  PROBLEM_STARTED: {
    level: 'warn',
    message: 'a problem started or became more severe',
    chat: true,
    tone: 'bad',
  },
  PROBLEM_ENDED: { level: 'info', message: 'a problem ended', chat: true, tone: 'good' },
  BREAKER_OPENED: {
    level: 'error',
    message: 'the helper fails for every node: no runs start until it works again',
    chat: true,
    tone: 'bad',
  },
  BREAKER_CLOSED: { level: 'info', message: 'the helper works again', chat: true, tone: 'good' },
  // The code that carries out these commands logs them.
  OPERATOR_COMMAND: { audit: true, tone: 'busy' },
  ROLLOUT_COMMAND: { audit: true, tone: 'busy' },
  WEBHOOK_SKIPPED: { audit: true, tone: 'busy' },
  // No release emits these, but the contract has them.
  LEADER_WON: {},
  LEADER_LOST: { tone: 'bad' },
} as const satisfies Record<string, EventRule>;

export type EventTypeName = keyof typeof eventRules;

/** Returns undefined for a type that only a later release knows. */
export function ruleOfEvent(type: string): EventRule | undefined {
  return Object.hasOwn(eventRules, type) ? eventRules[type as EventTypeName] : undefined;
}

export function eventTypesFor(purpose: 'audit' | 'chat'): EventTypeName[] {
  return (Object.keys(eventRules) as EventTypeName[]).filter((type) => ruleOfEvent(type)?.[purpose]);
}

function kindOf({ renewal }: { readonly renewal: boolean }): string {
  return renewal ? 'renewal' : 'update';
}
