// Runs a webhook with the embedded stores and a real receiver. Retry delays are recorded and shortened.

import { expect, onTestFinished } from 'vitest';
import { Webhooks } from '../../../services/provisioner/monitoring/webhooks/webhooks.ts';
import { webhooksField } from '../../../services/provisioner/settings/webhooks.ts';
import type { Stores } from '../../../services/provisioner/startup/stores.ts';
import { type Clock, systemClock } from '../../../shared/async/clock.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Metrics } from '../../../shared/telemetry/metrics.ts';
import { openTestStores } from '../store-suite.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import { Receiver } from './receiver.ts';

const timeoutMs = 59_000;

export async function deliver(stores: Stores, receiver: Receiver, settings: object = {}) {
  const delays: number[] = [];
  let expire = () => {};
  let skippedMs = 0;
  const clock: Clock = {
    ...systemClock,
    monotonic: () => systemClock.monotonic() + skippedMs,
    setTimer: (ms, callback) => {
      if (ms === timeoutMs) expire = callback;
      if (ms >= 500 && ms !== timeoutMs) delays.push(ms);
      return systemClock.setTimer(ms === timeoutMs ? ms : Math.min(ms, 10), callback);
    },
  };
  let join = () => {};
  const onChange = (listener: () => void) => {
    join = listener;
    return () => {};
  };
  const metrics = new Metrics({ site: 'lab', service: 'provisioner', processMetrics: false });
  const webhooks = new Webhooks({
    settings: webhooksField.parse([receiver.settings('cmdb', { timeout: `${timeoutMs}ms`, ...settings })]),
    site: 'lab',
    events: stores.events,
    store: stores.webhooks,
    membership: { isShared: false, owns: () => true, ownerOf: () => undefined, onChange },
    metrics,
    clock,
    random: () => 0.5,
    log: silentLogger(),
  });
  onTestFinished(() => webhooks.close());
  await webhooks.register();
  join();
  const [webhook] = webhooks.all;
  if (webhook === undefined) throw new Error('there is no webhook');
  const untilFailing = () => expect.poll(() => webhook.status().cursor.failures).toBeGreaterThan(0);
  return {
    webhook,
    delays,
    untilFailing,
    scrape: () => metrics.registry.metrics(),
    /** Makes the current request time out. */
    expire: () => expire(),
    /** Makes the current request take almost as long as it may. */
    delay: () => {
      skippedMs += 0.9 * timeoutMs;
    },
  };
}

export async function setUp(maxCount?: number) {
  const dataDir = temporaryDirectory();
  const open = () => openTestStores({ dataDir, ...(maxCount && { maxCount }) });
  return { open, stores: await open(), receiver: await Receiver.start() };
}
