// Tests what bundling could break. Most other tests run commands in process, from their source.

import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { commandNames } from '../../cli/command-table.ts';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { run } from '../support/user-shell.ts';

const main = builtFile('cli/main.js');

test.each(commandNames)('slipway %s loads from the bundle', async (command) => {
  expect(await run('.', process.execPath, main, command, '--help')).toMatch(/usage:/i);
});

/** Returns the stack with which the provisioner opens its settings. */
function stackTrace(...nodeOptions: string[]) {
  const hook = `import fs from 'node:fs';
    import { syncBuiltinESMExports } from 'node:module';
    const { openSync } = fs;
    fs.openSync = (path, ...rest) => {
      if (!String(path).endsWith('provisioner.yaml')) return openSync(path, ...rest);
      fs.writeSync(1, new Error().stack);
      process.exit(0);
    };
    syncBuiltinESMExports();`;
  const preload = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`];
  const folder = testFolder();
  writeFileSync(join(folder, 'provisioner.yaml'), '');
  return run(
    folder,
    process.execPath,
    ...nodeOptions,
    ...preload,
    main,
    'provisioner',
    '--config=provisioner.yaml',
  );
}

test('a stack trace names the functions, and with source maps also their files', async () => {
  expect(await stackTrace()).toMatch(/at loadConfig \(.*dist\/bundles\/provisioner\//);
  expect(await stackTrace('--enable-source-maps')).toMatch(/shared\/config\/config-file\.ts:\d+/);
});

test('each bundled library has the text of its license', () => {
  const sections = readFileSync(builtFile('LICENSE.third-party'), 'utf8')
    .split(/^===== /m)
    .slice(1);
  expect(sections).toContainEqual(expect.stringMatching(/^liquidjs /));
  expect(sections.filter((section) => !/copyright/i.test(section))).toEqual([]);
});

/** Returns the paths of the files below a folder of dist/ that have an extension. */
function builtFiles(folder: string, extension: string): string[] {
  const names = readdirSync(builtFile(folder), { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith(extension)).map((name) => builtFile(join(folder, name)));
}

test('lmdb is the only package that a bundle loads from node_modules', () => {
  // An unused feature of pg, and systeminformation on macOS, load these packages, which are not installed.
  const optional = ['pg-native', 'macos-smc'];
  // Minified code has no space before the name, but can break a line between any two tokens. The last alternative is a
  // call of createRequire().
  const load = /(?:\bfrom|\bimport\(?|require\d*\(|\.\n?href\n?\)\n?\()\n?"([@a-z][\w@/.:-]*)"/g;
  const names = builtFiles('bundles', '.js')
    .flatMap((path) => [...readFileSync(path, 'utf8').matchAll(load)])
    .map(([, name = '']) => name)
    .filter((name) => !isBuiltin(name) && !optional.includes(name));
  expect([...new Set(names)]).toEqual(['lmdb']);
});

/** Copies an installed package and its installed dependencies. */
function copyPackage(name: string, root: string): void {
  const { packages } = JSON.parse(readFileSync(join(projectRoot(), 'package-lock.json'), 'utf8'));
  const path = `node_modules/${name}`;
  if (!existsSync(join(projectRoot(), path))) return;
  cpSync(join(projectRoot(), path), join(root, path), { recursive: true });
  const { dependencies, optionalDependencies } = packages[path];
  for (const each of Object.keys({ ...dependencies, ...optionalDependencies })) copyPackage(each, root);
}

test('the demo runs with only the bundles, their entry points and lmdb', async () => {
  const root = testFolder();
  const entryPoints = builtFiles('.', '.js').filter((path) =>
    /^#!.*\nimport '[./]+bundles\/.*';\n$/.test(readFileSync(path, 'utf8')),
  );
  const others = ['dist/bundles', 'dist/proto', 'package.json', 'examples/helpers/minimal.sh'];
  for (const path of [...entryPoints.map((each) => relative(projectRoot(), each)), ...others])
    cpSync(join(projectRoot(), path), join(root, path), { recursive: true });
  copyPackage('lmdb', root);
  const output = await run(root, process.execPath, 'dist/cli/main.js', 'demo', '--nodes', '2');
  expect(output).toContain('2 of 2 nodes confirmed');
});
