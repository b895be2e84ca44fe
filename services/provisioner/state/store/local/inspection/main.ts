// Entry point of the child process that inspect.ts starts: `main FOLDER SITE`. Checks a whole event log and prints
// the result to stdout as JSON, or the error to stderr.

import { messageOf } from '../../../../../../shared/errors.ts';
import { ignoreReloadSignals } from '../../../../../../shared/process/early-signals.ts';
import { errnoOf } from '../errno.ts';
import { LmdbLoadError } from '../lmdb-library.ts';
import { readFailedExitCode } from './result.ts';

// Log rotation may signal the whole process group.
ignoreReloadSignals(process);
const { checkLog } = await import('./check-log.ts');

const [folder = '', site = ''] = process.argv.slice(2);
try {
  process.stdout.write(JSON.stringify(await checkLog(folder, site)));
} catch (error) {
  process.stderr.write(messageOf(error));
  const isHostFailure = error instanceof LmdbLoadError || errnoOf(error) !== undefined;
  process.exitCode = isHostFailure ? 1 : readFailedExitCode;
}
