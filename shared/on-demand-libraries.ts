// Loads large libraries on first use, for callers that cannot await an `import()`.
//
// packaging/build/node-bundle.ts removes the declaration of `require`, so that esbuild bundles these libraries. They are
// then evaluated on first use, and no file is read.

import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);

/** Returns the library for regular expressions in RE2 syntax. */
export function loadRe2(): typeof import('re2js') {
  return require('re2js');
}

/** Returns the library that formats log lines for a terminal. */
export function loadPinoPretty(): typeof import('pino-pretty') {
  return require('pino-pretty');
}
