// Exits with 0 if dist/ is a complete build of the current sources, and with 1 otherwise.

import { isBuildCurrent } from './stamp.ts';

process.exitCode = isBuildCurrent() ? 0 : 1;
