// Entry point of `npm run demo`.

import { disableDebuggerSignal } from '../../shared/process/early-signals.ts';
import { runDemo } from './run.ts';

disableDebuggerSignal(process);
process.exitCode = await runDemo(process.argv.slice(2), 'npm run demo --');
