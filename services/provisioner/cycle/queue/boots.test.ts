import { describe, expect, it } from 'vitest';
import { boot } from '../../../../test/support/node-events.ts';
import { Boots } from './boots.ts';

describe('Boots', () => {
  it('treats a boot as new only once', () => {
    const boots = new Boots(boot(1));
    expect(boots.relation(boot(2))).toBe('NEW');
    boots.add(boot(2));
    expect(boots.relation(boot(2))).toBe('CURRENT');
    expect(boots.relation(boot(1))).toBe('REPLACED');
    boots.add(boot(1));
    expect(boots.current).toBe(boot(2));
  });

  it('remembers the last eight boots', () => {
    const boots = new Boots(boot(1));
    for (let number = 2; number <= 9; number++) boots.add(boot(number));
    expect(boots.relation(boot(2))).toBe('REPLACED');
    expect(boots.relation(boot(1))).toBe('NEW');
  });

  it('makes an inserted boot current only if no later boot is known', () => {
    const boots = new Boots(boot(1));
    boots.insertAfter(boot(1), boot(2));
    expect(boots.current).toBe(boot(2));
    boots.insertAfter(boot(1), boot(3));
    expect(boots.current).toBe(boot(2));
    expect(boots.relation(boot(3))).toBe('REPLACED');
  });
});

it('makes an identified boot current even if it was replaced', () => {
  const boots = new Boots(boot(1));
  boots.add(boot(2));
  boots.makeCurrent(boot(1));
  expect(boots.current).toBe(boot(1));
  expect(boots.relation(boot(2))).toBe('REPLACED');
  boots.makeCurrent(boot(3));
  expect(boots.current).toBe(boot(3));
  for (let number = 4; number <= 10; number++) boots.makeCurrent(boot(number));
  expect(boots.relation(boot(2))).toBe('NEW');
});
