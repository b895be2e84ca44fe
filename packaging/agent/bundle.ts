// Bundles the agent and its dependencies into JavaScript files that need no node_modules.

import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { projectRoot } from '../../cli/files/project-root.ts';
import { bundledPackages, thirdPartyNotices } from '../build/bundled-packages.ts';
import { nodeBundle } from '../build/node-bundle.ts';
import { assertAscii, assertLightStart, assertSelfContained } from './check-bundle.ts';

const main = 'services/agent/main.ts';

/**
 * Writes the bundle to `home/services/agent/`. That depth matters: the agent looks for package.json two directories
 * above the running file.
 *
 * @returns the license texts of the bundled npm packages
 * @throws PackagingError if the bundle breaks a rule in check-bundle.ts
 */
export async function bundleAgent(home: string, version: string): Promise<string> {
  const root = projectRoot();
  const { metafile } = await build({
    ...nodeBundle,
    absWorkingDir: root,
    entryPoints: {
      main,
      'collect-facts': 'services/agent/platform/collect-facts.ts',
      'select-version': 'services/agent/managed/select-version.ts',
      'print-purge-list': 'packaging/agent/print-purge-list.ts',
    },
    outdir: join(home, 'services/agent'),
    minifySyntax: true,
  });
  assertLightStart(metafile, [main, 'services/agent/program.ts']);
  assertSelfContained(metafile, main);
  for (const file of Object.keys(metafile.outputs)) assertAscii(file, readFileSync(resolve(root, file)));
  writeFileSync(
    join(home, 'package.json'),
    `${JSON.stringify({ name: 'slipway', version, type: 'module' })}\n`,
  );

  const inputs = Object.keys(metafile.inputs).map((input) => join(root, input));
  return thirdPartyNotices(bundledPackages(inputs));
}
