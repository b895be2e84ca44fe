import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { oneProfile, writeProfiles } from '../../test/support/profiles.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { findProfileFiles } from './profile-files.ts';

test.each([
  ['without parsing its later rows', `a,b\nc,${'x'.repeat(300_000)}\nd,too,many\n`],
  ['whose sample ends in a quoted cell', `a,"b\n${'x'.repeat(300_000)}"\n`],
])('finds the files beside a large data file %s', async (_name, rows) => {
  const folder = temporaryDirectory();
  const profiles = [{ name: 'a', match: { identity: '*' }, files: [{ path: 'motd', template: 'motd' }] }];
  writeFileSync(join(folder, 'profiles.yaml'), JSON.stringify({ data: 'nodes.csv', profiles }));
  writeFileSync(join(folder, 'nodes.csv'), `identity,note\n${rows}`);
  writeFileSync(join(folder, 'motd'), '{{ data.note }}');
  expect(await findProfileFiles(join(folder, 'profiles.yaml'), (path) => path)).toEqual({
    paths: [join(folder, 'nodes.csv'), join(folder, 'motd')],
    isComplete: true,
  });
});

test("finds a directory source's files and directories by the provisioner's paths", async () => {
  const folder = temporaryDirectory();
  writeProfiles(
    oneProfile('files: [{ path: out, source: app }]'),
    { 'app/inner/a': 'a', 'app/a~': 'b' },
    folder,
  );
  expect(await findProfileFiles('/mount/profiles.yaml', (path) => path.replace('/mount', folder))).toEqual({
    paths: ['/mount/app', '/mount/app/inner', '/mount/app/inner/a'],
    isComplete: true,
  });
});
