import { describe, expect, it } from 'vitest';
import { LinkedList } from './linked-list.ts';

describe('a linked list', () => {
  it('keeps insertion order and omits removed values', () => {
    const list = new LinkedList<string>();
    list.push('a');
    const b = list.push('b');
    list.push('c');
    list.remove(b);
    list.remove(b);
    expect([...list]).toEqual(['a', 'c']);
    expect(list.size).toBe(2);
    expect(list.shift()).toBe('a');
    expect(list.shift()).toBe('c');
    expect(list.shift()).toBeUndefined();
    expect(list.first).toBeUndefined();
  });

  it('ignores a node from another list', () => {
    const one = new LinkedList<string>();
    const other = new LinkedList<string>();
    const node = one.push('a');
    other.push('b');
    other.remove(node);
    expect([...one, ...other]).toEqual(['a', 'b']);
  });
});
