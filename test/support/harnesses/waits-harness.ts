// Test data and a builder for the explanations of why a host is waiting.

import type { ReleaseCause } from '../../../services/provisioner/model/event.ts';
import type { NodeRecord, NodeState } from '../../../services/provisioner/model/node-record.ts';
import type {
  HostFacts,
  HostSituation,
  ShownRun,
  Wait,
  WaitContext,
} from '../../../services/provisioner/monitoring/status/waits/wait.ts';
import { waitsOf } from '../../../services/provisioner/monitoring/status/waits/waits.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { boot } from '../node-events.ts';
import { nodeRecord } from '../node-records.ts';

export const now = Date.UTC(2030, 0, 1);
export const until = now + 240_000;

export const defaultContext: WaitContext = {
  now,
  pause: undefined,
  breaker: { failuresInRow: 0, reason: '', message: '', open: undefined },
  workers: { busy: 3, total: 64 },
  intervalMs: 60_000,
  discoveryMissing: undefined,
  queueLimit: 50_000,
  queueIsFull: false,
  helper: { slots: 4, waiting: 9, timeoutMs: 10_000 },
};
/** An open breaker. */
export const breaker: WaitContext['breaker'] = {
  failuresInRow: 22,
  reason: 'HELPER_EXIT',
  message: 'exit code 3',
  open: { since: now - 30_000, nextProbeAt: now + 4_000 },
};
export const pause = { since: now - 60_000, by: 'ops', message: 'new switch' };
export const noDiscovery = 'no discovery service is watched (d:1: connect ECONNREFUSED)';

export function run(over: Partial<ShownRun> = {}): ShownRun {
  return {
    runId: newRunId(),
    fence: '1',
    earlier: false,
    bootId: boot(1),
    startedAt: now - 2_000,
    durationMs: 1_000,
    outcome: 'FAILED',
    reason: 'UNREACHABLE',
    message: 'connect ECONNREFUSED',
    lastStep: 'IDENTIFY',
    unsettled: false,
    confirmation: undefined,
    confirmationAt: undefined,
    ...over,
  };
}

export function released(cause: ReleaseCause | undefined): NodeRecord['released'] {
  return cause && { cause, at: now - 1_000 };
}

function stateAfter(last: ShownRun | undefined): NodeState {
  if (last?.confirmation !== undefined) return last.confirmation === 'CONFIRMED' ? 'CONFIRMED' : 'FAILED';
  if (last?.outcome === 'PROVISIONED') return 'AWAITING_CONFIRMATION';
  if (last?.outcome === 'SHUT_DOWN' || last?.outcome === 'DEFERRED') return last.outcome;
  return last?.reason ? 'FAILED' : 'WAITING';
}

export interface Case {
  readonly situation: HostSituation;
  readonly runs?: readonly ShownRun[];
  readonly past?: Partial<NodeRecord>;
  readonly subject?: Partial<HostFacts>;
  readonly under?: Partial<WaitContext>;
}

export function waits({ situation, runs = [], past, subject, under }: Case): Wait[] {
  return waitsOf(
    {
      situation,
      lastSightedAt: now - 5_000,
      isStale: false,
      record: nodeRecord('a.example.net', { state: stateAfter(runs[0]), admittedAt: now - 9_000, ...past }),
      runs,
      pending: undefined,
      ...subject,
    },
    { ...defaultContext, ...under },
  );
}

export const causes = (all: readonly Wait[]) => all.map(({ cause }) => cause);
export const messages = (all: readonly Wait[]) => all.map(({ details }) => details).join(' | ');
