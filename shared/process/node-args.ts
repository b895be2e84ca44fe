// Builds the Node.js arguments for running another Slipway module as a child process.

import { createRequire } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';

/**
 * Returns the arguments for `node` that run a module the way the caller runs: compiled, or from source under tsx.
 *
 * @param caller the caller's `import.meta.url`
 * @param module a path relative to the caller and without an extension, such as `./main`
 */
export function nodeArgsFor(caller: string, module: string): readonly string[] {
  if (!caller.endsWith('.ts')) return [fileURLToPath(new URL(`${module}.js`, caller))];
  const tsx = pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href;
  return ['--import', tsx, fileURLToPath(new URL(`${module}.ts`, caller))];
}
