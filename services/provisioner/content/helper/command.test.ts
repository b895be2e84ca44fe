import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { processUser } from '../../../../shared/files/process-user.ts';
import {
  CommandError,
  codeFilesOf,
  findCommandProblem,
  findStartProblem,
  parseHelperCommand,
} from './command.ts';

let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slipway-command-'));
});

afterEach(async () => {
  await rm(folder, { recursive: true });
});

async function file(name: string, content: string, mode = 0o755): Promise<string> {
  const path = join(folder, name);
  await writeFile(path, content);
  await chmod(path, mode);
  return path;
}

test('splits the setting into a program and its arguments', () => {
  expect(parseHelperCommand('/usr/bin/helper --flag "a b" ""')).toEqual([
    '/usr/bin/helper',
    '--flag',
    'a b',
    '',
  ]);
});

test.each([
  ['', 'the command is empty'],
  [' \n ', 'the command is empty'],
  ["'' x", 'the command is empty'],
  ["don't", 'Unterminated single-quoted string'],
  ['a\0b', 'the command contains a NUL character'],
])('rejects %j: %s', (text, message) => {
  expect(() => parseHelperCommand(text)).toThrow(new CommandError(message));
});

test('finds no problem with a script, a system binary or a symlink', async () => {
  expect(await findStartProblem(await file('good', '#! /bin/sh\n'), undefined)).toBeUndefined();
  expect(await findStartProblem('/bin/sh', undefined)).toBeUndefined();
  expect(await findStartProblem('sh', '/nowhere:/bin')).toBeUndefined();
  await symlink('/bin/sh', join(folder, 'link'));
  expect(await findStartProblem('link', folder)).toBeUndefined();
});

test('explains why a program cannot be started', async () => {
  const missing = join(folder, 'missing');
  expect(await findStartProblem(missing, undefined)).toBe(`helper ${missing} does not exist`);
  expect(await findStartProblem(`${missing}/x`, undefined)).toBe(`helper ${missing}/x does not exist`);
  expect(await findStartProblem(folder, undefined)).toBe(`helper ${folder} is not a regular file`);
  expect(await findStartProblem('missing', folder)).toBe(`helper missing was not found in PATH (${folder})`);
  expect(await findStartProblem('x', undefined)).toBe('helper x was not found in PATH (not set)');
  const data = await file('data', '{}', 0o644);
  expect(await findStartProblem(data, undefined)).toBe(
    `helper ${data} is not executable for ${processUser()}`,
  );
  const orphan = await file('orphan', '#!/no/such/ruby -w\n');
  expect(await findStartProblem(orphan, undefined)).toBe(
    `helper ${orphan} names the interpreter /no/such/ruby, which cannot be run`,
  );
  const dos = await file('dos', '#!/bin/sh\r\n');
  expect(await findStartProblem(dos, undefined)).toBe(
    `helper ${dos} has Windows line endings, so its interpreter is not found`,
  );
});

test('searches PATH for a usable program, and otherwise reports the first existing file', async () => {
  await file('tool', '#!/bin/sh\n', 0o644);
  await mkdir(join(folder, 'bin'));
  await file('bin/tool', '#!/bin/sh\n');
  expect(await findStartProblem('tool', `${folder}:${folder}/bin`)).toBeUndefined();
  expect(await findStartProblem('tool', `/nowhere:${folder}`)).toBe(
    `helper ${folder}/tool is not executable for ${processUser()}`,
  );
});

test('suggests quotes for a path with a space', async () => {
  const path = await file('my helper.sh', '#!/bin/sh\n');
  const problemOf = (text: string) => findCommandProblem(parseHelperCommand(text), '/bin');
  expect(await problemOf(`${path} --flag`)).toContain(`quote it inside the setting: helper: '"${path}"'`);
  expect(await problemOf(`sh ${path}`)).toContain('quote it');
  expect(await problemOf(`"${path}" --flag`)).toBeUndefined();
});

test("reports an interpreter's missing script, and CRLF after env", async () => {
  expect(await findCommandProblem(['/bin/sh', join(folder, 'a.sh')], '')).toContain('a.sh does not exist');
  expect(await findCommandProblem(['/bin/sh', '-c', 'true'], '')).toBeUndefined();
  const script = await file('dos', '#!/usr/bin/env sh\r\n');
  expect(await findCommandProblem([script], '')).toContain('Windows line endings');
});

test.each([
  ['/opt/helper --db /var/nodes.db', ['/opt/helper']],
  ['helper', ['/a/helper', '/b/helper']],
  ['/bin/python3 /opt/helper /var/requests.log', ['/bin/python3', '/opt/helper']],
  ['/bin/python3 -u /opt/helper', ['/bin/python3', '/opt/helper']],
  ['/bin/uv run script.py', ['/bin/uv', 'script.py']],
  ["/bin/sh -c 'python3 a.py 2>>log | jq -c .'", ['/bin/sh', 'python3', 'a.py']],
  ['/bin/env A=1 /bin/ruby /opt/helper', ['/bin/env', '/bin/ruby', '/opt/helper']],
  ['/bin/env A=1 /opt/helper', ['/bin/env', '/opt/helper']],
  ["/bin/sh -ec 'exec /opt/helper --x'", ['/bin/sh', 'exec', '/opt/helper']],
  ['/bin/node --import=tsx lines.ts', ['/bin/node', 'lines.ts']],
  ['/bin/java -jar helper.jar', ['/bin/java', 'helper.jar']],
])('the code of "%s" is in %j', (text, files) => {
  expect(codeFilesOf(parseHelperCommand(text), '/a:/b')).toEqual(files);
});
