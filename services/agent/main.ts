// Process entry point of the agent.

import { exitOnSignals } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';

exitOnSignals(process);
exitOnOldNode('agent', process);
const { runAgent } = await import('./program.ts');
await runAgent(process);
