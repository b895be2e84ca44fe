// Entry point of `npm run demo`.

import { disableDebuggerSignal } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';

disableDebuggerSignal(process);
exitOnOldNode('demo', process);
const { runDemo } = await import('./run.ts');
process.exitCode = await runDemo(process.argv.slice(2), 'npm run demo --');
