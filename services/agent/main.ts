// Process entry point of the agent.

import { exitOnSignals } from '../../shared/process/early-signals.js';

exitOnSignals(process);
const { runAgent } = await import('./program.js');
await runAgent(process);
