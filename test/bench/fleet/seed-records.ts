// Writes the records of a provisioned fleet to a data_dir, without running any node.

import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import type { NodeRecord } from '../../../services/provisioner/model/node-record.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { applyEvent, type RecordedEvent } from '../../../services/provisioner/state/records/apply-event.ts';
import { openRecordJournal } from '../../../services/provisioner/state/store/local/record-journal.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { nodeRecord } from '../../support/node-records.ts';
import { sampleEvents } from '../../support/provisioning-events.ts';

/** Every twentieth node has failed, and the others are confirmed. */
export async function seedRecords(dataDir: string, nodes: number): Promise<void> {
  mkdirSync(dataDir, { recursive: true });
  const store = await openRecordJournal(dataDir, silentLogger());
  const records = Array.from({ length: nodes }, (_, index) => recordOf(index));
  await store.write({ records, position: { logId: randomUUID(), sequence: 0 }, partitions: allPartitions });
  await store.close();
}

function recordOf(index: number): NodeRecord {
  const name = `node-${String(index).padStart(6, '0')}.example.net`;
  const sample = sampleEvents(name);
  const failure = {
    outcome: 'FAILED',
    reason: 'UNREACHABLE',
    message: 'connection refused',
    failuresInRow: 1,
  } as const;
  const ending: RecordedEvent[] =
    index % 20 === 0
      ? [{ ...sample.RUN_FINISHED, ...failure }]
      : [sample.RUN_FINISHED, sample.NODE_CONFIRMED];
  const at = Date.now() - 3_600_000;
  let record = nodeRecord(name, { firstSeenAt: at });
  for (const event of [sample.HOST_QUEUED, sample.RUN_STARTED, ...ending, sample.HOST_RELEASED]) {
    record = applyEvent(record, event, at) ?? record;
  }
  return {
    ...record,
    address: `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}:7430`,
    certificateSha256: randomBytes(32).toString('hex'),
    version: '1.4.0',
    labels: { rack: `r${index % 500}`, role: index % 4 === 0 ? 'db' : 'web' },
  };
}
