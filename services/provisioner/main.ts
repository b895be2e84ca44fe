// The provisioner's entry point. It installs signal handlers before it loads the rest of the program.

import { exitOnSignals } from '../../shared/process/early-signals.js';

exitOnSignals(process);
const { runProvisioner } = await import('./program.js');
await runProvisioner(process);
