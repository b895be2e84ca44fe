// Tests the rules that the build enforces for the agent's bundle, and the libraries that it loads on demand.

import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BuildOptions, build, type Metafile } from 'esbuild';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { bundleAgent } from '../../packaging/agent/bundle.ts';
import { assertAscii, assertLightStart, assertSelfContained } from '../../packaging/agent/check-bundle.ts';
import { nodeBundle } from '../../packaging/build/node-bundle.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

async function metafileOf(contents: string, options: BuildOptions = {}): Promise<Metafile> {
  const { metafile } = await build({
    ...options,
    ...nodeBundle,
    absWorkingDir: projectRoot(),
    stdin: { contents, resolveDir: projectRoot() },
    outdir: temporaryDirectory(),
  });
  return metafile;
}

test.each([
  [`export { extract } from 'tar';`, /<stdin> -> node_modules\/tar\//],
  [`export const library = require('re2js');`, /<stdin> -> node_modules\/re2js\//],
  [`export * from './shared/grpc/server/reflection.ts';`, /reflection\.ts -> .*@grpc\/reflection\//],
  [`export { service } from 'grpc-health-check';`, /grpc-health-check.* -> .*@grpc\/proto-loader\//],
  [`import { z } from 'zod'; export const name = z.string();`, /locales.*import \* as z/],
])('rejects a start with %s', async (source, message) => {
  const metafile = await metafileOf(source);
  expect(() => assertLightStart(metafile, ['<stdin>'])).toThrow(message);
});

test('accepts libraries that load on demand from the same file', async () => {
  const metafile = await metafileOf(`
    export * from './shared/on-demand-libraries.ts';
    export const loadTar = () => import('tar');`);
  expect(() => assertLightStart(metafile, ['<stdin>'])).not.toThrow();
  expect(() => assertSelfContained(metafile, '<stdin>')).not.toThrow();
});

test.each<BuildOptions>([{ splitting: true }, { external: ['yaml'] }])(
  'rejects a program that imports another file because of %j',
  async (options) => {
    const metafile = await metafileOf(`export const load = () => import('yaml');`, options);
    expect(() => assertSelfContained(metafile, '<stdin>')).toThrow('which a package upgrade can replace');
  },
);

test('rejects a character that is not ASCII, and shows it', () => {
  expect(() => assertAscii('main.js', Buffer.from('let a;\nlet quotes=/[“”]/;'))).toThrow(
    'let quotes=/[“”]/;',
  );
});

test('the bundle has RE2 and the pretty log format without node_modules, and their licenses', async () => {
  const home = temporaryDirectory();
  const notices = await bundleAgent(home, '1.0.0');
  for (const name of ['pino-pretty', 're2js', 'tar']) expect(notices).toContain(`===== ${name} `);

  mkdirSync(join(home, 'state'));
  const config = join(home, 'agent.yaml');
  const command = `'${process.execPath}' services/agent/main.js --config agent.yaml`;
  const startOnTerminal = (pattern: string) => {
    const settings = { discovery: ['127.0.0.1:1'], jwt_file: 'missing', state_dir: 'state' };
    writeFileSync(config, JSON.stringify({ ...settings, provisioner_names: [pattern] }));
    const env = { PATH: process.env.PATH };
    return spawnSync('script', ['-qec', command, '/dev/null'], { cwd: home, env, encoding: 'utf8' }).stdout;
  };
  expect(startOnTerminal('URI:[')).toContain('missing closing ]');
  expect(startOnTerminal('URI:site-.+')).toMatch(/\[[\d:.]+\] .*INFO.*starting/);
});
