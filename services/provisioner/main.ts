// The provisioner's entry point. It installs signal handlers before it loads the rest of the program.

import { exitOnSignals } from '../../shared/process/early-signals.js';
import { exitOnOldNode } from '../../shared/process/node-version.js';

exitOnSignals(process);
exitOnOldNode('provisioner', process);
const { runProvisioner } = await import('./program.js');
await runProvisioner(process);
