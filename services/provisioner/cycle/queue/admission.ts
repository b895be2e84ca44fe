// The admission table: the action that each category of node event causes for a host in each state. The table and the
// classifier are pure; scheduler.ts executes the actions.

import type { NodeEvent } from '../../model/node-event.ts';
import type { BootRelation } from './boots.ts';

export const hostStates = ['QUEUED', 'RUNNING', 'HELD', 'BACKING_OFF'] as const;

export type HostState = (typeof hostStates)[number];

/** A row of the admission table. UNKNOWN means that the scheduler has no host for the node. */
export type AdmissionState = HostState | 'UNKNOWN';

/** A column of the admission table. */
export type EventCategory =
  /** The node is in provisioning mode, in the host's current boot. */
  | 'SIGHTED_SAME_BOOT'
  /** The node is in provisioning mode, in a boot that the host has not seen. */
  | 'SIGHTED_NEW_BOOT'
  /** The node is gone, or has started with a configuration. */
  | 'LEFT'
  /** The event is irrelevant, for example because it is about a replaced boot. */
  | 'NOTHING';

export type Action =
  | 'IGNORE'
  /** Create a host and append it to the queue, if the queue has capacity. */
  | 'ADMIT'
  /** Update the address, certificate and sighting time. The host keeps its queue position. */
  | 'REFRESH'
  /** Like REFRESH, and discard the data fetched from the previous boot. */
  | 'REFRESH_AND_FORGET'
  | 'RELEASE'
  /** Record the event for the next run without changing the state. */
  | 'NOTE'
  /** Like NOTE, and interrupt the run unless it is past its point of no return. */
  | 'NOTE_AND_SUPERSEDE'
  /** Discard the previous boot's data and append the host to the queue, if the queue has capacity. */
  | 'END_HOLD';

/** The type makes a missing cell a compile error. */
export const admission: Readonly<Record<AdmissionState, Readonly<Record<EventCategory, Action>>>> = {
  UNKNOWN: {
    SIGHTED_SAME_BOOT: 'ADMIT',
    SIGHTED_NEW_BOOT: 'ADMIT',
    LEFT: 'IGNORE',
    NOTHING: 'IGNORE',
  },
  QUEUED: {
    SIGHTED_SAME_BOOT: 'REFRESH',
    SIGHTED_NEW_BOOT: 'REFRESH_AND_FORGET',
    LEFT: 'RELEASE',
    NOTHING: 'IGNORE',
  },
  RUNNING: {
    SIGHTED_SAME_BOOT: 'NOTE',
    SIGHTED_NEW_BOOT: 'NOTE_AND_SUPERSEDE',
    LEFT: 'NOTE',
    NOTHING: 'IGNORE',
  },
  HELD: {
    SIGHTED_SAME_BOOT: 'NOTE',
    SIGHTED_NEW_BOOT: 'END_HOLD',
    LEFT: 'NOTE',
    NOTHING: 'IGNORE',
  },
  BACKING_OFF: {
    SIGHTED_SAME_BOOT: 'NOTE',
    SIGHTED_NEW_BOOT: 'NOTE',
    LEFT: 'RELEASE',
    NOTHING: 'IGNORE',
  },
};

/**
 * Returns the admission table's column for an event.
 *
 * @param boot how the event's boot relates to the host; NEW if there is no host
 */
export function classifyEvent(type: NodeEvent['type'], boot: BootRelation): EventCategory {
  switch (type) {
    case 'STARTUP':
    case 'SIGHTED':
    case 'UPGRADED':
      if (boot === 'REPLACED') return 'NOTHING';
      return boot === 'NEW' ? 'SIGHTED_NEW_BOOT' : 'SIGHTED_SAME_BOOT';
    case 'SHUTDOWN':
    case 'EXPIRED':
      return boot === 'CURRENT' ? 'LEFT' : 'NOTHING';
    case 'PROVISIONED':
      return boot === 'REPLACED' ? 'NOTHING' : 'LEFT';
    case 'CONFLICT':
      return 'NOTHING';
  }
}
