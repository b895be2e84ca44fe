// Bundles each program into dist/bundles/NAME, and points its entry points in dist/ to that bundle.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { nodeBundle } from './node-bundle.ts';

/** Maps a file's name in the bundle to its source. Neither has an extension. */
type Entries = Readonly<Record<string, string>>;

interface Bundle {
  /** The modules with which a process starts. */
  readonly entryPoints?: Entries;
  /** The modules that another bundle, or another program, imports. */
  readonly exported?: Entries;
}

const bundles: Readonly<Record<string, Bundle>> = {
  cli: { entryPoints: { main: 'cli/main', demo: 'cli/demo/main', trial: 'cli/trial/main' } },
  discovery: service('discovery'),
  provisioner: service('provisioner'),
  agent: service('agent'),
  'mock-node': service('mock-node'),
  'log-inspection': { entryPoints: { main: 'services/provisioner/state/store/local/inspection/main' } },
  spawner: { entryPoints: { main: 'services/provisioner/content/helper/spawner/main' } },
  'follow-launcher': { entryPoints: { main: 'cli/demo/launch/follow-launcher' } },
  facts: { entryPoints: { main: 'services/agent/platform/collect-facts' } },
  // The images have no compiled modules, so they offer this as the package's client.
  client: { exported: { index: 'client/index' } },
};

/** These libraries read `../../proto` at run time, which for a bundled file is dist/proto. */
const libraryProtos = ['@grpc/grpc-js/proto', '@grpc/reflection/build/proto', 'grpc-health-check/proto'];

/** Makes `slipway SERVICE` load the service's own bundle instead of a second copy. */
const useServiceBundles: Plugin = {
  name: 'use-service-bundles',
  setup(bundler): void {
    bundler.onResolve({ filter: /\/services\/[^/]+\/program\.ts$/ }, ({ path, kind }) => {
      if (kind === 'entry-point') return undefined;
      return { path: `../${basename(dirname(path))}/program.js`, external: true };
    });
  },
};

/** Gives each module the `import.meta.url` of its compiled file, from which it locates child programs and data files. */
const keepModuleUrls: Plugin = {
  name: 'keep-module-urls',
  setup(bundler): void {
    bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const compiled = `../../${relative('.', path).replace(/\.ts$/, '.js')}`;
      const url = `new URL(${JSON.stringify(compiled)}, import.meta.url).href`;
      return { contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', url), loader: 'ts' };
    });
  },
};

/**
 * The X.509 library's dependency tsyringe needs reflect-metadata without importing it. Across split files, esbuild keeps
 * only the order that imports require.
 */
const loadReflectFirst: Plugin = {
  name: 'load-reflect-first',
  setup(bundler): void {
    bundler.onLoad({ filter: /\/tsyringe\/dist\/cjs\/index\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace('"use strict";', '$&require("reflect-metadata");'),
    }));
  },
};

/**
 * Bundles the programs. The compiler must have written dist/ already.
 *
 * @returns the paths of the bundled source files
 */
export async function bundlePrograms(): Promise<string[]> {
  const inputs = await Promise.all(
    Object.entries(bundles).map(([name, bundle]) => writeBundle(name, bundle)),
  );
  for (const directory of libraryProtos) {
    cpSync(`node_modules/${directory}`, 'dist/proto', { recursive: true, dereference: true });
  }
  return inputs.flat();
}

function service(name: string): Bundle {
  return {
    entryPoints: { main: `services/${name}/main` },
    exported: { program: `services/${name}/program` },
  };
}

async function writeBundle(name: string, { entryPoints = {}, exported }: Bundle): Promise<string[]> {
  const outdir = `dist/bundles/${name}`;
  const entries = Object.entries({ ...entryPoints, ...exported });
  const { metafile } = await build({
    ...nodeBundle,
    entryPoints: entries.map(([out, source]) => ({ in: `${source}.ts`, out })),
    outdir,
    // Code behind an `import()` goes into a file of its own, so it is parsed only when it is needed.
    splitting: true,
    sourcemap: true,
    sourcesContent: false,
    plugins: [...nodeBundle.plugins, useServiceBundles, keepModuleUrls, loadReflectFirst],
  });
  for (const [out, source] of Object.entries(entryPoints)) {
    const entryPoint = `dist/${source}.js`;
    const target = relative(dirname(entryPoint), `${outdir}/${out}.js`);
    writeFileSync(entryPoint, `#!/usr/bin/env node\nimport '${target}';\n`);
  }
  return Object.keys(metafile.inputs);
}
