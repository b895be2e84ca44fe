import { expect, test } from 'vitest';
import { silentLogger } from '../../../shared/telemetry/logger.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import type { Journal } from './journal.js';
import { undoWhileCutOff } from './undo.js';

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
