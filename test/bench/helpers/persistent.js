// Persistent-mode version of exec.js: prints one reply line per request line.

import { createInterface } from 'node:readline';
import { reply } from './reply.js';

createInterface({ input: process.stdin }).on('line', (line) => {
  const request = JSON.parse(line);
  process.stdout.write(`${JSON.stringify({ identity: request.identity, ...reply(request) })}\n`);
});
