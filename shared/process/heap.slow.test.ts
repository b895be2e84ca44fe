import { expect, it } from 'vitest';
import { runScript } from '../../test/support/script.ts';

/** Keeps replacing 80 MB of live objects, as a service does with hosts and events, and prints the peak heap size. */
const work = `
  async function work() {
    const kept = 80_000;
    const ring = [];
    let largest = 0;
    for (let index = 0; index < 8 * kept; index++) {
      ring[index % kept] = { name: 'node-' + index, numbers: new Array(100).fill(index) };
      if (index % 5_000 !== 0) continue;
      largest = Math.max(largest, process.memoryUsage().heapUsed);
      await new Promise(setImmediate);
    }
    console.log(largest);
    process.exit(0);
  }
`;

const asService = `
  ${work}
  import { runService } from '${new URL('./run-service.ts', import.meta.url).href}';
  await runService({
    name: 'test',
    load: () => ({ config: { tls: { groups: [] } }, warnings: [] }),
    logging: () => ({ service: 'test', site: 'lab', level: 'error', logfile: 'stderr' }),
    start: work,
  }, process);
`;

async function largestHeap(script: string): Promise<number> {
  return Number((await runScript(script).end()).stdout);
}

it('a service has a much lower peak heap size than with the V8 defaults', {
  timeout: 60_000,
}, async () => {
  const [service, usual] = await Promise.all([largestHeap(asService), largestHeap(`${work}; await work();`)]);
  expect(service).toBeGreaterThan(0);
  expect(service).toBeLessThan(0.8 * usual);
});
