// Process entry point of the agent.

import { exitOnSignals } from '../../shared/process/early-signals.js';
import { exitOnOldNode } from '../../shared/process/node-version.js';

exitOnSignals(process);
exitOnOldNode('agent', process);
const { runAgent } = await import('./program.js');
await runAgent(process);
