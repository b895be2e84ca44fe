// Checks that shared/gen is up to date: generates proto/ into a temporary folder and compares the two.
// Lists the files that differ and exits with 1 if there are any.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const committed = 'shared/gen';

/** Returns the content of each file below `root`, keyed by relative path. */
function contents(root: string): ReadonlyMap<string, string> {
  const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return new Map(
    files.map((file) => {
      const path = join(file.parentPath, file.name);
      return [path.slice(root.length + 1), readFileSync(path, 'utf8')];
    }),
  );
}

/** Returns one line for each file that differs, sorted by path. */
function differences(
  fresh: ReadonlyMap<string, string>,
  present: ReadonlyMap<string, string>,
): readonly string[] {
  return [...new Set([...fresh.keys(), ...present.keys()])].sort().flatMap((path) => {
    if (!present.has(path)) return [`missing:  ${committed}/${path}`];
    if (!fresh.has(path)) return [`obsolete: ${committed}/${path}`];
    return fresh.get(path) === present.get(path) ? [] : [`outdated: ${committed}/${path}`];
  });
}

function main(): void {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-generated-'));
  try {
    execFileSync('node_modules/.bin/buf', ['generate', '--output', folder], { stdio: 'inherit' });
    const stale = differences(contents(join(folder, committed)), contents(committed));
    if (stale.length === 0) return;
    process.stderr.write(
      `shared/gen does not match proto/. Run "npm run generate" and commit the result.\n${stale.join('\n')}\n`,
    );
    process.exitCode = 1;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

main();
