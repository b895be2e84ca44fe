// Entry point for prerm: prints the paths that a purge deletes, each followed by NUL.

import { messageOf } from '../../shared/errors.ts';
import { purgeList } from './purge-list.ts';

const warn = (message: string) => void process.stderr.write(`slipway-agent: ${message}\n`);

try {
  for (const path of purgeList(process.env.DPKG_ROOT ?? '', warn)) process.stdout.write(`${path}\0`);
} catch (error) {
  warn(messageOf(error));
  process.exitCode = 1;
}
