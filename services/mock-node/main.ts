// The entry point of the mock node process.

import { exitOnSignals } from '../../shared/process/early-signals.js';
import { exitOnOldNode } from '../../shared/process/node-version.js';

exitOnSignals(process);
exitOnOldNode('mock-node', process);
const { runMockNode } = await import('./program.js');
await runMockNode(process);
