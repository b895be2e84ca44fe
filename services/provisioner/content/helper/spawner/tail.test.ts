import { expect, test } from 'vitest';
import { Tail } from './tail.ts';

test('keeps the last bytes and counts all bytes', () => {
  const tail = new Tail(4);
  for (const piece of ['ab', 'c', 'defghi', 'j']) tail.push(Buffer.from(piece));
  expect([tail.toString(), tail.total]).toEqual(['ghij', 10]);
});

test('keeps all of a text that is within the limit', () => {
  const tail = new Tail(4);
  expect(tail.toString()).toBe('');
  tail.push(Buffer.from('äb'));
  expect(tail.toString()).toBe('äb');
});

test('drops a character that truncation split', () => {
  const tail = new Tail(4);
  tail.push(Buffer.from('x😀😀'.slice(0, 3)));
  tail.push(Buffer.from('abc'));
  expect(tail.toString()).toBe('abc');
});
