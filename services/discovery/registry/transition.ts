// The lease state machine: the next phase and the event for each phase and report type.

import type { ReportType } from '../model/announcement.ts';
import type { NodeEvent } from '../model/node-event.ts';
import type { LeasePhase } from './lease.ts';

export interface Transition {
  readonly phase: LeasePhase;
  /** Undefined if no event is emitted. */
  readonly event: Exclude<NodeEvent['type'], 'EXPIRED' | 'CONFLICT' | 'CHECKED_IN'> | undefined;
}

/** NEW means that the boot does not hold the lease yet. */
export type PreviousPhase = LeasePhase | 'NEW';

const table: Readonly<Record<PreviousPhase, Readonly<Record<ReportType, Transition>>>> = {
  NEW: {
    STARTUP: { phase: 'PROVISIONING', event: 'STARTUP' },
    ALIVE: { phase: 'PROVISIONING', event: 'SIGHTED' },
    UPGRADED: { phase: 'PROVISIONING', event: 'UPGRADED' },
    PROVISIONED: { phase: 'CONFIGURED', event: 'PROVISIONED' },
    SHUTDOWN: { phase: 'GONE', event: 'SHUTDOWN' },
  },
  PROVISIONING: {
    STARTUP: { phase: 'PROVISIONING', event: 'STARTUP' },
    ALIVE: { phase: 'PROVISIONING', event: undefined },
    UPGRADED: { phase: 'PROVISIONING', event: 'UPGRADED' },
    PROVISIONED: { phase: 'CONFIGURED', event: 'PROVISIONED' },
    SHUTDOWN: { phase: 'GONE', event: 'SHUTDOWN' },
  },
  // A configured boot never returns to provisioning mode.
  CONFIGURED: {
    STARTUP: { phase: 'CONFIGURED', event: undefined },
    ALIVE: { phase: 'CONFIGURED', event: undefined },
    UPGRADED: { phase: 'CONFIGURED', event: undefined },
    PROVISIONED: { phase: 'CONFIGURED', event: 'PROVISIONED' },
    SHUTDOWN: { phase: 'GONE', event: 'SHUTDOWN' },
  },
  // A boot that reports again after its SHUTDOWN is still running.
  GONE: {
    STARTUP: { phase: 'PROVISIONING', event: 'SIGHTED' },
    ALIVE: { phase: 'PROVISIONING', event: 'SIGHTED' },
    UPGRADED: { phase: 'PROVISIONING', event: 'SIGHTED' },
    PROVISIONED: { phase: 'CONFIGURED', event: 'PROVISIONED' },
    SHUTDOWN: { phase: 'GONE', event: undefined },
  },
};

/** Looks up the transition for a report. */
export function transition(before: PreviousPhase, type: ReportType): Transition {
  return table[before][type];
}
