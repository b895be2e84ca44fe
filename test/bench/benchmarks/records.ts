// The `records` benchmark: the provisioner's start and the `slipway fleet` command with many node records.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { builtFile } from '../../../cli/demo/launch/programs.js';
import type { Stack } from '../../../cli/demo/launch/stack.js';
import { operatorEnvironment } from '../../support/e2e/fleet-command.js';
import { seedRecords } from '../fleet/seed-records.js';
import { dispose, prepareStack } from '../fleet/stack.js';
import type { BenchOptions } from '../options.js';
import { type Usage, UsageMeter } from '../process/usage.js';
import { median, rounded } from '../statistics.js';

export interface RecordsResult {
  readonly records: number;
  readonly journalMiB: number;
  /** From launching the provisioner until it is ready. */
  readonly startMs: number;
  readonly residentMiB: number;
  /** From launching `slipway fleet` until it prints its first row, and until it exits. Medians. */
  readonly firstPageMs: number;
  readonly allPagesMs: number;
  /** The time to the first row with a filter that only the last record matches. */
  readonly searchMs: number;
}

const rounds = 5;

export async function measureRecords(
  options: BenchOptions,
  newDirectory: () => string,
): Promise<{ readonly sizes: readonly RecordsResult[] }> {
  const sizes: RecordsResult[] = [];
  for (const records of options.sizes.length > 0 ? options.sizes : [50_000]) {
    const stack = await prepareStack(newDirectory(), options.fleet);
    sizes.push(await measure(stack, records).finally(() => dispose(stack, options.keep)));
  }
  return { sizes };
}

async function measure(stack: Stack, records: number): Promise<RecordsResult> {
  const dataDir = join(stack.directory, 'provisioner-data');
  await seedRecords(dataDir, records);
  await stack.start('discovery');
  const began = performance.now();
  const { pid } = await stack.start('provisioner');
  const startMs = performance.now() - began;
  const { residentMiB } = new UsageMeter({ provisioner: () => [pid] }).now.provisioner as Usage;
  const listings = [];
  const searches = [];
  for (let round = 0; round < rounds; round += 1) {
    listings.push(await timeFleet(stack, []));
    searches.push(await timeFleet(stack, ['--match', `*-${String(records - 1).padStart(6, '0')}.*`]));
  }
  return {
    records,
    journalMiB: rounded(statSync(join(dataDir, 'nodes.journal')).size / 2 ** 20),
    startMs: rounded(startMs),
    residentMiB: rounded(residentMiB),
    firstPageMs: rounded(median(listings.map(({ firstRowMs }) => firstRowMs))),
    allPagesMs: rounded(median(listings.map(({ exitMs }) => exitMs))),
    searchMs: rounded(median(searches.map(({ firstRowMs }) => firstRowMs))),
  };
}

async function timeFleet(
  stack: Stack,
  flags: readonly string[],
): Promise<{ firstRowMs: number; exitMs: number }> {
  const began = performance.now();
  const command = spawn(process.execPath, [builtFile('cli/main.js'), 'fleet', ...flags], {
    env: operatorEnvironment(stack),
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let firstRowMs: number | undefined;
  command.stdout.on('data', (chunk: Buffer) => {
    if (firstRowMs === undefined && chunk.includes('.example.net')) firstRowMs = performance.now() - began;
  });
  const [code] = await once(command, 'close');
  if (code !== 0 || firstRowMs === undefined)
    throw new Error(`slipway fleet listed no node and exited with ${code}`);
  return { firstRowMs, exitMs: performance.now() - began };
}
