// Runs a service inside the CLI process, loading only that service's code.

import type { ServiceName } from '../../terminal.ts';

/** Runs the service, which exits the process when it stops. */
export async function runService(
  name: ServiceName,
  flags: readonly string[],
  process: NodeJS.Process,
): Promise<void> {
  // The services read their flags from here.
  process.argv = [...process.argv.slice(0, 2), ...flags];
  switch (name) {
    case 'discovery':
      return (await import('../../../services/discovery/program.ts')).runDiscovery(process);
    case 'provisioner':
      return (await import('../../../services/provisioner/program.ts')).runProvisioner(process);
    case 'agent':
      return (await import('../../../services/agent/program.ts')).runAgent(process);
    case 'mock-node':
      return (await import('../../../services/mock-node/program.ts')).runMockNode(process);
  }
}
