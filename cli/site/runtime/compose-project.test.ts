import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { snapshot } from '../../../test/support/directory-snapshot.ts';
import { testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { mounts } from '../layout.ts';
import { composeYaml } from './compose.ts';
import { adoptProject, createProject, volumeOf } from './compose-project.ts';

const envOf = (site: string) => readFileSync(join(site, '.env'), 'utf8');
const volumeLine = (site: string) => /^SLIPWAY_DATA_VOLUME=.+$/m.exec(envOf(site))?.[0];

/** Has only the files that decide the project and the volume. */
async function newSite(): Promise<string> {
  const site = testFolder();
  for (const mount of mounts) mkdirSync(join(site, mount));
  await createProject(site);
  const published = { reports: '7410', discovery: '7412', provisioner: '7420' };
  writeFileSync(join(site, 'docker-compose.yml'), composeYaml(site, published));
  for (const name of ['provisioner.yaml', 'site.seed']) appendFileSync(join(site, 'provisioner', name), 'x');
  return site;
}

test("a new site's compose file requires its volume from .env, and does not name it", async () => {
  const site = await newSite();
  expect(volumeOf(site)).toEqual({ name: expect.stringMatching(/^\$\{SLIPWAY_DATA_VOLUME:\?.*\}$/) });
  expect(volumeLine(site)).toMatch(/=slipway-\w{8}$/);
});

test('a site that has lost its .env gets no new volume, and its own backup brings the old one back', async () => {
  const site = await newSite();
  const backup = await newSite();
  rmSync(join(site, '.env'));
  const before = [snapshot(site), snapshot(backup)];
  await expect(createProject(site)).rejects.toThrow('does not set SLIPWAY_DATA_VOLUME');
  await expect(adoptProject(backup, site)).rejects.toThrow('does not set SLIPWAY_DATA_VOLUME');
  await adoptProject(backup, site, true);
  expect([snapshot(site), snapshot(backup)]).toEqual(before);
});

test("a restore into a git clone uses the original's volume only at the original's path", async () => {
  const clone = await newSite();
  const backup = await newSite();
  for (const name of ['.env', 'provisioner/site.seed']) rmSync(join(clone, name));
  const original = envOf(backup);
  await adoptProject(backup, clone, true);
  expect(envOf(backup)).toBe(original);
  await adoptProject(backup, clone);
  expect(volumeLine(backup)).toMatch(/=slipway-/);
  for (const line of original.trim().split('\n')) expect(envOf(backup)).not.toContain(line);
});

test('a compose file that names its volume keeps it, also through the restore of a newer site', async () => {
  const site = await newSite();
  const backup = await newSite();
  writeFileSync(join(site, 'docker-compose.yml'), 'services: {}\nvolumes: {data: {name: earlier}}\n');
  writeFileSync(join(site, '.env'), 'COMPOSE_PROJECT_NAME=ours\n');
  await createProject(site);
  await adoptProject(backup, site);
  for (const each of [site, backup])
    expect([volumeOf(each), envOf(each)]).toEqual([{ name: 'earlier' }, 'COMPOSE_PROJECT_NAME=ours\n']);
});
