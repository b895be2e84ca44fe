// Locates a Slipway module that runs as a child process.

import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * Returns the module's source file if the caller runs from source, and otherwise its compiled file.
 *
 * @param caller the caller's `import.meta.url`
 * @param module a path relative to the caller and without an extension, such as `./main`
 */
export function modulePath(caller: string, module: string): string {
  return fileURLToPath(new URL(module + extname(caller), caller));
}
