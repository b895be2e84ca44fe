// Bundles the dashboard's pages into dist/cli/ui/assets.

import { readFileSync } from 'node:fs';
import { build } from 'esbuild';
import { dashboardPackages } from './dashboard-packages.ts';

const source = 'cli/ui/web';

/** The licences of the bundled packages require their notices in every copy. */
const notices = dashboardPackages.map(
  (name) => `/*! ${name}\n\n${readFileSync(`node_modules/${name}/LICENSE`, 'utf8').trim()}\n*/`,
);

/** @returns the paths of the bundled source files */
export async function bundleDashboard(): Promise<string[]> {
  const { metafile } = await build({
    entryPoints: [
      { in: `${source}/main.tsx`, out: 'app' },
      { in: `${source}/styles/app.css`, out: 'app' },
      { in: `${source}/index.html`, out: 'index' },
      { in: `${source}/sign-in/main.tsx`, out: 'sign-in' },
      { in: `${source}/sign-in/sign-in.css`, out: 'sign-in' },
      { in: `${source}/sign-in/index.html`, out: 'sign-in' },
      { in: `${source}/icon.svg`, out: 'icon' },
    ],
    outdir: 'dist/cli/ui/assets',
    loader: { '.html': 'copy', '.svg': 'copy' },
    bundle: true,
    minify: true,
    format: 'iife',
    target: 'es2022',
    footer: { js: notices.join('\n') },
    metafile: true,
    logLevel: 'warning',
  });
  return Object.keys(metafile.inputs);
}
