import { expect, it } from 'vitest';
import { memoizeLast } from './memoize-last.ts';

it('computes again only if the input has changed, and accepts undefined as the first input', () => {
  let calls = 0;
  const describeInput = memoizeLast((input: string | undefined) => `${input} ${++calls}`);
  expect([undefined, undefined, 'a', 'a', undefined].map(describeInput)).toEqual([
    'undefined 1',
    'undefined 1',
    'a 2',
    'a 2',
    'undefined 3',
  ]);
});
