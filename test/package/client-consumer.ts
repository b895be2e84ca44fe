// Checks the exported client in a project that has installed slipway or slipway-client.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { connect } from '../../client/index.ts';
import { operatorEnvironment, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { prepareStack } from '../support/e2e/workspace.ts';

export type Run = (cwd: string, program: string, ...args: string[]) => Promise<string>;

/** Imports the client with a loader hook that records every module, and rejects service code and native code. */
export async function expectLightImport(project: string, run: Run, packageName: string): Promise<void> {
  const hook = `import { writeSync } from 'node:fs';
    export function load(url, context, next) { writeSync(1, url + '\\n'); return next(url, context); }`;
  const script = `import { createRequire, register } from 'node:module';
    register('data:text/javascript,' + encodeURIComponent(${JSON.stringify(hook)}));
    await import('${packageName}');
    console.log(Object.keys(createRequire(import.meta.url).cache).join('\\n'));`;
  writeFileSync(join(project, 'import.mjs'), script);
  const modules = (await run(project, process.execPath, '--no-deprecation', 'import.mjs')).split('\n');
  expect(modules).toContainEqual(expect.stringContaining(`/${packageName}/dist/client/connect.js`));
  expect(
    modules.filter((url) => /\.node$|\/dist\/(services|cli)\/|\/node_modules\/(lmdb|pg|pino)\//.test(url)),
  ).toEqual([]);
}

/** Compiles consumer/subscriber.ts, and runs it while the provisioner and the subscriber itself are killed. */
export async function expectEveryEvent(
  project: string,
  run: Run,
  { packageName, nodes }: { packageName: string; nodes: number },
): Promise<void> {
  const source = readFileSync(join(projectRoot(), 'test/package/consumer/subscriber.ts'), 'utf8');
  writeFileSync(join(project, 'subscriber.mts'), source.replace("from 'slipway'", `from '${packageName}'`));
  const compilerOptions = {
    strict: true,
    skipLibCheck: false,
    module: 'nodenext',
    target: 'es2022',
    types: [],
  };
  writeFileSync(
    join(project, 'tsconfig.json'),
    JSON.stringify({ compilerOptions, files: ['subscriber.mts'] }),
  );
  await run(project, join(projectRoot(), 'node_modules/.bin/tsc')).catch((error) =>
    expect.fail(error.stdout),
  );

  const stack = await prepareStack({ nodes });
  const env = operatorEnvironment(stack);
  await run(
    project,
    process.execPath,
    builtFile('cli/main.js'),
    ...[
      'context',
      'add',
      'site',
      // An earlier test in the file may have saved its own site under this name.
      '--force',
      '--provisioner',
      `${env.SLIPWAY_PROVISIONER}`,
      '--tls-ca',
      `${env.SLIPWAY_TLS_CA}`,
    ],
    ...['--tls-cert', `${env.SLIPWAY_TLS_CERT}`, '--tls-key', `${env.SLIPWAY_TLS_KEY}`],
  );
  const received: { id: string; outcome: string }[] = [];
  const subscribe = () => {
    const child = spawn(process.execPath, ['--no-warnings', 'subscriber.mjs'], {
      cwd: project,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    createInterface({ input: child.stdout }).on('line', (line) => received.push(JSON.parse(line)));
    return child;
  };
  const untilReceived = (count: number) =>
    expect.poll(() => received.length, { timeout: 300_000 }).toBeGreaterThanOrEqual(count);

  const first = subscribe();
  await stack.start('discovery');
  await stack.start('provisioner');
  await stack.start('mock-node', { untilReady: false });
  await untilReceived(nodes);
  await stack.end('provisioner', 'SIGKILL');
  await stack.start('provisioner');
  await untilReceived(nodes * 5);
  first.kill('SIGKILL');
  await once(first, 'close');
  subscribe();
  await untilConfirmed(stack, nodes);

  const client = connect({ env });
  onTestFinished(() => client.close());
  const logged: string[] = [];
  for await (const event of client.listEvents()) logged.push(event.type === 'GAP' ? 'gap' : event.id);
  await expect.poll(() => received.some(({ id }) => id === logged.at(-1)), { timeout: 300_000 }).toBe(true);
  const ids = received.map(({ id }) => id);
  const unique = [...new Set(ids)];
  expect(unique.slice(0, logged.length)).toEqual(logged);
  // The kill of the provisioner causes one gap.
  expect(logged.filter((id) => id === 'gap')).toHaveLength(1);
  // Only the event in progress when the subscriber was killed may repeat.
  expect(ids.length - unique.length).toBeLessThanOrEqual(1);
  expect(received.map(({ outcome }) => outcome)).toContain('PROVISIONED');
  expect((await client.totals({ states: ['CONFIRMED'] })).total).toBe(nodes);
}
