// The entry point of the discovery service.

import { exitOnSignals } from '../../shared/process/early-signals.js';

exitOnSignals(process);
const { runDiscovery } = await import('./program.js');
await runDiscovery(process);
