// Kills, restarts or pauses a scenario's processes while its runs are blocked.

import { linesOf } from '../../support/e2e/json-log.ts';
import { isRunFinished } from './node-history.ts';
import { pause, resume } from './operator.ts';
import type { Scenario } from './scenario.ts';
import type { Disruption } from './variants.ts';

/**
 * Applies the disruption and restarts any process that it stopped.
 *
 * @returns a function to call after unblocking the runs, which ends a pause
 */
export async function disrupt(scenario: Scenario, disruption: Disruption): Promise<() => Promise<void>> {
  const { stack } = scenario;
  switch (disruption) {
    case 'KILL_PROVISIONER':
      await stack.end('provisioner', 'SIGKILL');
      await scenario.startProvisioner();
      return async () => {};
    case 'KILL_DISCOVERY':
      await stack.end('discovery', 'SIGKILL');
      await stack.start('discovery');
      return async () => {};
    case 'KILL_NODES':
      await stack.end('mock-node', 'SIGKILL');
      await scenario.startNodes();
      return async () => {};
    case 'KILL_NODES_FOR_LONG':
      await stack.end('mock-node', 'SIGKILL');
      await scenario.until(() => noRunIsActive(scenario), 'all runs finish while the nodes are down');
      await scenario.startNodes();
      return async () => {};
    case 'REBOOT_NODES':
      await stack.end('mock-node', 'SIGTERM');
      await scenario.startNodes();
      return async () => {};
    case 'PAUSE':
      await pause(stack);
      return async () => {
        await scenario.until(() => noRunIsActive(scenario), 'all runs finish during the pause');
        await resume(stack);
      };
  }
}

/** Also counts runs that a pause does not cancel. */
function noRunIsActive(scenario: Scenario): boolean {
  const lines = linesOf(scenario.stack.logFile('provisioner'));
  const count = (matches: (line: (typeof lines)[number]) => boolean) => lines.filter(matches).length;
  return count(isRunFinished) === count(({ event }) => event === 'run_started');
}
