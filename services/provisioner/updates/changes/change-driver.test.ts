import { expect, test } from 'vitest';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { RevisionStore } from '../revisions/revision-store.ts';
import { ChangeDriver, type DriverContext } from './change-driver.ts';

test('a stalled member cannot publish a change that another member has deleted', async () => {
  const revisions = new RevisionStore(new MemoryKeyedStore());
  const bundle = {
    profilesFile: 'p.yaml',
    files: [{ path: 'p.yaml', content: Buffer.from('profiles: []') }],
  };
  const details = { by: 'eve', at: 1, commit: '', isUndo: false };
  await revisions.publish(await revisions.history(), bundle, { ...details, id: 'first' }, 'log');
  const base = await revisions.history();
  const change = { id: 'c1', phase: 'PUBLISHING', publication: 'NEW', base: base.version, driver: 'b' };
  const stored = new Map([[change.id, change]]);
  const context = {
    revisions,
    store: { update: async (id: string) => stored.get(id), delete: async () => stored.clear() },
    rolloutSite: {},
    signal: new AbortController().signal,
  };

  await new ChangeDriver(context as unknown as DriverContext, change.id).run();

  expect(stored.size).toBe(0);
  expect(await revisions.publish(base, bundle, { ...details, id: 'late', change: 'c1' }, 'log')).toBe(false);
  expect((await revisions.history()).publications.map(({ id }) => id)).toEqual(['first']);
});
