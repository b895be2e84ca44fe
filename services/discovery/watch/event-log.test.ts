import { expect, test } from 'vitest';
import { RegistryBench } from '../../../test/fakes/registry-bench.js';
import { EventLog } from './event-log.js';

test.each([
  { what: 'are compressed', labels: { rack: 'r1' }, isCopy: true },
  { what: 'with long labels go on sharing them', labels: { rack: 'r'.repeat(255) }, isCopy: false },
])('old events $what, and are told as they were', async ({ labels, isCopy }) => {
  const bench = new RegistryBench();
  bench.report(bench.boot('a'), 'STARTUP', { labels });
  bench.report(bench.boot('b'), 'PROVISIONED', { labels });
  const log = new EventLog('epoch', 10_000);
  while (log.last < 5_000) for (const event of bench.events) log.append(event);
  log.compressOld(bench.clock);
  const { values } = await log.cursor(0).next(new AbortController().signal, 2);
  expect(values).toEqual(bench.events);
  expect(values[0] !== bench.events[0]).toBe(isCopy);
});
