import { randomBytes } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import type { Bundle } from '../../content/profiles/bundle.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { DamagedRevisionError } from './archive.ts';
import { type History, RevisionStore } from './revision-store.ts';

/** Random bytes do not compress, so `kibibytes` decides the number of chunks. */
function bundleOf(text: string, kibibytes = 0): Bundle {
  const files = [
    { path: 'profiles.yaml', content: Buffer.from(text) },
    { path: 'files/empty', content: Buffer.of() },
    { path: 'files/blob', content: randomBytes(kibibytes * 1_024) },
  ];
  return { profilesFile: 'profiles.yaml', files };
}

function open() {
  const keyed = new MemoryKeyedStore();
  const store = new RevisionStore(keyed);
  const publish = async (id: string, bundle = bundleOf(id), base?: History) =>
    store.publish(
      base ?? (await store.history()),
      bundle,
      { id, by: 'eve', at: 1, commit: '', isUndo: false },
      'log',
    );
  const ids = async () => (await store.history()).publications.map(({ id }) => id);
  const current = async () => store.read((await store.history()).publications[0] ?? expect.fail());
  return { keyed, store, publish, ids, current, chunks: () => keyed.count('revision-chunks') };
}

const hexOf = ({ files }: Bundle) => files.map(({ path, content }) => `${path} ${content.toString('hex')}`);

describe('the revision store', () => {
  it('returns the files of a revision that spans several chunks', async () => {
    const { publish, current, chunks } = open();
    const bundle = bundleOf('first\n', 400);
    await publish('a', bundle);
    expect(await chunks()).toBe(3);
    expect(hexOf(await current())).toEqual(hexOf(bundle));
  });

  it.each([0, 1, 2, 3])(
    'keeps the old revision whole if write %i of a publication fails',
    async (failing) => {
      const { keyed, store, publish, ids, current, chunks } = open();
      const old = bundleOf('old');
      await publish('old', old);
      const put = keyed.put.bind(keyed);
      let writes = 0;
      const spy = vi
        .spyOn(keyed, 'put')
        .mockImplementation((...args) =>
          writes++ === failing ? Promise.reject(new Error('down')) : put(...args),
        );
      await expect(publish('new', bundleOf('new', 400))).rejects.toThrow('down');
      spy.mockRestore();
      expect(await ids()).toEqual(['old']);
      expect(hexOf(await current())).toEqual(hexOf(old));

      await publish('next');
      await store.deleteUnused();
      expect(await chunks()).toBe(2);
    },
  );

  it('publishes nothing for a caller that has gone, and keeps none of its chunks', async () => {
    const { store, ids, chunks } = open();
    const details = { id: 'a', by: 'eve', at: 1, commit: '', isUndo: false };
    const gone = AbortSignal.abort(new Error('cancelled'));
    await expect(store.publish(await store.history(), bundleOf('a'), details, 'log', gone)).rejects.toThrow(
      'cancelled',
    );
    expect(await ids()).toEqual([]);
    expect(await chunks()).toBe(0);
  });

  it('lets one of two concurrent publications win, and deletes the chunks of the other', async () => {
    const { store, publish, ids, current, chunks } = open();
    const base = await store.history();
    const results = await Promise.all(['a', 'b'].map((id) => publish(id, bundleOf(id, 200), base)));
    expect(results.toSorted()).toEqual([false, true]);
    const winner = results[0] ? 'a' : 'b';
    await store.deleteUnused();
    expect(await ids()).toEqual([winner]);
    expect(String((await current()).files[0]?.content)).toBe(winner);
    expect(await chunks()).toBe(2);
  });

  it('does not delete the chunks of a publication that is in progress', async () => {
    const { keyed, store, publish, current } = open();
    await publish('old');
    const put = keyed.put.bind(keyed);
    vi.spyOn(keyed, 'put').mockImplementation(async (...args) => {
      await store.deleteUnused();
      return put(...args);
    });
    const bundle = bundleOf('new', 400);
    expect(await publish('new', bundle)).toBe(true);
    expect(hexOf(await current())).toEqual(hexOf(bundle));
  });

  it('keeps the 50 newest revisions, and only their chunks', async () => {
    const { store, publish, ids, chunks } = open();
    for (let number = 1; number <= 53; number++) await publish(String(number));
    await store.deleteUnused();
    expect(await ids()).toEqual(Array.from({ length: 50 }, (_, index) => String(53 - index)));
    expect(await chunks()).toBe(50);
    for (const each of (await store.history()).publications)
      expect(String((await store.read(each)).files[0]?.content)).toBe(each.id);
  });

  it('drops revisions beyond 64 MiB, but never the previous one', async () => {
    const { store, publish, ids } = open();
    await publish('a');
    await publish('b');
    const history = await store.history();
    const large = history.publications.map((each) => ({ ...each, bytes: 64 * 2 ** 20 }));
    await publish('c', undefined, { ...history, publications: large });
    expect(await ids()).toEqual(['c', 'b']);
  });

  it('records a new log without a new publication, and outdates an earlier comparison', async () => {
    const { store, publish, ids } = open();
    await publish('a');
    const base = await store.history();
    expect(await store.confirm(base, 'next log')).toBe(true);
    expect((await store.history()).logId).toBe('next log');
    expect(await publish('b', undefined, base)).toBe(false);
    expect(await ids()).toEqual(['a']);
  });

  it.each([
    ['missing', undefined],
    ['damaged', randomBytes(64).toString('base64')],
  ])('reports a %s chunk', async (_, value) => {
    const { keyed, publish, current } = open();
    await publish('a');
    const [{ key, version } = expect.fail()] = await keyed.list('revision-chunks', '', 1);
    if (value === undefined) await keyed.delete('revision-chunks', key, version);
    else await keyed.put('revision-chunks', key, value, { ifVersion: version });
    await expect(current()).rejects.toThrow(DamagedRevisionError);
  });

  it('publishes over a history that it cannot read', async () => {
    const { keyed, publish, ids } = open();
    await keyed.put('site', 'revisions', 'nonsense', { ifVersion: null });
    expect(await ids()).toEqual([]);
    expect(await publish('a')).toBe(true);
    expect(await ids()).toEqual(['a']);
  });
});

it('keeps the fields of a later release in the history', async () => {
  const { keyed, publish } = open();
  await publish('a');
  const { value, version = null } = (await keyed.get('site', 'revisions')) ?? {};
  const first = { ...Object(value).publications[0], later: 2 };
  await keyed.put(
    'site',
    'revisions',
    { ...Object(value), later: 1, publications: [first] },
    { ifVersion: version },
  );
  await publish('b');
  expect((await keyed.get('site', 'revisions'))?.value).toMatchObject({
    later: 1,
    publications: [{ id: 'b' }, first],
  });
});
