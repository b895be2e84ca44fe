// Process entry point of the agent.

import { exitOnSignals } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';
import { restoreLibraryPath } from './platform/library-path.ts';

exitOnSignals(process);
exitOnOldNode('agent', process);
restoreLibraryPath(process.env);
const { runAgent } = await import('./program.ts');
await runAgent(process);
