// Usage: event-source.ts DIRECTORY PORT. Serves the provisioner's event log with synthetic events. Prints READY.
// For each input line "RATE COUNT", publishes COUNT events at RATE per second (0: as fast as the log can write) and
// prints the last sequence number once it is committed.

import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { eventEncoder } from '../../../services/provisioner/api/convert-event.ts';
import { provisioningEventService } from '../../../services/provisioner/api/events-service.ts';
import { EventLog } from '../../../services/provisioner/state/events/log/event-log.ts';
import { openStore } from '../../../services/provisioner/state/store/local/open.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { startServer } from '../../../shared/grpc/server/server.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { sampleEvents } from '../../support/provisioning-events.ts';

const everyMs = 10;
/** Publishing pauses while this many bytes are uncommitted. */
const maxPendingBytes = 1 << 20;

const [dataDir = '', port = '0'] = process.argv.slice(2);
const log = silentLogger();
const store = await openStore({ dataDir, site: 'bench', clock: systemClock, log });
const events = new EventLog({
  store,
  clock: systemClock,
  log,
  encode: eventEncoder({ site: 'bench', provisioner: 'bench' }),
  retention: { maxCount: 10_000_000, maxAgeMs: 86_400_000 },
});
const service = provisioningEventService({ events, clock: systemClock, log });
await startServer({ listen: `127.0.0.1:${port}`, services: [service], log });
const { HOST_QUEUED, RUN_STARTED, STEP_COMPLETED, RUN_FINISHED, NODE_CONFIRMED } = sampleEvents();
/** The events of a typical run. */
const runEvents = [
  ...[HOST_QUEUED, RUN_STARTED, STEP_COMPLETED, STEP_COMPLETED, STEP_COMPLETED],
  ...[STEP_COMPLETED, STEP_COMPLETED, RUN_FINISHED, NODE_CONFIRMED],
];

createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', (line) => {
    const [rate = 0, count = 0] = line.split(' ').map(Number);
    void publish(rate, count).then(() => process.stdout.write(`${events.last}\n`));
  });
process.stdout.write('READY\n');

async function publish(rate: number, count: number): Promise<void> {
  const began = performance.now();
  let published = 0;
  while (published < count) {
    const due = rate === 0 ? count : ((performance.now() - began) / 1000) * rate;
    while (published < Math.min(due, count) && events.status.uncommittedBytes < maxPendingBytes) {
      const event = runEvents[published % runEvents.length];
      if (event !== undefined) events.publish(event);
      published += 1;
    }
    await wait(rate === 0 ? 0 : everyMs);
  }
  while (events.status.uncommittedBytes > 0) await wait(1);
}
