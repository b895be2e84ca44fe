// The entry point of the mock node process.

import { exitOnSignals } from '../../shared/process/early-signals.js';

exitOnSignals(process);
const { runMockNode } = await import('./program.js');
await runMockNode(process);
