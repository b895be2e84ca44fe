import { expect, test } from 'vitest';
import { silentLogger } from '../../../shared/telemetry/logger.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import type { Journal } from './journal.js';
import { planUndo, undoWhileCutOff } from './undo.js';

const first = ['vpn.activate', 'firewall.deactivate', 'vpn.deactivate', 'vpn.activate'];

/** `connectsAfter` has the numbers of started hooks at which the site answers. */
const scenarios = [
  { title: 'nothing helps', connectsAfter: [], hooks: first, failures: 0 },
  { title: 'the site returns during the stop', connectsAfter: [3, 4], hooks: first, failures: 0 },
  {
    title: 'the service cuts the node off twice',
    connectsAfter: [3, 5],
    hooks: [...first, 'vpn.deactivate'],
    failures: 1,
  },
  {
    title: 'the site returns only briefly',
    connectsAfter: [3],
    hooks: [...first, 'vpn.deactivate', 'vpn.activate'],
    failures: 0,
  },
];

test.each(scenarios.flatMap((each) => each.hooks.map((_, index) => ({ ...each, rebootAt: index + 1 }))))(
  'runs each step once if $title, and the machine reboots during hook $rebootAt',
  async ({ connectsAfter, hooks, failures, rebootAt }) => {
    let journal = {
      undo_steps: [
        { service: 'vpn', hook: 'activate', run_id: 'run' },
        { service: 'firewall', hook: 'deactivate', run_id: 'run' },
        { service: 'vpn', hook: 'deactivate', run_id: 'run' },
        { service: 'vpn', hook: 'activate', run_id: 'run', is_stopped: true },
      ],
    } as Journal;
    const started: string[] = [];
    const reported: string[] = [];

    /** Resolves when the undo ends or the machine reboots. The rebooting hook never returns, so no later code runs. */
    const boot = () =>
      new Promise<void>((resolve, reject) => {
        const run = async (hook: string) => {
          if (started.push(hook) !== rebootAt) return;
          resolve();
          await new Promise(() => {});
        };
        undoWhileCutOff({
          journal: () => journal,
          record: (changes) => {
            journal = { ...journal, ...changes };
          },
          services: {
            named: (_: Journal, names: string[]) => names.map((name) => ({ hooks: name })),
          } as never,
          runner: {
            restore: (service: string, hook: string) => run(`${service}.${hook}`),
            deactivate: (service: string) => run(`${service}.deactivate`),
          } as never,
          recordRollbackFailure: async (_, failure) => void reported.push(failure),
          probe: async () => (connectsAfter.includes(started.length) ? undefined : 'no route'),
          clock: new FakeClock(),
          signal: new AbortController().signal,
          log: silentLogger(),
        }).then(resolve, reject);
      });

    await boot();
    expect(started).toHaveLength(rebootAt);
    await boot();
    expect(started).toEqual(hooks);
    expect(reported).toHaveLength(failures);
    expect(journal.undo_steps).toBeUndefined();
  },
);

/** How an update touches a service: it replaces a file, adds one to the machine's directory, or creates the directory. */
const kinds = ['replaced', 'extended', 'new'];
const combinations = kinds.flatMap((a) => kinds.flatMap((b) => kinds.map((c) => [a, b, c])));

/** Undoes an update that has started a service of each kind, named by its index. Returns those that run afterwards. */
async function runningAfterUndo(
  combination: string[],
  isConnected: (running: Set<string>, hookCount: number) => boolean,
) {
  const services = combination.map((kind, index) => ({
    name: String(index),
    paths: [kind === 'new' ? '/missing' : '/'],
    hooks: { name: String(index), has: (hook: string) => hook !== 'rollback' },
    owns: () => kind === 'replaced',
  }));
  const transaction = { changes: [{ action: 'REPLACE' }], directories: [], failure_cause: 'CUT_OFF' };
  let journal: Journal = { created: [], has_activated: true };
  journal.undo_steps = planUndo(services as never, transaction as never, journal);
  const running = new Set(services.map(({ name }) => name));
  let hookCount = 0;
  const hook = (action: 'add' | 'delete') => async (hooks: { name: string }) => {
    running[action](hooks.name);
    hookCount++;
  };
  await undoWhileCutOff({
    journal: () => journal,
    record: (changes) => {
      journal = { ...journal, ...changes };
    },
    services: { named: (_: Journal, [name]: string[]) => [services[Number(name)]] } as never,
    runner: { restore: hook('add'), deactivate: hook('delete') } as never,
    recordRollbackFailure: async () => {},
    probe: async () => (isConnected(running, hookCount) ? undefined : 'no route'),
    clock: new FakeClock(),
    signal: new AbortController().signal,
    log: silentLogger(),
  });
  return running;
}

test.each(combinations)(
  "an outage of any length stops none of the machine's services: %s, %s, %s",
  async (...each) => {
    const own = each.flatMap((kind, index) => (kind === 'new' ? [] : String(index)));
    for (let length = 0; length < 16; length++) {
      const running = await runningAfterUndo(each, (_, hookCount) => hookCount >= length);
      expect([...running]).toEqual(expect.arrayContaining(own));
    }
  },
);

test.each(combinations)("stops only the machine's service that blocks it: %s, %s, %s", async (...each) => {
  const own = each.flatMap((kind, index) => (kind === 'new' ? [] : String(index)));
  for (const blocker of ['0', '1', '2']) {
    const running = await runningAfterUndo(each, (now) => !now.has(blocker));
    expect(running).not.toContain(blocker);
    expect([...running]).toEqual(expect.arrayContaining(own.filter((name) => name !== blocker)));
  }
});
