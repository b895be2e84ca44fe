// Bundles the agent and its dependencies into JavaScript files that need no node_modules.

import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { projectRoot } from '../../cli/files/project-root.js';

/** Bundled CommonJS dependencies expect these two names, which ES modules lack. */
const commonJsShim = `import { createRequire as __createRequire } from 'node:module';
import { fileURLToPath as __fileURLToPath } from 'node:url';
const require = __createRequire(import.meta.url);
const __dirname = __fileURLToPath(new URL('.', import.meta.url));`;

/**
 * Writes the bundle to `home/services/agent/`. That depth matters: the agent looks for package.json, and
 * grpc-health-check for proto/, two directories above the running file.
 *
 * @returns the license texts of the bundled npm packages
 */
export async function bundleAgent(home: string, version: string): Promise<string> {
  const root = projectRoot();
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: {
      main: 'services/agent/main.ts',
      'collect-facts': 'services/agent/platform/collect-facts.ts',
      'select-version': 'services/agent/managed/select-version.ts',
      'print-purge-list': 'packaging/agent/print-purge-list.ts',
    },
    outdir: join(home, 'services/agent'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    // Node.js keeps the source in memory. Identifiers are not shortened, so stack traces stay readable.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    legalComments: 'none',
    banner: { js: commonJsShim },
    metafile: true,
    logLevel: 'warning',
  });
  cpSync(join(root, 'node_modules/grpc-health-check/proto'), join(home, 'proto'), { recursive: true });
  writeFileSync(
    join(home, 'package.json'),
    `${JSON.stringify({ name: 'slipway', version, type: 'module' })}\n`,
  );

  const inputs = Object.keys(metafile.inputs).map((input) => join(root, input));
  const packageOf = (input: string) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0];
  return [...new Set(inputs.flatMap((input) => packageOf(input) ?? []))]
    .toSorted()
    .map((directory) =>
      licenseNotice(
        directory,
        inputs.filter((input) => packageOf(input) === directory),
      ),
    )
    .join('\n');
}

/** Returns a package's license files or, if it has none, the copyright headers of its bundled sources. */
function licenseNotice(directory: string, sources: readonly string[]): string {
  const read = (path: string) => readFileSync(path, 'utf8');
  const { name, version, license } = JSON.parse(read(join(directory, 'package.json')));
  const files = readdirSync(directory).filter((file) => /^(licen[cs]e|notice|copying|copyright)/i.test(file));
  const texts =
    files.length > 0
      ? files.map((file) => read(join(directory, file)))
      : sources.flatMap((source) => /^\/\/ Copyright.*\n(\/\/.*\n)*/.exec(read(source))?.[0] ?? []);
  return [`===== ${name} ${version} (${license}) =====\n`, ...new Set(texts)].join('\n');
}
