import { expect, test } from 'vitest';
import { wrap } from './wrap.ts';

test('keeps a command on one line if it fits', () => {
  expect(wrap('Then run "slipway update n1".', 24)).toEqual(['Then run', '"slipway update n1".']);
  expect(wrap('Run "slipway update n1"', 12)).toEqual(['Run "slipway', 'update n1"']);
});
