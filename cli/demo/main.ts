// Entry point of `npm run demo`.

import { disableDebuggerSignal } from '../../shared/process/early-signals.js';
import { runDemo } from './run.js';

disableDebuggerSignal(process);
process.exitCode = await runDemo(process.argv.slice(2), 'npm run demo --');
