// The entry point of the mock node process.

import { exitOnSignals } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';

exitOnSignals(process);
exitOnOldNode('mock-node', process);
const { runMockNode } = await import('./program.ts');
await runMockNode(process);
