import { describe, expect, test } from 'vitest';
import { ActiveFaults, type FaultHit } from './active-faults.ts';
import type { FaultedRpc } from './fault.ts';
import { formatEffect, formatFault, parseFaults } from './parse.ts';

/** @param draws the random numbers to return in order, followed by 0 */
function setUp(list: string, draws: number[] = []) {
  const hits: FaultHit[] = [];
  const faults = new ActiveFaults({
    random: () => draws.shift() ?? 0,
    onHit: (hit) => hits.push(hit),
  });
  const set = (text: string) => faults.set(parseFaults(text).faults);
  set(list);
  const select = (rpc: FaultedRpc = 'Configure', identity = 'web-1') =>
    faults.select(identity, rpc).map(formatEffect).join();
  return { faults, hits, set, select };
}

describe('a fault triggers', () => {
  test('only on its RPC', () => {
    const { select } = setUp('configure:hang');
    expect(select('Configure')).toBe('hang');
    expect(select('Restart')).toBe('');
  });

  test('on every RPC, including Identify, if its RPC is *', () => {
    const { select } = setUp('*:hang');
    expect([select('Identify'), select('GetRunStatus')]).toEqual(['hang', 'hang']);
  });

  test.each([
    ['web-1', 'web-1', true],
    ['web-1', 'web-11', false],
    ['web-*', 'web-1.example.net', true],
    ['web-*.net', 'web-1.example.net', true],
    ['web-*.net', 'web-1.example.org', false],
    ['*-slow.*', 'node-00001-slow.swarm.local', true],
    ['a*a', 'a', false],
    ['a*b*c', 'a-c-b-c', true],
    ['a*b*c', 'a-c-b', false],
    ['web.1', 'web-1', false],
  ])('by identity pattern %s on %s: %s', (pattern, identity, matches) => {
    const { select } = setUp(`${pattern}/configure:hang`);
    expect(select('Configure', identity)).toBe(matches ? 'hang' : '');
  });

  test('with its probability', () => {
    const { select } = setUp('configure:hang:0.25', [0.24, 0.25, 0.9, 0]);
    expect([select(), select(), select(), select()]).toEqual(['hang', '', '', 'hang']);
  });

  test('never with probability 0, and always with probability 1', () => {
    expect(setUp('configure:hang:0').select()).toBe('');
    expect(setUp('configure:hang:1', [1]).select()).toBe('hang');
  });

  test('up to its limit per node, not counting misses', () => {
    const { select } = setUp('configure:hang:0.5:x2', [0.1, 0.9, 0.1]);
    expect([select(), select(), select(), select()]).toEqual(['hang', '', 'hang', '']);
    expect(select('Configure', 'web-2')).toBe('hang');
  });

  test('again after the faults are replaced', () => {
    const { set, select } = setUp('configure:hang:x1');
    expect([select(), select()]).toEqual(['hang', '']);
    set('configure:hang:x1');
    expect(select()).toBe('hang');
    set('jwt:hang');
    expect(select()).toBe('');
  });
});

describe('with several faults', () => {
  test('only the first that ends the call triggers, and the others remain for later calls', () => {
    const { select } = setUp('configure:error:ABORTED:x1,configure:drop-reply:x1,configure:hang');
    expect([select(), select(), select()]).toEqual(['error:ABORTED', 'drop-reply', 'hang']);
  });

  test('effects on the execution combine with one that ends the call, and delays add up', () => {
    const { select } = setUp(
      'configure:delay:1s,configure:duplicate,configure:delay:2s,configure:duplicate,configure:drop-reply',
    );
    expect(select()).toBe('delay:1s,duplicate,delay:2s,drop-reply');
  });

  test('effects on the execution remain for later if the call is not executed', () => {
    const { select } = setUp('configure:duplicate:x1,configure:delay:1s,configure:drop-request:x1');
    expect([select(), select()]).toEqual(['delay:1s,drop-request', 'duplicate,delay:1s']);
  });

  test('wrong-identity alters Identify but ends every other call', () => {
    const { select } = setUp('*:wrong-identity,*:duplicate');
    expect(select('Identify')).toBe('wrong-identity,duplicate');
    expect(select('Restart')).toBe('wrong-identity');
  });
});

test('onHit is called only for the selected faults', () => {
  const { select, hits, faults } = setUp('configure:duplicate,configure:hang,*:garbage');
  select('Configure', 'web-7');
  select('Restart', 'web-7');
  expect(hits.map(({ identity, rpc, fault }) => [identity, rpc, formatFault(fault)])).toEqual([
    ['web-7', 'Configure', 'configure:hang'],
    ['web-7', 'Restart', '*:garbage'],
  ]);
  expect(faults.list).toHaveLength(3);
});

describe('an activation', () => {
  test('fails by name, kind of run, probability and hit limit', () => {
    const { faults, hits } = setUp('web-*/activate:fail:update:0.5:x1', [0.9, 0.1]);
    expect(faults.failsActivation('db-1', 'update')).toBe(false);
    expect(faults.failsActivation('web-1', 'provision')).toBe(false);
    expect([1, 2, 3].map(() => faults.failsActivation('web-1', 'update'))).toEqual([false, true, false]);
    expect(hits).toMatchObject([{ identity: 'web-1', rpc: 'activate' }]);
  });

  test('shares no faults with calls', () => {
    expect(setUp('*:hang').faults.failsActivation('web-1', 'provision')).toBe(false);
    expect(setUp('activate:fail').select('Configure')).toBe('');
  });
});
