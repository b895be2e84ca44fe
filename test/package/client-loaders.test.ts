// Installs slipway-client from the current build, and calls a provisioner with it under each way of loading it.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { operatorEnvironment } from '../support/e2e/fleet-command.ts';
import { sharedStack } from '../support/e2e/workspace.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { run } from '../support/user-shell.ts';

const jest = 'jest@30.5.2';

/** docs/reference/client.md gives this banner, which grpc-js needs in an ES module. */
const requireBanner =
  "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);";

const project = mkdtempSync(join(tmpdir(), 'slipway-loaders-'));
const stack = sharedStack({ nodes: 1 });

function write(name: string, text: string): void {
  writeFileSync(join(project, name), text);
}

beforeAll(async () => {
  const tarball = await run(
    projectRoot(),
    'npm',
    'run',
    '--silent',
    'package:client',
    '--',
    '--out',
    project,
  );
  write('package.json', '{}');
  await run(project, 'npm', 'install', '--no-audit', '--ignore-scripts', tarball.trim(), jest);

  const source = readFileSync(join(projectRoot(), 'test/package/consumer/calls.ts'), 'utf8');
  const files = ['calls.mts', 'calls.cts'];
  for (const name of files) write(name, source.replace("from 'slipway'", "from 'slipway-client'"));
  // With node16, a CommonJS file cannot use the declarations of an ES module.
  const compilerOptions = {
    strict: true,
    skipLibCheck: false,
    module: 'node16',
    target: 'es2022',
    types: [],
  };
  write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
  await run(project, join(projectRoot(), 'node_modules/.bin/tsc')).catch((error) =>
    expect.fail(error.stdout),
  );
});

afterAll(() => rmSync(project, { recursive: true, force: true }));

/** Returns the source of an expression that makes the calls. */
function callExpression(): string {
  const options = { env: operatorEnvironment(stack()) };
  return `makeCalls(${JSON.stringify(options)}, ${JSON.stringify(join(testFolder(), 'position.json'))})`;
}

/** Writes a program that prints the results of the calls, and returns its name. */
function writeProgram(extension: 'mjs' | 'cjs'): string {
  const load =
    extension === 'mjs'
      ? "import { makeCalls } from './calls.mjs';"
      : "const { makeCalls } = require('./calls.cjs');";
  write(
    `main.${extension}`,
    `${load}\n${callExpression()}.then((seen) => console.log(JSON.stringify(seen)));`,
  );
  return `main.${extension}`;
}

const expected = {
  paused: true,
  resumed: false,
  event: { type: 'PAUSED', hasDate: true },
  positions: ['none', { logId: 'log', sequence: 1 }],
  unknownHost: { code: 'NOT_FOUND' },
  unreachable: { code: 'UNAVAILABLE' },
  missingKey: { isSettingsError: true, message: expect.stringContaining('/missing.pem') },
  missingContext: { isSettingsError: true, message: expect.stringContaining('missing does not exist') },
};

test.each([
  ['import', 'mjs', []],
  ['require()', 'cjs', []],
  ['require() that cannot load an ES module', 'cjs', ['--no-experimental-require-module']],
] as const)('works with %s', async (_, extension, flags) => {
  const output = await run(project, process.execPath, ...flags, writeProgram(extension));
  expect(JSON.parse(output)).toEqual(expected);
});

test('gives import and require() the same error classes', async () => {
  const script = `import('slipway-client').then(({ SlipwayError }) =>
    console.log(SlipwayError === require('slipway-client').SlipwayError))`;
  expect(await run(project, process.execPath, '--eval', script)).toBe('true\n');
});

test.each([
  ['mjs', 'esm'],
  ['mjs', 'cjs'],
  ['cjs', 'esm'],
  ['cjs', 'cjs'],
] as const)(
  'works in a program in .%s that esbuild bundles as %s, without a warning',
  async (extension, format) => {
    const elsewhere = testFolder();
    const outfile = join(elsewhere, format === 'esm' ? 'bundle.mjs' : 'bundle.cjs');
    const { warnings } = await build({
      entryPoints: [join(project, writeProgram(extension))],
      bundle: true,
      platform: 'node',
      format,
      outfile,
      banner: { js: format === 'esm' ? requireBanner : '' },
    });
    expect(warnings).toEqual([]);
    expect(JSON.parse(await run(elsewhere, process.execPath, outfile))).toEqual(expected);
  },
);

test("works under Jest's defaults", async () => {
  write(
    'calls.test.js',
    `const { makeCalls } = require('./calls.cjs');
    test('calls', async () => void process.stdout.write(JSON.stringify(await ${callExpression()})), 120_000);`,
  );
  const output = await run(project, join(project, 'node_modules/.bin/jest'));
  expect(JSON.parse(output)).toEqual(expected);
});
