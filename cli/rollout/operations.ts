// Defines each rolling operation: its request to one node, the nodes that it skips, and when a node is finished.

import { type NodeRecord, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome } from '../../shared/gen/slipway/provisioner/v1/host.js';
import type { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { Connection } from '../connection/connect.js';
import { filterOf } from '../fleet/filter.js';
import { shortMessage } from '../fleet/lines.js';
import { allRecords, type FleetConnection } from '../fleet/records.js';

export type OperationName = 'provision' | 'reprovision' | 'restart' | 'shutdown';

export interface Connections {
  readonly fleet: FleetConnection;
  readonly provisioner: Connection<ProvisionerServiceService>;
}

/** The end of an operation on one node. UNFINISHED means that the request was sent and its result is unknown. */
export interface NodeResult {
  readonly result: 'SUCCEEDED' | 'FAILED' | 'SKIPPED' | 'UNFINISHED';
  /** A stable code; empty for SUCCEEDED. */
  readonly reason: string;
  readonly message: string;
}

/** Returns the node's result from its current record, or undefined if it is not finished. */
export type ResultCheck = (record: NodeRecord) => NodeResult | undefined;

export interface Operation {
  /** Completes "N nodes were ...". */
  readonly done: string;
  /** True if the operation needs runs, and therefore a provisioner that is ready and not paused. */
  readonly needsRuns: boolean;
  /** Nodes in this state are skipped without a request. */
  readonly skippedState: NodeState;
  /** Refusals that mean that the operation does not apply to the node. */
  readonly skippedReasons: readonly string[];
  /**
   * Sends the request. Returns undefined if that finishes the node.
   *
   * @param before the node's record before the request
   * @throws CommandError
   */
  start(connections: Connections, before: NodeRecord, force: boolean): Promise<ResultCheck | undefined>;
}

export const succeeded: NodeResult = { result: 'SUCCEEDED', reason: '', message: '' };

export const operations: Readonly<Record<OperationName, Operation>> = {
  provision: {
    done: 'provisioned',
    needsRuns: true,
    skippedState: NodeState.CONFIRMED,
    skippedReasons: ['NOT_PROVISIONING'],
    async start({ fleet, provisioner: { client, call } }, before, force) {
      try {
        await call(client.provisionHost, { identity: before.identity, address: '', force });
      } catch (error) {
        // The provisioner's own retry may have come first, and a node that is restarting does not answer.
        const current = await allRecords(fleet, filterOf({}, [before.identity])).catch(() => []);
        if (!current.some((record) => isConfiguredSince(before, record))) throw error;
      }
      return (record) => provisioningResult(before, record);
    },
  },
  reprovision: {
    done: 'reprovisioned',
    needsRuns: true,
    skippedState: NodeState.SHUT_DOWN,
    skippedReasons: ['PROVISIONING'],
    async start({ provisioner: { client, call } }, before) {
      await call(client.reprovisionHost, { identity: before.identity, address: '' });
      return (record) => provisioningResult(before, record);
    },
  },
  restart: {
    done: 'restarted',
    needsRuns: false,
    skippedState: NodeState.SHUT_DOWN,
    skippedReasons: ['PROVISIONING', 'PROVISIONING_ENABLED'],
    async start({ fleet: { client, call } }, before) {
      const { bootId } = await call(client.restartNode, { identity: before.identity, address: '' });
      return (record) => {
        if (record.bootId === bootId || record.bootId === before.bootId) return undefined;
        const isUnconfigured =
          record.state !== NodeState.CONFIRMED || record.confirmedRunId !== before.confirmedRunId;
        if (before.state !== NodeState.CONFIRMED || !isUnconfigured) return succeeded;
        return failed('RESTARTED_UNCONFIGURED', 'the node came back in provisioning mode');
      };
    },
  },
  shutdown: {
    done: 'shut down',
    needsRuns: false,
    skippedState: NodeState.SHUT_DOWN,
    skippedReasons: [],
    async start({ fleet: { client, call } }, { identity }) {
      await call(client.shutdownNode, { identity, address: '' });
      return undefined;
    },
  },
};

function isConfiguredSince(before: NodeRecord, { state, confirmedRunId }: NodeRecord): boolean {
  const isNewlyConfirmed = state === NodeState.CONFIRMED && confirmedRunId !== before.confirmedRunId;
  return isNewlyConfirmed || state === NodeState.AWAITING_CONFIRMATION;
}

/** A node succeeds with a new confirmation. It fails with its first run that leaves it unconfigured. */
function provisioningResult(before: NodeRecord, record: NodeRecord): NodeResult | undefined {
  const { state, lastOutcome } = record;
  if (state === NodeState.CONFIRMED && record.confirmedRunId !== before.confirmedRunId) return succeeded;
  const hasRun = record.lastRunAt?.getTime() !== before.lastRunAt?.getTime();
  const hasMoved = record.stateSince?.getTime() !== before.stateSince?.getTime();
  if (hasRun && lastOutcome === Outcome.DEFERRED) return failed('DEFERRED', shortMessage(record));
  if (hasRun && lastOutcome === Outcome.SHUT_DOWN) return failed('SHUT_DOWN', shortMessage(record));
  // A failed node can be queued again between two polls, so its state alone does not show the failure.
  const hasFailed =
    (hasMoved && state === NodeState.FAILED) ||
    (hasRun &&
      record.reason !== '' &&
      lastOutcome !== Outcome.CANCELLED &&
      lastOutcome !== Outcome.SUPERSEDED);
  return hasFailed ? failed(record.reason, shortMessage(record)) : undefined;
}

export function failed(reason: string, message: string): NodeResult {
  return { result: 'FAILED', reason, message };
}
