import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { RefusedError } from '../../../shared/agent/core/refusal.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { ActiveFaults } from './active-faults.ts';
import type { FaultedRpc } from './fault.ts';
import { FaultInjector, UnansweredError } from './injection.ts';
import { parseFaults } from './parse.ts';

let clock: FakeClock;
let injector: FaultInjector;
let caller: AbortController;
/** The observed events, in order. */
let events: string[];
/** The results of successive executions. */
let results: (() => string)[];

beforeEach(() => {
  clock = new FakeClock();
  injector = new FaultInjector(clock);
  caller = new AbortController();
  events = [];
  results = [];
});

/** Makes a call with the given faults active. */
function call(list: string, rpc: FaultedRpc = 'Configure'): Promise<{ text: string }> {
  const faults = new ActiveFaults({ random: () => 0 }, parseFaults(list).faults);
  return injector.around<{ text: string }>({
    rpc,
    signal: caller.signal,
    target: {
      selectEffects: (called) => faults.select('web-1', called),
      reset: () => events.push('reset'),
      crash: () => events.push('crash'),
      reboot: () => events.push('reboot'),
    },
    work: async (effects) => {
      events.push(['work', ...effects].join(' '));
      return { text: results.shift()?.() ?? 'done' };
    },
    garble: ({ text }) => events.push(`garble ${text}`),
  });
}

/** Returns the call's current outcome without waiting. A hanging call is `open`. */
async function outcomeOf(pending: Promise<{ text: string }>): Promise<string> {
  let outcome = 'open';
  pending.then(
    ({ text }) => {
      outcome = text;
    },
    (error) => {
      outcome = error instanceof UnansweredError ? 'unanswered' : String(error.message);
    },
  );
  await clock.advance(0);
  return outcome;
}

function failing(message: string): () => string {
  return () => {
    throw new Error(message);
  };
}

test('executes the call if no fault triggers', async () => {
  expect(await call('restart:hang')).toEqual({ text: 'done' });
  expect(events).toEqual(['work']);
});

describe('the reply is withheld until the caller cancels', () => {
  test.each([
    ['drop-request', ['reset']],
    ['hang', []],
    ['crash-before', ['crash']],
    ['drop-reply', ['work drop-reply', 'reset']],
    ['hang-after', ['work hang-after']],
    ['crash-after', ['work crash-after', 'crash']],
  ])('%s', async (kind, expected) => {
    const pending = call(`configure:${kind}`);
    expect(await outcomeOf(pending)).toBe('open');
    caller.abort();
    expect(await outcomeOf(pending)).toBe('unanswered');
    expect(events).toEqual(expected);
  });

  test('even if the call was refused', async () => {
    results = [failing('refused')];
    const pending = call('configure:drop-reply');
    expect(await outcomeOf(pending)).toBe('open');
    expect(events).toEqual(['work drop-reply', 'reset']);
  });

  test('or until the injector is closed, after which no call hangs', async () => {
    const pending = call('configure:hang');
    expect(await outcomeOf(pending)).toBe('open');
    injector.close();
    expect(await outcomeOf(pending)).toBe('unanswered');
    expect(await outcomeOf(call('configure:hang-after'))).toBe('unanswered');
    expect(await outcomeOf(call('configure:delay:1h'))).toBe('unanswered');
  });
});

describe('delays', () => {
  test('precede the execution and add up', async () => {
    const pending = call('configure:delay:1s,configure:delay:2s,configure:error:ABORTED');
    await clock.advance(2_999);
    expect(await outcomeOf(pending)).toBe('open');
    await clock.advance(1);
    await expect(pending).rejects.toMatchObject({ code: status.ABORTED });
    expect(events).toEqual([]);
  });

  test('end when the caller cancels, and leave no timer', async () => {
    const pending = call('configure:delay:1h');
    expect(await outcomeOf(pending)).toBe('open');
    caller.abort(new Error('cancelled'));
    await expect(pending).rejects.toThrow('cancelled');
    expect([events, clock.pendingTimers]).toEqual([[], 0]);
  });
});

describe('a duplicated request', () => {
  test('returns the second result', async () => {
    results = [() => 'first', () => 'second'];
    expect(await call('configure:duplicate')).toEqual({ text: 'second' });
    results = [failing('first'), () => 'second'];
    expect(await call('configure:duplicate')).toEqual({ text: 'second' });
    results = [() => 'first', failing('second')];
    await expect(call('configure:duplicate')).rejects.toThrow('second');
  });

  test('can have its reply garbled, but a refusal is not garbled', async () => {
    expect(await call('configure:duplicate,configure:garbage')).toEqual({ text: 'done' });
    expect(events.slice(2)).toEqual(['garble done']);
    results = [failing('refused')];
    await expect(call('configure:garbage')).rejects.toThrow('refused');
  });
});

test('reboot restarts the node after a reply or a refusal', async () => {
  expect(await call('configure:reboot')).toEqual({ text: 'done' });
  results = [failing('refused')];
  await expect(call('configure:reboot')).rejects.toThrow('refused');
  expect(events).toEqual(['work reboot', 'reboot', 'work reboot', 'reboot']);
});

test('wrong-identity executes Identify and refuses other RPCs', async () => {
  await call('*:wrong-identity', 'Identify');
  expect(events).toEqual(['work wrong-identity']);
  await expect(call('*:wrong-identity', 'Restart')).rejects.toBeInstanceOf(RefusedError);
  expect(events).toHaveLength(1);
});
