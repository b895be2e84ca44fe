// The entry point of the discovery service.

import { exitOnSignals } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';

exitOnSignals(process);
exitOnOldNode('discovery', process);
const { runDiscovery } = await import('./program.ts');
await runDiscovery(process);
