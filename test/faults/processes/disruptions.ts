// What a test does to the processes of a scene while its nodes are held.

import { linesOf } from '../../support/e2e/json-log.js';
import { isRunFinished } from './node-history.js';
import { pause, resume } from './operator.js';
import type { Scenario } from './scenario.js';
import type { Disruption } from './variants.js';

/**
 * Strikes, and has everything running again, but for a pause.
 *
 * @returns what is to be done when the nodes are let go
 */
export async function disrupt(scenario: Scenario, how: Disruption): Promise<() => Promise<void>> {
  const { stack } = scenario;
  switch (how) {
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
      await scenario.until(() => noRunIsActive(scenario), 'the end of the runs whose nodes are away');
      await scenario.startNodes();
      return async () => {};
    case 'REBOOT_NODES':
      await stack.end('mock-node', 'SIGTERM');
      await scenario.startNodes();
      return async () => {};
    case 'PAUSE':
      await pause(stack);
      return async () => {
        await scenario.until(() => noRunIsActive(scenario), 'the end of the runs that were paused');
        await resume(stack);
      };
  }
}

/** Also those that a pause does not touch. */
function noRunIsActive(scenario: Scenario): boolean {
  const lines = linesOf(scenario.stack.logFile('provisioner'));
  const count = (matches: (line: (typeof lines)[number]) => boolean) => lines.filter(matches).length;
  return count(isRunFinished) === count(({ msg }) => msg === 'run started');
}
