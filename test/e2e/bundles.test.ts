// Tests what bundling could break. Most other tests run commands in process, from their source.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandNames } from '../../cli/command-table.js';
import { builtFile } from '../../cli/demo/launch/programs.js';
import { testFolder } from '../support/fakes/fake-terminal.js';
import { run } from '../support/user-shell.js';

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
