// Entry point of `npm run package:client`: packs the compiled client and the contracts as the npm package slipway-client.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { Command } from 'commander';
import { type BuildOptions, build } from 'esbuild';

const main = 'dist/client/index.js';
const types = 'dist/client/index.d.ts';

/** Has a second dist/ in CommonJS, for loaders such as Jest's that cannot require an ES module. */
const commonJs = 'commonjs';

const clientOnly = {
  entryPoints: [main],
  bundle: true,
  platform: 'node',
  packages: 'external',
} satisfies BuildOptions;

const options = new Command('npm run package:client --')
  .description('Builds the npm package slipway-client, and prints its path.')
  .option('--out <DIR>', 'the output directory', '.')
  .parse()
  .opts<{ out: string }>();

// npm runs scripts in the project's root, and saves the user's directory in INIT_CWD.
const out = resolve(process.env.INIT_CWD ?? '.', options.out);
using staging = mkdtempDisposableSync(join(tmpdir(), 'slipway-client-'));

const { modules, packages } = await traceImports();
const typeFiles = declarations();
for (const path of [...modules, ...typeFiles, ...contracts(), 'LICENSE'])
  cpSync(path, join(staging.path, path));
await writeCommonJs(join(staging.path, commonJs), typeFiles);
cpSync('packaging/client/README.md', join(staging.path, 'README.md'));
writeFileSync(join(staging.path, 'package.json'), `${JSON.stringify(manifest(packages), undefined, 2)}\n`);
mkdirSync(out, { recursive: true });
const file = output('npm', ['pack', '--loglevel=error', '--pack-destination', out, staging.path]);
process.stdout.write(`${join(out, file)}\n`);

/** Returns the compiled modules that the client loads, and the names of the npm packages that they import. */
async function traceImports(): Promise<{ modules: string[]; packages: string[] }> {
  const { metafile } = await build({ ...clientOnly, format: 'esm', write: false, metafile: true });
  const packages = Object.values(metafile.inputs)
    .flatMap(({ imports }) => imports)
    .filter(({ external, path }) => external && !isBuiltin(path))
    .map(({ path }) => path.replace(/^((@[^/]+\/)?[^/]+).*/, '$1'));
  return { modules: Object.keys(metafile.inputs), packages: [...new Set(packages)].toSorted() };
}

/** Writes the client as one CommonJS module, with declarations that TypeScript also reads as CommonJS. */
async function writeCommonJs(directory: string, typeFiles: readonly string[]): Promise<void> {
  await build({ ...clientOnly, format: 'cjs', outfile: join(directory, main) });
  for (const path of typeFiles) cpSync(path, join(directory, path));
  writeFileSync(join(directory, 'package.json'), '{ "type": "commonjs" }\n');
}

/** Returns the declaration files that the client's types need. */
function declarations(): string[] {
  const files = output('tsc', ['--ignoreConfig', '--listFilesOnly', '--module', 'nodenext', types]).split(
    '\n',
  );
  return files.map((path) => relative('.', path)).filter((path) => path.startsWith('dist/'));
}

function contracts(): string[] {
  const files = readdirSync('proto', { recursive: true, encoding: 'utf8' });
  return [...files.filter((path) => path.endsWith('.proto')), 'descriptors.binpb'].map((path) =>
    join('proto', path),
  );
}

/** @throws Error if one of the packages is not a dependency of the project */
function manifest(packages: readonly string[]): object {
  const { version, license, type, engines, dependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
  const missing = packages.filter((name) => dependencies[name] === undefined);
  if (missing.length > 0)
    throw new Error(
      `the client imports ${missing.join(', ')}, which "dependencies" in package.json must list`,
    );
  return {
    name: 'slipway-client',
    version,
    description: "The typed client and the gRPC contracts of Slipway's provisioner.",
    license,
    type,
    main,
    types,
    exports: {
      // With module-sync, Node.js gives require() the same module as import, so that instanceof works across both.
      '.': { 'module-sync': `./${main}`, require: `./${commonJs}/${main}`, default: `./${main}` },
      './proto/*': './proto/*',
      './package.json': './package.json',
    },
    engines,
    dependencies: Object.fromEntries(packages.map((name) => [name, dependencies[name]])),
  };
}

function output(program: string, args: readonly string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }).trim();
}
