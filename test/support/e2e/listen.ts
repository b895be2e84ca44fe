// Starts a test server on a free port.

import type { Server } from 'node:net';
import { onTestFinished } from 'vitest';

/** Listens on a free port until the test ends, and returns the port. */
export async function listenAnywhere(server: Server, host: string): Promise<number> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, host, resolve);
  });
  onTestFinished(() => void server.close());
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('the listener has no TCP port');
  return address.port;
}
