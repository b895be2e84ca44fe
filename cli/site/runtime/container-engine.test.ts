import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { mounts } from '../layout.ts';
import { installCompose } from './compose.ts';
import { findContainerEngine } from './container-engine.ts';

const rootlessPodman = `echo '{"host":{"security":{"rootless":true}}}'`;

test.each([
  ['no engine', {}, 'docker', false],
  ['Docker', { docker: `echo '{"SecurityOptions":["name=seccomp"]}'` }, 'docker', false],
  ['rootless Docker', { docker: `echo '{"SecurityOptions":["name=rootless"]}'` }, 'docker', true],
  ['only Podman', { podman: rootlessPodman }, 'podman', true],
  ['Podman, and a Docker that needs sudo', { docker: 'exit 1', podman: rootlessPodman }, 'docker', false],
])('finds the engine of a user with %s', (_, programs, program, isRootless) => {
  const PATH = testFolder();
  for (const [name, script] of Object.entries(programs))
    writeFileSync(join(PATH, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  expect(findContainerEngine(testFolder(), { env: { PATH }, err: () => {} }, 1000)).toEqual({
    program,
    isRootless,
  });
});

test.each([
  ['0:0', 'exit 1', true],
  ['0:0', `echo '{"ServerErrors":["cannot connect"]}'`, true],
  ['1000:1000', 'exit 1', false],
])('keeps the user %s of a site, and warns, if the engine only does "%s"', (user, script, isRootless) => {
  const site = testFolder();
  writeFileSync(join(site, 'docker'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  writeFileSync(join(site, 'docker-compose.yml'), JSON.stringify({ services: { provisioner: { user } } }));
  const warnings: string[] = [];
  const terminal = { env: { PATH: site }, err: (text: string) => void warnings.push(text) };
  expect(findContainerEngine(site, terminal, 1000)).toEqual({ program: 'docker', isRootless });
  expect(warnings).toHaveLength(1);
});

test("a rootless engine's containers run as user 0, unless the operator has mapped the users", async () => {
  const site = testFolder();
  for (const mount of mounts) mkdirSync(join(site, mount));
  const mapped = { user: '1000:1000', userns_mode: 'keep-id' };
  const file = join(site, 'docker-compose.yml');
  writeFileSync(
    file,
    JSON.stringify({ services: { discovery: { user: '7410:7410' }, provisioner: mapped } }),
  );
  await installCompose(site, true);
  expect(parse(readFileSync(file, 'utf8')).services).toEqual({
    discovery: { user: '0:0' },
    provisioner: mapped,
  });
});
