// Sample node records.

import type { NodeRecord } from '../../services/provisioner/model/node-record.js';
import { newRecord } from '../../services/provisioner/records/apply-event.js';
import { identity } from './node-events.js';

/** Returns a waiting node's record, with the given overrides. */
export function nodeRecord(name: string, over: Partial<NodeRecord> = {}): NodeRecord {
  return { ...newRecord(identity(name), Date.UTC(2030, 0, 1)), ...over };
}
