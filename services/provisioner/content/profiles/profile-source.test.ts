import { chmodSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { oneProfile, replyFor, writeProfiles } from '../../../../test/support/profiles.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { ProfileSource } from './profile-source.ts';

const using = (template: string) => oneProfile(`files: [{ path: f, template: ${template} }]`);

async function open(path: string, log = silentLogger()) {
  const features = { jwt: true, ed25519: true, upgrades: true, nodeCa: true, sshCa: true };
  const source = await ProfileSource.open(path, { features, clock: systemClock, log });
  const contentAfter = async (polls: number) => {
    for (let poll = 0; poll < polls; poll++) await source.poll();
    return replyFor(source.current)?.files[0]?.content.toString();
  };
  const write = (name: string, text: string) => writeFileSync(join(path, '..', name), text);
  return { source, contentAfter, write };
}

test('uses a changed file only after it has stopped changing', async () => {
  const { contentAfter, write } = await open(writeProfiles(using('t'), { t: 'old' }));
  for (const part of ['n', 'ne', 'new!']) {
    write('t', part);
    expect(await contentAfter(1)).toBe('old');
  }
  expect(await contentAfter(1)).toBe('new!');
});

test('keeps the last valid set and reports the problem until a missing file appears', async () => {
  const { source, contentAfter, write } = await open(writeProfiles(using('t'), { t: 'old' }));
  const { revision } = source.status;
  write('profiles.yaml', using('other'));
  expect(await contentAfter(2)).toBe('old');
  expect(source.status).toMatchObject({
    revision,
    problem: expect.stringMatching(/line 4: .*other does not exist/),
  });
  write('other', 'new');
  expect(await contentAfter(2)).toBe('new');
  expect(source.status.problem).toBe('');
  expect(source.status.revision).not.toBe(revision);
});

test('notices a file that enters or leaves a directory, and keeps the last one', async () => {
  const path = writeProfiles(using('app'), { 'app/inner/b': 'b' });
  const { source, contentAfter, write } = await open(path);
  write('app/inner/a', 'a');
  expect(await contentAfter(2)).toBe('a');
  rmSync(join(path, '../app/inner/a'));
  expect(await contentAfter(2)).toBe('b');
  rmSync(join(path, '../app/inner/b'));
  expect(await contentAfter(2)).toBe('b');
  expect(source.status.problem).toContain('has no file to deliver');
});

test('follows a swapped symbolic link, as in a Kubernetes volume', async () => {
  const folder = temporaryDirectory();
  for (const name of ['v1', 'v2']) writeProfiles(using('t'), { t: name }, join(folder, name));
  symlinkSync('v1', join(folder, '..data'));
  for (const name of ['profiles.yaml', 't']) symlinkSync(`..data/${name}`, join(folder, name));
  const { contentAfter } = await open(join(folder, 'profiles.yaml'));
  expect(await contentAfter(1)).toBe('v1');
  symlinkSync('v2', join(folder, 'next'));
  renameSync(join(folder, 'next'), join(folder, '..data'));
  expect(await contentAfter(2)).toBe('v2');
});

test('waits for a change to be in use, for a limited time', async () => {
  const { source, contentAfter, write } = await open(writeProfiles(using('t'), { t: 'old' }));
  write('t', 'newer');
  await source.awaitReload(1);
  let isReloaded = false;
  const waiting = source.awaitReload(600_000).then(() => {
    isReloaded = true;
  });
  expect([await contentAfter(1), isReloaded]).toEqual(['old', false]);
  await source.poll();
  await waiting;
  expect(await contentAfter(0)).toBe('newer');
});

test('warns about a secret that every user can read', async () => {
  const yaml = `${oneProfile('secrets: [a, b]', 'configuration: { k: v }')}secrets_dir: s`;
  const path = writeProfiles(yaml, { 's/a': 'x', 's/b': 'y' });
  chmodSync(join(path, '../s/a'), 0o600);
  chmodSync(join(path, '../s/b'), 0o644);
  const log = silentLogger();
  const warn = vi.spyOn(log, 'warn');
  await open(path, log);
  await expect
    .poll(() => warn.mock.calls)
    .toEqual([[{ event: 'file_world_readable' }, expect.stringContaining('/s/b ')]]);
});

test('refuses profiles that list secrets without secrets_dir', async () => {
  const path = writeProfiles(oneProfile('secrets: [a]', 'configuration: { k: v }'));
  await expect(open(path)).rejects.toThrow('set secrets_dir');
});
