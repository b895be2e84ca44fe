// Ephemeral machines come and go on the fake clock, with the real journal files. EPHEMERAL_NODES sets their number.

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openKeyedJournal } from '../../../../services/provisioner/state/store/local/keyed-journal.ts';
import { openRecordJournal } from '../../../../services/provisioner/state/store/local/record-journal.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { size } from '../../../fleets/sizes.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { churn } from './churn.ts';

const machines = size('EPHEMERAL_NODES', 150);

test(`the store returns to about its size after ${machines} machines`, { timeout: 3_600_000 }, async () => {
  const folder = temporaryDirectory();
  const keyed = await openKeyedJournal(folder, silentLogger());
  const records = await openRecordJournal(folder, silentLogger());
  const bytesOf = (name: string) => statSync(join(folder, name)).size;
  const measure = async () => ({ keyed: bytesOf('keyed.journal'), records: bytesOf('nodes.journal') });
  const sizes = await churn(machines, { keyed, records }, measure);
  process.stdout.write(`${machines} machines, bytes on disk: ${JSON.stringify(sizes)}\n`);
  expect(keyed.contents().counters).toEqual([]);
  // Below these sizes a journal is not compacted. The permanent node's check-ins alone fill that of the records.
  expect(sizes.after.keyed).toBeLessThan(300_000);
  const lines = readFileSync(join(folder, 'nodes.journal'), 'utf8').split('\n');
  const checkIns = lines.filter((line) => line.includes('"activity":')).length;
  // 25 check-ins take the space of one record.
  expect(lines.length - checkIns + checkIns / 25).toBeLessThan(2_010);
  await Promise.all([keyed.close(), records.close()]);
});
