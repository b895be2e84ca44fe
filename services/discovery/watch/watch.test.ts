import { afterEach, describe, expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { EventLog, type Position } from './event-log.ts';
import { everyNode, type NodeFilter, newFilter } from './filter.ts';
import { OvertakenError, type WatchItem, watch } from './watch.ts';

const stops: AbortController[] = [];

afterEach(() => {
  for (const stop of stops.splice(0)) stop.abort(new Error('test over'));
});

/** Sets up a registry whose events go to a log of the given capacity. */
function setUp(capacity = 1000) {
  const log = new EventLog('epoch-1', capacity);
  const harness = new RegistryHarness({ emit: (event) => log.append(event) });
  return { harness, log };
}

class Watcher {
  readonly items: WatchItem[] = [];
  readonly ended: Promise<unknown>;
  readonly stop = new AbortController();
  #paused: (() => void) | undefined;
  #pausing = false;

  constructor(
    { harness, log }: ReturnType<typeof setUp>,
    options: { readonly resume?: Position; readonly filter?: NodeFilter; readonly paused?: boolean } = {},
  ) {
    stops.push(this.stop);
    this.#pausing = options.paused ?? false;
    this.ended = watch({
      clock: harness.clock,
      log,
      snapshotSource: harness.registry,
      filter: options.filter ?? everyNode,
      resume: options.resume,
      signal: this.stop.signal,
      send: async (item) => {
        this.items.push(item);
        if (this.#pausing) await new Promise<void>((resolve) => (this.#paused = resolve));
      },
    }).catch((error: unknown) => error);
  }

  /** Stops reading after the next item. */
  pause(): void {
    this.#pausing = true;
  }

  resume(): void {
    this.#pausing = false;
    this.#paused?.();
  }

  /** Returns the items received since the last call. */
  received(): string[] {
    return this.items.splice(0).map((item) => {
      if (item.kind === 'SYNCED') return `SYNCED ${item.revision}`;
      return `${item.event.type} ${item.event.node.identity} ${item.revision}`;
    });
  }
}

/** Starts and shuts down a node, which emits two events. */
function joinAndLeave({ harness }: ReturnType<typeof setUp>, name: string): void {
  const node = harness.boot(name, '10.0.0.3:1');
  harness.report(node, 'STARTUP');
  harness.report(node, 'SHUTDOWN');
}

describe('a watch', () => {
  it('sends a snapshot of live and provisioned nodes, then live events', async () => {
    const set = setUp();
    set.harness.report(set.harness.boot('a', '10.0.0.1:1'), 'STARTUP');
    set.harness.report(set.harness.boot('b', '10.0.0.2:1'), 'PROVISIONED');
    joinAndLeave(set, 'c');
    const watcher = new Watcher(set);
    await settle();
    expect(watcher.received()).toEqual(['PROVISIONED b 4', 'SIGHTED a 4', 'SYNCED 4']);
    set.harness.report(set.harness.boot('d', '10.0.0.4:1'), 'STARTUP');
    await settle();
    expect(watcher.received()).toEqual(['STARTUP d 5']);
  });

  it('of an empty registry is synced at once', async () => {
    const watcher = new Watcher(setUp());
    await settle();
    expect(watcher.received()).toEqual(['SYNCED 0']);
  });

  it('yields to the event loop while scanning many nodes that do not match', async () => {
    const set = setUp(2_000);
    for (let index = 0; index < 1_100; index++) {
      set.harness.report(set.harness.boot(`n${index}`, `10.0.${index >> 8}.${index & 255}:1`), 'STARTUP');
    }
    const watcher = new Watcher(set, { filter: newFilter(['another'], {}) });
    const turns: string[] = [];
    while (watcher.items.length === 0) {
      turns.push('another');
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(turns.length).toBeGreaterThan(1);
    expect(watcher.received()).toEqual(['SYNCED 1100']);
    const gone = new Watcher(set, { filter: newFilter(['another'], {}) });
    gone.stop.abort(new Error('gone'));
    expect(await gone.ended).toMatchObject({ message: 'gone' });
    expect(gone.items).toEqual([]);
  });

  it('delivers events that occur during its snapshot', async () => {
    const set = setUp();
    const nodes = ['a', 'b', 'c'].map((name, index) => set.harness.boot(name, `10.0.0.${index}:1`));
    for (const node of nodes) set.harness.report(node, 'STARTUP');
    const watcher = new Watcher(set, { paused: true });
    await settle();
    expect(watcher.received()).toEqual(['SIGHTED a 3']);
    for (const node of nodes.slice(0, 2)) set.harness.report(node, 'SHUTDOWN');
    set.harness.report(set.harness.boot('d', '10.0.0.9:1'), 'STARTUP');
    watcher.resume();
    await settle();
    expect(watcher.received()).toEqual([
      'SIGHTED c 3',
      'SIGHTED d 3',
      'SYNCED 3',
      'SHUTDOWN a 4',
      'SHUTDOWN b 5',
      'STARTUP d 6',
    ]);
  });

  it('that resumes gets only the events that it missed', async () => {
    const set = setUp();
    for (const name of ['a', 'b', 'c']) set.harness.report(set.harness.boot(name, `10.0.0.1:1`), 'STARTUP');
    const watcher = new Watcher(set, { resume: { epoch: 'epoch-1', revision: 1 } });
    await settle();
    expect(watcher.received()).toEqual(['STARTUP b 2', 'STARTUP c 3', 'SYNCED 3']);
    const upToDate = new Watcher(set, { resume: { epoch: 'epoch-1', revision: 3 } });
    await settle();
    expect(upToDate.received()).toEqual(['SYNCED 3']);
  });

  it.each([
    ['in another epoch', { epoch: 'epoch-0', revision: 3 }],
    ['that was overwritten', { epoch: 'epoch-1', revision: 0 }],
    ['in the future', { epoch: 'epoch-1', revision: 4 }],
    ['that is not a number', { epoch: 'epoch-1', revision: Number.NaN }],
  ])('that resumes from a position %s gets a snapshot', async (_, resume) => {
    const set = setUp(2);
    for (const name of ['a', 'b', 'c']) set.harness.report(set.harness.boot(name, `10.0.0.1:1`), 'STARTUP');
    const watcher = new Watcher(set, { resume });
    await settle();
    expect(watcher.received()).toEqual(['SIGHTED a 3', 'SIGHTED b 3', 'SIGHTED c 3', 'SYNCED 3']);
  });

  it('that is overtaken during its snapshot gets another on the same stream', async () => {
    const set = setUp(10);
    const nodes = ['a', 'b'].map((name, index) => set.harness.boot(name, `10.0.0.${index}:1`));
    for (const node of nodes) set.harness.report(node, 'STARTUP');
    const watcher = new Watcher(set, { paused: true });
    await settle();
    for (let index = 0; index < 30; index++) joinAndLeave(set, `n${index}`);
    watcher.resume();
    await settle();
    const last = set.log.last;
    expect(watcher.received()).toEqual([
      'SIGHTED a 2',
      'SIGHTED b 2',
      `SIGHTED a ${last}`,
      `SIGHTED b ${last}`,
      `SYNCED ${last}`,
    ]);
  });

  it('fails if it is overtaken after it was synced', async () => {
    const set = setUp(10);
    const watcher = new Watcher(set);
    set.harness.report(set.harness.boot('a', '10.0.0.1:1'), 'STARTUP');
    await settle();
    watcher.pause();
    for (let index = 0; index < 30; index++) {
      joinAndLeave(set, `n${index}`);
      await settle();
    }
    watcher.resume();
    expect(await watcher.ended).toBeInstanceOf(OvertakenError);
  });

  it('with a filter gets only matching nodes, and is still synced', async () => {
    const set = setUp();
    const filter = newFilter([], { rack: 'r1' });
    const mine = set.harness.boot('mine', '10.0.0.1:1');
    set.harness.report(set.harness.boot('other', '10.0.0.2:1'), 'STARTUP');
    set.harness.report(mine, 'STARTUP', { labels: { rack: 'r1' } });
    set.harness.report(set.harness.boot('third', '10.0.0.3:1'), 'PROVISIONED');
    const watcher = new Watcher(set, { filter });
    const resumed = new Watcher(set, { filter, resume: { epoch: 'epoch-1', revision: 0 } });
    await settle();
    expect(watcher.received()).toEqual(['SIGHTED mine 3', 'SYNCED 3']);
    expect(resumed.received()).toEqual(['STARTUP mine 2', 'SYNCED 3']);
    set.harness.report(mine, 'SHUTDOWN', { labels: { rack: 'r1' } });
    await settle();
    expect(watcher.received()).toEqual(['SHUTDOWN mine 4']);
  });

  it('rejects with the abort reason', async () => {
    const watcher = new Watcher(setUp());
    await settle();
    watcher.stop.abort(new Error('stopping'));
    expect(await watcher.ended).toMatchObject({ message: 'stopping' });
  });
});
