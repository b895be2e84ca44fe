// Entry point of the spawner, a separate process that starts helpers for the service. Forking blocks the parent in
// proportion to its memory, so this process stays small and imports as little as possible.

import { Socket } from 'node:net';
import { systemClock } from '../../../../../shared/async/clock.ts';
import { reloadSignals, stopSignals } from '../../../../../shared/process/early-signals.ts';
import { PipePool } from './pipes.ts';
import { serve } from './serve.ts';

// Terminals and service managers signal the whole process group. Ignore these signals so that the service controls
// shutdown: the spawner exits when the channel closes.
for (const signal of [...stopSignals, ...reloadSignals]) process.on(signal, () => {});

const pool = new PipePool((why) => {
  process.stderr.write(
    `cannot create pipes for helpers: ${why}; using sockets, so helpers cannot open /dev/stdin\n`,
  );
});
await serve(new Socket({ fd: 3 }), pool, systemClock);
process.exit(0);
