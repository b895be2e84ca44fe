import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { DeadConnections } from './dead-connections.ts';
import type { ConnectionHandling } from './persona.ts';

/** Opens a connection and offers it to `dead`. Returns the client socket and whether it was intercepted. */
async function connectTo(
  dead: DeadConnections,
  handling: ConnectionHandling,
): Promise<{ peer: Socket; intercepted: boolean }> {
  const server = createServer({ pauseOnConnect: true });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const address = server.address();
  if (address === null || typeof address === 'string') expect.fail('no port');
  const accepted = once(server, 'connection');
  const peer = connect(address.port, '127.0.0.1');
  onTestFinished(() => void peer.destroy());
  const [socket] = (await accepted) as [Socket];
  onTestFinished(() => void socket.destroy());
  return { peer, intercepted: dead.intercept(socket, handling) };
}

test('does not intercept a connection to a live node', async () => {
  expect((await connectTo(new DeadConnections(), 'SERVED')).intercepted).toBe(false);
});

test('resets a RESET connection', async () => {
  const { peer, intercepted } = await connectTo(new DeadConnections(), 'RESET');
  const [error] = await once(peer, 'error');
  expect([intercepted, error.code]).toEqual([true, 'ECONNRESET']);
});

test('never responds on a SILENT connection, and releases it when the peer closes', async () => {
  const dead = new DeadConnections();
  const { peer, intercepted } = await connectTo(dead, 'SILENT');
  let bytesReceived = 0;
  peer.on('data', ({ length }) => {
    bytesReceived += length;
  });
  // Larger than the socket buffers, so the write completes only if the data is read.
  await new Promise<void>((resolve) => peer.write(Buffer.alloc(8 << 20), () => resolve()));
  expect([intercepted, dead.openCount, bytesReceived]).toEqual([true, 1, 0]);
  peer.resetAndDestroy();
  await expect.poll(() => dead.openCount).toBe(0);
});

test('close ends all open connections', async () => {
  const dead = new DeadConnections();
  const { peer } = await connectTo(dead, 'SILENT');
  dead.close();
  await once(peer, 'close');
  expect(dead.openCount).toBe(0);
});
