// Entry point of the child process that inspect.ts starts: `main FOLDER SITE`. Checks a whole event log and prints
// the result to stdout as JSON.

import { checkLog } from '../../../store/local/inspection/check-log.js';

const [folder = '', site = ''] = process.argv.slice(2);
process.stdout.write(JSON.stringify(await checkLog(folder, site)));
