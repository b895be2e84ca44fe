import { describe, expect, it } from 'vitest';
import { released, run } from '../../../test/support/harnesses/waits-harness.js';
import { identity } from '../../../test/support/node-events.js';
import type { HostHistory, RunRecord } from './host-history.js';
import { mergeHistory } from './merge-history.js';

function past(runs: readonly RunRecord[], over: Partial<HostHistory> = {}): HostHistory {
  return {
    identity: identity('a.example.net'),
    runs,
    released: undefined,
    loop: undefined,
    conflict: undefined,
    ...over,
  };
}

const runs = Array.from({ length: 9 }, () => run());
const [one, two, three] = runs.map((each) => [each]);

describe('merging cached history with history from the event log', () => {
  it('returns whichever exists if the other is missing', () => {
    expect(mergeHistory(undefined, undefined, false)).toBeUndefined();
    expect(mergeHistory(past(one ?? []), undefined, false)?.runs).toEqual(one);
    expect(mergeHistory(undefined, past(one ?? []), false)?.runs).toEqual(one);
  });

  it('lists each run once, newest first, preferring the cached version', () => {
    const logged = [...(one ?? []).map((each) => ({ ...each, outcome: undefined })), ...(two ?? [])];
    const all = mergeHistory(past([...(three ?? []), ...(one ?? [])]), past(logged), true);
    expect(all?.runs).toEqual([...(three ?? []), ...(one ?? []), ...(two ?? [])]);
  });

  it('limits the number of runs', () => {
    expect(mergeHistory(past(runs.slice(0, 3)), past(runs.slice(3)), true)?.runs).toEqual(runs.slice(0, 8));
  });

  it('includes the released record unless the host is in the fleet', () => {
    const gone = past([], { released: released('GONE') });
    expect(mergeHistory(undefined, gone, false)?.released).toEqual(released('GONE'));
    expect(mergeHistory(past([], { released: released('OPERATOR') }), gone, false)?.released).toEqual(
      released('OPERATOR'),
    );
    expect(mergeHistory(undefined, gone, true)?.released).toBeUndefined();
  });

  it('takes conflicts and loops only from the cached history', () => {
    const conflict = { at: 1, address: 'a:1', newcomerAddress: 'b:1' };
    const loop = { times: 3, withinMs: 1 };
    expect(mergeHistory(past([]), past([], { conflict, loop }), true)).toMatchObject({
      conflict: undefined,
      loop: undefined,
    });
    expect(mergeHistory(past([], { conflict, loop }), past([]), true)).toMatchObject({ conflict, loop });
  });
});
