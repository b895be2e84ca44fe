import { expect, test } from 'vitest';
import { boundEarlierAttributes } from './attribute-resets.ts';

const item = { path: '/etc/app.conf', attribute: 'mode', value: 0o644, protectsData: false };

test('truncates a long list, and gives the same result at the next hop', () => {
  const bounded = boundEarlierAttributes(Array(1_000).fill(item));
  expect(bounded).toMatchObject({ items: { length: 215 }, truncated: true });
  expect(boundEarlierAttributes(bounded?.items ?? [], true)).toEqual(bounded);
});

test.each([{ path: 'relative' }, { path: '/a\0' }, { attribute: 'label' }])(
  'drops an item with %j',
  (fault) => {
    expect(boundEarlierAttributes([{ ...item, ...fault }, item])).toEqual({ items: [item], truncated: true });
  },
);
