// Follows the nodes of a rehearsal until each has a result, and fetches the deliveries of the confirmed ones.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '../../../client/index.ts';
import { hooksPath, managedSettingsPath } from '../../../services/mock-node/offline/managed.ts';
import { type ManagedSettings, managedSettingsSchema } from '../../../shared/agent/state/managed-settings.ts';
import type { NodeRecord } from '../../../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
import type { Delivery } from '../../../shared/gen/readable/slipway/provisioner/v1/inspection.ts';
import type { Stack } from '../launch/stack.ts';
import type { RehearsedNode } from './inputs.ts';

export type NodeResult =
  | {
      readonly kind: 'CONFIRMED';
      readonly node: RehearsedNode;
      readonly record: NodeRecord;
      readonly delivery: Delivery;
      readonly managed: ManagedSettings;
      /** The hooks that a real node would run, in order. */
      readonly hooks: readonly string[];
    }
  | { readonly kind: 'NOT_CONFIRMED'; readonly node: RehearsedNode; readonly record: NodeRecord }
  /** The rehearsal was interrupted, or made no progress. */
  | { readonly kind: 'UNFINISHED'; readonly node: RehearsedNode };

export interface FollowOptions {
  readonly stack: Stack;
  readonly client: Client;
  /** The nodes that are left count as unfinished if none has reached a new state for this long. */
  readonly stallTimeoutMs: number;
  readonly onPoll: () => Promise<void>;
  readonly signal: AbortSignal;
}

/** A busy machine can make a node miss a call. */
const maxUnreachableRuns = 3;

/**
 * Returns each node's first result, in the order of `nodes`.
 *
 * @throws ServiceEndedError if a service fails; SlipwayError
 */
export async function followNodes(
  nodes: readonly RehearsedNode[],
  options: FollowOptions,
): Promise<NodeResult[]> {
  const { stack, client, stallTimeoutMs, onPoll, signal } = options;
  const pending = new Map<string, RehearsedNode>(nodes.map((node) => [node.identity, node]));
  const results = new Map<RehearsedNode, NodeResult>();
  // Each poll lists every node.
  const pollIntervalMs = 200 + nodes.length;
  const reached = new Set<string>();
  let lastProgressAt = performance.now();
  while (pending.size > 0 && !signal.aborted && performance.now() - lastProgressAt < stallTimeoutMs) {
    await wait(pollIntervalMs);
    stack.throwIfFailed();
    for await (const record of client.nodes()) {
      const node = pending.get(record.identity);
      if (node === undefined) continue;
      const step = `${record.identity} ${record.state}`;
      if (!reached.has(step)) lastProgressAt = performance.now();
      reached.add(step);
      const result = await resultOf(node, record, options);
      if (result === undefined) continue;
      results.set(node, result);
      pending.delete(record.identity);
    }
    await onPoll();
  }
  return nodes.map((node) => results.get(node) ?? { kind: 'UNFINISHED', node });
}

/** Returns true if the node's own profile has deferred it. A node that no profile matches is deferred too. */
export function isDeferredByProfile(result: NodeResult): boolean {
  const { kind, node } = result;
  return kind === 'NOT_CONFIRMED' && result.record.state === 'DEFERRED' && node.profile !== undefined;
}

async function resultOf(
  node: RehearsedNode,
  record: NodeRecord,
  { stack, client }: FollowOptions,
): Promise<NodeResult | undefined> {
  if (record.state !== 'CONFIRMED')
    return isFinal(node, record) ? { kind: 'NOT_CONFIRMED', node, record } : undefined;
  // The delivery is stored a moment after the confirmation.
  const { delivery } = await client.delivery(node.identity);
  if (delivery === undefined) return undefined;
  const directory = join(stack.nodesDirectory, node.identity);
  const settings = await readFile(managedSettingsPath(directory), 'utf8');
  const hooks = await readFile(hooksPath(directory), 'utf8');
  return {
    kind: 'CONFIRMED',
    node,
    record,
    delivery,
    managed: managedSettingsSchema.parse(JSON.parse(settings)),
    hooks: hooks.split('\n').filter((line) => line !== ''),
  };
}

/** Returns true if another run would end in the same way. */
function isFinal(node: RehearsedNode, { state, reason, consecutiveFailures }: NodeRecord): boolean {
  switch (state) {
    case 'REFUSED':
    case 'SHUT_DOWN':
      return true;
    case 'FAILED':
      return reason !== 'UNREACHABLE' || consecutiveFailures >= maxUnreachableRuns;
    case 'DEFERRED':
      // The provisioner also defers a node while its enrolment or its signer is not ready.
      return node.staysDeferred;
    default:
      return false;
  }
}
