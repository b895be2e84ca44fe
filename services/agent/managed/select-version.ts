// Entry point for the package's launcher: prints the launcher of the downloaded version that should run, if there is one.
// It receives the agent's arguments.

import { messageOf } from '../../../shared/errors.ts';
import { launcherAt, Versions } from './versions.ts';

const versions = Versions.ofThisProcess();
const isDaemon = /^(?:--config[=\0][^\0]*)?$/.test(process.argv.slice(2).join('\0'));
try {
  if (isDaemon) versions?.countStart();
} catch (error) {
  process.stderr.write(`agent: cannot count the start of the upgraded agent: ${messageOf(error)}\n`);
}
if (versions && versions.selected !== versions.system) process.stdout.write(launcherAt(versions.selected));
