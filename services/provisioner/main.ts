// The provisioner's entry point. It installs signal handlers before it loads the rest of the program.

import { exitOnSignals } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';

exitOnSignals(process);
exitOnOldNode('provisioner', process);
const { runProvisioner } = await import('./program.ts');
await runProvisioner(process);
