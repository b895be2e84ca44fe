// The form in which a command keeps each node of its selection. The decoded records of a large site would fill the heap.

import { NodeHealth } from '../../shared/gen/slipway/provisioner/v1/findings.ts';
import { NodeRecord } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';

export interface MatchedNode extends Pick<NodeRecord, 'identity' | 'state' | 'health' | 'profile'> {
  /** The cause of the most urgent finding, other than those in `routineCodes`. */
  readonly cause?: string | undefined;
  readonly hasLocalEdits: boolean;
  readonly isCloned: boolean;
}

/** Any change produces the first two, and the others do not affect a rollout. */
const routineCodes: readonly string[] = [
  'BEING_CHECKED',
  'OUTDATED',
  'UPGRADE_IGNORED',
  'NOT_SEEN_SINCE_RESTORE',
];

export function matchedNode(record: NodeRecord): MatchedNode {
  const { identity, state, health, profile, findings } = record;
  const finding = findings.find(({ code }) => !routineCodes.includes(code));
  return {
    identity,
    state,
    health,
    profile,
    cause: finding?.cause,
    hasLocalEdits: Boolean(record.installation?.modifiedCount),
    isCloned: Boolean(record.clone),
  };
}

/** Returns the node as a plan has found it, which may have waited for an edit to be loaded. */
export function asOutdated(node: MatchedNode): MatchedNode {
  return node.cause === undefined ? { ...node, health: NodeHealth.OUTDATED } : node;
}

export function recordOf({ cause, ...node }: MatchedNode): NodeRecord {
  return NodeRecord.create({ ...node, findings: cause === undefined ? [] : [{ cause }] });
}
