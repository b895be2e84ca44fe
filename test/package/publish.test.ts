// Lints the GitHub workflows, and tests .ci/publish with stand-ins for gh and docker that record their calls.

import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { sha256, writeChecksums } from '../../packaging/agent/checksums.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { newMachine } from '../support/user-data-machine.ts';
import { run } from '../support/user-shell.ts';
import { lacks, smallPackage } from './agent-build.ts';

test.skipIf(lacks('actionlint', 'shellcheck'))(
  'the workflows and their scripts pass actionlint and shellcheck',
  async () => {
    const findings = (program: string, ...args: string[]) =>
      run(projectRoot(), program, ...args).catch((error) => `${error}${error.stdout}`);
    expect(await findings('actionlint')).toBe('');
    expect(await findings('shellcheck', '.ci/run', '.ci/publish', 'packaging/release/build.sh')).toBe('');
  },
);

test.skipIf(lacks('shellcheck'))('the scripts for containers pass shellcheck', async () => {
  const found = await run(projectRoot(), 'grep', '-rl', '^#!/bin/', 'deploy/compose', 'deploy/containers');
  const scripts = found.trim().split('\n');
  expect(scripts).toContain('deploy/compose/trial/ready');
  expect(await run(projectRoot(), 'shellcheck', ...scripts).catch((error) => error.stdout)).toBe('');
});

test.skipIf(lacks('shellcheck'))(
  "the join script's files, and each kind of assembled script, pass shellcheck",
  async () => {
    const findings = (...args: string[]) =>
      run(projectRoot(), 'shellcheck', ...args).catch((error) => `${error}${error.stdout}`);
    const folder = 'cli/commands/user-data/shell';
    const files = globSync(`${folder}/*.sh`, { cwd: projectRoot() });
    expect(files).toContain(`${folder}/common.sh`);
    expect(await findings(...files)).toBe('');

    const { at, userData } = await newMachine();
    await smallPackage('deb', '1.2.3', at('release'));
    await writeChecksums(at('release'));
    const download = ['--package-url', 'https://files.example.net/a', '--package-sha256', '0'.repeat(64)];
    for (const flags of [
      ['--format', 'shell', ...download],
      ['--wait', ...download],
      ['--release', at('release')],
    ]) {
      writeFileSync(
        at('script'),
        (await userData(...flags)).out.replace(/^# The agent package follows.*/ms, ''),
      );
      expect(await findings('--include=SC2154', at('script')), flags[0]).toBe('');
    }
  },
);

function repository(heading = '1.2.0') {
  const root = testFolder();
  const write = (path: string, text: string) => writeFileSync(join(root, path), text, { mode: 0o755 });
  cpSync(join(projectRoot(), '.ci'), join(root, '.ci'), { recursive: true });
  for (const directory of ['bin', 'release']) mkdirSync(join(root, directory));
  write('package.json', '{ "version": "1.2.0" }');
  write(
    'CHANGELOG.md',
    `# Changelog\n## ${heading}\n### New\n[a](docs/a.md#b) [c](https://c.example)\n## 1.1.0\nOld\n`,
  );
  write('release/slipway-1.2.0.tgz', 'package');
  write('release/SHA256SUMS', `${sha256(Buffer.from('package'))}  slipway-1.2.0.tgz\n`);
  write('calls', '');
  write('bin/gh', '#!/bin/sh\n{ echo "$*"; cat; } >>calls');
  write('bin/docker', '#!/bin/sh\necho "$*" >>calls; echo image@sha256:abc');
  const variables = [
    `PATH=${root}/bin:${process.env.PATH}`,
    'GITHUB_SERVER_URL=https://git.example',
    'GITHUB_REPOSITORY=Ops/slipway',
    'LC_ALL=C',
  ];
  return {
    write,
    publish: (...args: string[]) => run(root, 'env', ...variables, '.ci/publish', ...args),
    calls: () => readFileSync(join(root, 'calls'), 'utf8').split('\n').filter(Boolean),
  };
}

test("publishes the release folder with the tag's section of the changelog", async () => {
  const { publish, calls } = repository();
  await publish('files', 'v1.2.0');
  expect(calls()).toEqual([
    expect.stringMatching(/^release create v1.2.0 .* release\/SHA256SUMS release\/slipway-1.2.0.tgz$/),
    '### New',
    '[a](https://git.example/Ops/slipway/blob/v1.2.0/docs/a.md#b) [c](https://c.example)',
  ]);
});

test('pushes an image under the name that the chart uses, and prints only the outputs of the step', async () => {
  const { publish, calls } = repository();
  expect(await publish('image', 'v1.2.0', 'registry.example/Ops', 'cli')).toBe(
    'name=registry.example/ops/slipway-cli\ndigest=sha256:abc\n',
  );
  expect(calls()).toContain('push registry.example/ops/slipway-cli:1.2.0');
});

test.each([
  { heading: '1.2.0', tag: 'v1.3.0', cause: 'the tag must be v1.2.0' },
  { heading: '1.2.0 (unreleased)', tag: 'v1.2.0', cause: 'CHANGELOG.md needs the heading' },
])('publishes nothing as $tag if the changelog has $heading', async ({ heading, tag, cause }) => {
  const { publish, calls } = repository(heading);
  await expect(publish('files', tag)).rejects.toThrow(cause);
  await expect(publish('image', tag, 'registry.example', 'cli')).rejects.toThrow(cause);
  expect(calls()).toEqual([]);
});

test('does not publish a file that differs from its checksum', async () => {
  const { write, publish, calls } = repository();
  write('release/slipway-1.2.0.tgz', 'damaged');
  await expect(publish('files', 'v1.2.0')).rejects.toThrow('do not match SHA256SUMS');
  expect(calls()).toEqual([]);
});
