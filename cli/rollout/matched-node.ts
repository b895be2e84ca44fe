// The form in which a command keeps each node of its selection. The decoded records of a large site would fill the heap.

import { NodeHealth } from '../../shared/gen/slipway/provisioner/v1/findings.js';
import { NodeCondition, NodeRecord } from '../../shared/gen/slipway/provisioner/v1/fleet.js';

export interface MatchedNode extends Pick<NodeRecord, 'identity' | 'state'> {
  readonly hasLocalEdits: boolean;
  readonly isCloned: boolean;
  /** The record's protobuf encoding, with one character for each byte. */
  readonly encoded: string;
  /** True if a plan has found a change since the record was read. */
  readonly isOutdated?: true;
}

export function matchedNode(record: NodeRecord): MatchedNode {
  return {
    identity: record.identity,
    state: record.state,
    hasLocalEdits: Boolean(record.installation?.modifiedCount),
    isCloned: Boolean(record.clone),
    encoded: Buffer.from(NodeRecord.encode(record).finish()).toString('latin1'),
  };
}

export function recordOf({ encoded, isOutdated }: MatchedNode): NodeRecord {
  const record = NodeRecord.decode(Buffer.from(encoded, 'latin1'));
  if (record.installation === undefined || !isOutdated) return record;
  const health = record.health === NodeHealth.WELL ? NodeHealth.OUTDATED : record.health;
  return { ...record, health, installation: { ...record.installation, condition: NodeCondition.OUTDATED } };
}
