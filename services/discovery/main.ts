// The entry point of the discovery service.

import { exitOnSignals } from '../../shared/process/early-signals.js';
import { exitOnOldNode } from '../../shared/process/node-version.js';

exitOnSignals(process);
exitOnOldNode('discovery', process);
const { runDiscovery } = await import('./program.js');
await runDiscovery(process);
