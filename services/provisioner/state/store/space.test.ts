import { expect, test } from 'vitest';
import * as z from 'zod';
import { MemoryKeyedStore } from './local/memory-keyed-store.ts';
import { Space } from './space.ts';

const schema = z.object({
  count: z.number().default(0),
  items: z.array(z.object({ name: z.string() })).optional(),
});

async function spaceWith(values: Record<string, unknown>, ifInvalid?: z.infer<typeof schema>) {
  const store = new MemoryKeyedStore();
  for (const [key, value] of Object.entries(values))
    await store.put('changes', key, value, { ifVersion: null });
  return { store, space: new Space(store, 'changes', schema, ifInvalid) };
}

const increment = (it = { count: 0 }) => ({ ...it, count: it.count + 1 });

test('an edit keeps unknown fields at every depth, and a plain read omits them', async () => {
  const stored = JSON.parse('{"later":1,"__proto__":{"x":1},"items":[{"name":"a","later":2}]}');
  const { store, space } = await spaceWith({ a: stored });
  await space.at('a').update(increment);
  expect(JSON.stringify((await store.get('changes', 'a'))?.value)).toBe(
    JSON.stringify({ ...stored, count: 1 }),
  );
  expect(await space.at('a').get()).toEqual({ count: 1, items: [{ name: 'a' }] });
});

test('loses none of several concurrent edits', async () => {
  const { space } = await spaceWith({});
  await Promise.all(Array.from({ length: 20 }, () => space.at('a').update(increment)));
  expect(await space.at('a').get()).toEqual({ count: 20 });
});

test('writes nothing if the edit returns its argument or undefined', async () => {
  const { store, space } = await spaceWith({ a: { count: 1 } });
  const before = await store.list('changes', '', 10);
  expect(await space.at('a').update((it) => it)).toEqual({ count: 1 });
  expect(await space.at('a').update(() => undefined)).toEqual({ count: 1 });
  expect(await space.at('b').update((it) => it)).toBeUndefined();
  expect(await store.list('changes', '', 10)).toEqual(before);
});

test('edits an invalid value only if the space has a substitute', async () => {
  const invalid = { a: { count: 'many', items: 5 } };
  await expect((await spaceWith(invalid)).space.at('a').update(increment)).rejects.toThrow(z.ZodError);
  const { space } = await spaceWith(invalid, { count: 10 });
  expect(await space.at('a').update(increment)).toEqual({ count: 11 });
});

test.each([1, 2, 3, 100])(
  'lists and deletes only the keys with a prefix, in pages of %i',
  async (pageSize) => {
    const { store, space } = await spaceWith({
      'a/1': {},
      'b/1': {},
      'b/2': 'invalid',
      'b/3': {},
      'c/1': {},
    });
    const listed: unknown[] = [];
    for await (const { key, value } of space.entries({ prefix: 'b/', pageSize })) listed.push([key, value]);
    expect(listed).toEqual([
      ['b/1', { count: 0 }],
      ['b/2', undefined],
      ['b/3', { count: 0 }],
    ]);
    await space.deleteAll('b/');
    expect((await store.list('changes', '', 10)).map(({ key }) => key)).toEqual(['a/1', 'c/1']);
  },
);
