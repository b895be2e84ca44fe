import { expect, test } from 'vitest';
import { silentLogger } from '../../../shared/telemetry/logger.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import type { Journal } from './journal.js';
import { undoWhileCutOff } from './undo.js';

const hooks = ['vpn.activate', 'firewall.deactivate', 'vpn.deactivate'];

test.each(hooks)('runs each hook once if the machine reboots during %s', async (rebootingHook) => {
  let journal = {
    undo_steps: [
      { service: 'vpn', hook: 'activate', run_id: 'run' },
      { service: 'firewall', hook: 'deactivate', run_id: 'run' },
      { service: 'vpn', hook: 'deactivate', run_id: 'run' },
    ],
  } as Journal;
  const started: string[] = [];

  /** Resolves when the undo ends or the machine reboots. The rebooting hook never returns, so no later code runs. */
  const boot = () =>
    new Promise<void>((resolve, reject) => {
      const run = async (hook: string) => {
        started.push(hook);
        if (hook !== rebootingHook) return;
        resolve();
        await new Promise(() => {});
      };
      undoWhileCutOff({
        journal: () => journal,
        record: (changes) => {
          journal = { ...journal, ...changes };
        },
        services: { named: (_: Journal, names: string[]) => names.map((name) => ({ hooks: name })) } as never,
        runner: {
          restore: (service: string, hook: string) => run(`${service}.${hook}`),
          deactivate: (service: string) => run(`${service}.deactivate`),
        } as never,
        recordRollbackFailure: async () => {},
        probe: async () => 'no route',
        clock: new FakeClock(),
        signal: new AbortController().signal,
        log: silentLogger(),
      }).then(resolve, reject);
    });

  await boot();
  expect(started.at(-1)).toBe(rebootingHook);
  await boot();
  expect(started).toEqual(hooks);
  expect(journal.undo_steps).toBeUndefined();
});
