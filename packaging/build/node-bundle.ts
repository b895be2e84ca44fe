// The esbuild options that all bundles for Node.js share.

import { readFileSync } from 'node:fs';
import type { BuildOptions, Plugin } from 'esbuild';

/** The module that loads libraries with `require`. */
export const onDemandLibraries = 'shared/on-demand-libraries.ts';

/** esbuild bundles the target of a `require` call only if the module does not declare that function. */
const bundleOnDemandLibraries: Plugin = {
  name: 'bundle-on-demand-libraries',
  setup(bundler): void {
    bundler.onLoad({ filter: new RegExp(`/${onDemandLibraries}$`) }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(/^const require = .*$/m, ''),
      loader: 'ts',
    }));
  },
};

/** Bundled CommonJS dependencies expect these two names, which ES modules lack. */
const commonJsShim = `import { createRequire as __createRequire } from 'node:module';
import { fileURLToPath as __fileURLToPath } from 'node:url';
const require = __createRequire(import.meta.url);
const __dirname = __fileURLToPath(new URL('.', import.meta.url));`;

export const nodeBundle = {
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  // Node.js keeps the source in memory. Identifiers are not shortened, so stack traces stay readable.
  minifyWhitespace: true,
  lineLimit: 200,
  // The notices are in LICENSE.third-party.
  legalComments: 'none',
  alias: {
    // Its default build passes `require` as an argument, which hides its imports from the bundler.
    'jsonc-parser': 'jsonc-parser/lib/esm/main.js',
    // Its default build is minified, which makes stack traces unreadable.
    tar: 'tar/raw',
  },
  banner: { js: commonJsShim },
  plugins: [bundleOnDemandLibraries],
  metafile: true,
  logLevel: 'warning',
} as const satisfies BuildOptions;
