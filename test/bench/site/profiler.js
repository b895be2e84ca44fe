// Preloaded into a service. The first SIGWINCH starts a CPU profile, and the second writes it to TMPDIR/PID.cpuprofile.

import { renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const session = new Session();
let isProfiling = false;

process.on('SIGWINCH', async () => {
  if (isProfiling) {
    const file = join(tmpdir(), `${process.pid}.cpuprofile`);
    writeFileSync(`${file}.new`, JSON.stringify((await session.post('Profiler.stop')).profile));
    renameSync(`${file}.new`, file);
  } else {
    isProfiling = true;
    session.connect();
    await session.post('Profiler.enable');
    await session.post('Profiler.start');
  }
});
