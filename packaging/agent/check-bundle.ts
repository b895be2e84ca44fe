// Rejects an agent bundle that would waste memory on every idle node, or that a package upgrade could break.

import { isAscii } from 'node:buffer';
import { isBuiltin } from 'node:module';
import type { Metafile } from 'esbuild';
import { onDemandLibraries } from '../build/node-bundle.ts';
import { PackagingError } from './runtime.ts';

interface HeavyCode {
  readonly path: RegExp;
  readonly remedy: string;
}

/** The code that an idle agent must not evaluate. */
const heavyCode: readonly HeavyCode[] = [
  {
    path: /node_modules\/(pino-pretty|re2js|tar|@grpc\/reflection|@grpc\/proto-loader|protobufjs)\//,
    remedy: `Load it with import(), or through ${onDemandLibraries}.`,
  },
  {
    path: /node_modules\/zod\/v4\/locales\/(?!(en|index)\.js)/,
    remedy: `Write "import * as z from 'zod'" in every module, and do not pass z as a value.`,
  },
];

/** The `require` calls of these modules are inside functions. All others run when their module loads. */
const requiresOnDemand = [onDemandLibraries, 'grpc-js/build/src/channelz.js', 'grpc-js/build/src/orca.js'];

/**
 * @param roots the modules that every start evaluates, as the metafile names them
 * @throws PackagingError with the chain of imports, if they load heavy code
 */
export function assertLightStart(metafile: Metafile, roots: readonly string[]): void {
  const outputs = Object.values(metafile.outputs);
  const chains = new Map(roots.map((root) => [root, root]));
  // The iteration includes the entries that it adds.
  for (const [module, chain] of chains) {
    const heavy = heavyCode.find(({ path }) => path.test(module));
    if (heavy !== undefined && outputs.some(({ inputs }) => inputs[module]?.bytesInOutput))
      throw new PackagingError(`the agent would load a large library at start-up: ${chain}. ${heavy.remedy}`);
    for (const path of eagerImports(metafile, module)) {
      if (!chains.has(path)) chains.set(path, `${chain} -> ${path}`);
    }
  }
}

function eagerImports({ inputs }: Metafile, module: string): string[] {
  const isRequireEager = !requiresOnDemand.some((path) => module.endsWith(path));
  return (inputs[module]?.imports ?? [])
    .filter(({ kind }) => kind === 'import-statement' || (kind === 'require-call' && isRequireEager))
    .map(({ path }) => path);
}

/**
 * A package manager can replace or delete any file while the agent runs, so its program must be one file.
 *
 * @throws PackagingError if the entry point's bundle imports anything but the modules of Node.js
 */
export function assertSelfContained({ outputs }: Metafile, entryPoint: string): void {
  for (const [file, output] of Object.entries(outputs)) {
    if (output.entryPoint !== entryPoint) continue;
    const other = output.imports.find(({ path }) => !isBuiltin(path));
    if (other === undefined) continue;
    throw new PackagingError(
      `${file} imports ${other.path}, which a package upgrade can replace under a running agent. Bundle it into that file.`,
    );
  }
}

/**
 * V8 keeps a module's source in memory, at two bytes per character unless all characters fit into one.
 *
 * @throws PackagingError with the first character that is not ASCII
 */
export function assertAscii(file: string, content: Buffer): void {
  if (isAscii(content)) return;
  const excerpt = /.{0,40}\P{ASCII}.{0,40}/u.exec(content.toString())?.[0];
  throw new PackagingError(
    `${file} has a character that is not ASCII, which can double the memory for its source: ${excerpt}. Write it as a \\u escape.`,
  );
}
