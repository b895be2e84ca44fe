// Sample node records.

import type { NodeRecord } from '../../services/provisioner/model/node-record.ts';
import type { RecordedEventSource } from '../../services/provisioner/state/records/node-records.ts';
import { newRecord } from '../../services/provisioner/state/records/record-change.ts';
import { identity } from './node-events.ts';

/** An empty event log. */
export const noRecordedEvents: RecordedEventSource = {
  position: () => ({ logId: '', sequence: 0 }),
  committed: async () => {},
  after: async function* () {},
  findRun: async () => undefined,
  onCommitted: () => {},
};

/** Returns a waiting node's record, with the given overrides. */
export function nodeRecord(name: string, over: Partial<NodeRecord> = {}): NodeRecord {
  return { ...newRecord(identity(name), Date.UTC(2030, 0, 1)), ...over };
}

/** Returns the record of a node that last checked in at the given time. */
export function checkedInRecord(name: string, at: number, over: Partial<NodeRecord> = {}): NodeRecord {
  const checkIn = { at, trustedCas: ['ca'], caStatement: 1, intervalMs: 300_000 };
  return nodeRecord(name, { state: 'CONFIRMED', updatedAt: at, checkIn, ...over });
}
