// Child process for event-log-kill.test.ts: writes events until it is killed, and prints each committed sequence
// number. Usage: event-log-writer.ts DATA_DIR

import { eventEncoder } from '../../services/provisioner/api/convert-event.ts';
import { EventLog } from '../../services/provisioner/state/events/log/event-log.ts';
import { openStore } from '../../services/provisioner/state/store/local/open.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { event } from '../support/provisioning-events.ts';

const [dataDir = ''] = process.argv.slice(2);
const log = silentLogger();
const store = await openStore({ dataDir, site: 'lab', clock: systemClock, log });
const events = new EventLog({
  store,
  clock: systemClock,
  log,
  encode: eventEncoder({ site: 'lab', provisioner: 'p1' }),
  retention: { maxCount: 1_000_000, maxAgeMs: 86_400_000 },
  // Write continuously, so that the kill lands during a write.
  lingerMs: 0,
});
events.onCommitted(() => process.stdout.write(`${events.last}\n`));
setInterval(() => {
  for (let n = 0; n < 50; n += 1) events.publish(event('STEP_COMPLETED'));
}, 2);
