// `npm run vectors -- DIR` checks this build against every known vector file in DIR, by default test/vectors. Exits
// with 0 if all cases pass, 1 if a case fails, and 2 if DIR or a file is unusable.

import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runVectors, VectorsError } from './run-vectors.ts';

const ownFolder = fileURLToPath(new URL('.', import.meta.url));
// npm runs scripts in the project root, so resolve a relative DIR against the caller's directory.
const { npm_lifecycle_event: script, INIT_CWD: calledFrom } = process.env;
const base = script === 'vectors' && calledFrom !== undefined ? calledFrom : process.cwd();
const [folder, ...rest] = process.argv.slice(2);

process.exitCode =
  rest.length > 0 || folder?.startsWith('-')
    ? fail('expected one folder (usage: npm run vectors -- [DIR])')
    : await check(folder);

async function check(given: string | undefined): Promise<number> {
  try {
    const totals = await runVectors(given === undefined ? ownFolder : resolve(base, given), (line) => {
      process.stdout.write(`${line}\n`);
    });
    if (totals.malformed > 0) return 2;
    return totals.failed > 0 ? 1 : 0;
  } catch (error) {
    if (error instanceof VectorsError) return fail(error.message);
    throw error;
  }
}

function fail(message: string): number {
  process.stderr.write(`vectors: ${message}\n`);
  return 2;
}
