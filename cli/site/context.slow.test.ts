import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { siteToBackUp } from '../../test/support/backup-suite.ts';

test("limits only a copy's context, also after the copy is written again", async () => {
  const { root, site, file, ok } = await siteToBackUp(undefined, ['--name', 'prod']);
  const files = () => readdirSync(join(root, 'config/slipway/contexts')).sort();
  const drill = join(root, 'drill');
  const init = ['init', drill, '--host', '127.0.0.1'];
  await ok('backup', file);
  await ok('restore', file, site, '--force');
  expect(files()).toEqual(['prod.json']);

  await ok('restore', file, drill);
  await ok(...init, '--force');
  expect(files()).toEqual(['drill.json', 'drill.restore', 'prod.json']);

  rmSync(drill, { recursive: true });
  await ok(...init);
  expect(files()).toEqual(['drill.json', 'prod.json']);

  await ok('restore', file, join(root, 'other'));
  await ok('context', 'remove', 'other');
  expect(files()).toEqual(['drill.json', 'prod.json']);
});
