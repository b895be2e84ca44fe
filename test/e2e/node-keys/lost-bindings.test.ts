import { copyFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { sharedScene } from '../../support/e2e/node-keys/shared-scene.ts';
import { embeddedStore } from './embedded-store.ts';

const scene = sharedScene('call-home', 'optional', async () => embeddedStore);

test('a node whose binding is lost, but not its record, is bound again and takes updates once the site is open', async () => {
  const { site } = scene;
  await scene.provisioned('early');
  copyFileSync(site.path('data/keyed.journal'), site.path('older.journal'));
  const late = await scene.provisioned('late');
  await late.enrolled();
  await site.provisioner.end('SIGTERM');
  copyFileSync(site.path('older.journal'), site.path('data/keyed.journal'));
  rmSync(site.path('data/events.head'));
  await site.startProvisioner();
  await site.refused('late', 'ENROLMENT_CLOSED', late.key);

  await site.run('identity', 'open', '--yes');
  await expect.poll(() => site.binding('late')).toMatchObject({ nodeKey: late.key });
  expect(await site.run('update', 'late', '--force')).toContain('1 updated');
});
