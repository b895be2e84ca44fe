import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ListenError } from '../../net/listen-error.ts';
import { silentLogger } from '../../telemetry/logger.ts';
import { openListener } from './listener.ts';

const log = silentLogger();

/** Listens on a name that resolves to `ips`, and closes every incoming connection. */
async function listenOn(ips: readonly string[], port = 0) {
  const listener = await openListener(
    { host: 'some.example', port },
    (socket) => socket.destroy(),
    log,
    async () => ips,
  );
  onTestFinished(() => listener.close());
  return listener;
}

test('listens on one port at every local address of a name', async () => {
  const { port } = await listenOn(['127.0.0.2', '192.0.2.1', '127.0.0.3']);
  for (const host of ['127.0.0.2', '127.0.0.3']) {
    const socket = connect({ host, port }).resume();
    await once(socket, 'close');
  }
});

test('fails if no address is local or one is in use', async () => {
  await expect(listenOn(['192.0.2.1'])).rejects.toThrow(
    'cannot listen on some.example:0: the address does not belong to this machine',
  );
  const { port } = await listenOn(['127.0.0.3']);
  const second = listenOn(['127.0.0.2', '127.0.0.3'], port);
  await expect(second).rejects.toThrow(ListenError);
  await expect(second).rejects.toThrow('the address is already in use');
  await listenOn(['127.0.0.2'], port);
});

test('fails if the name does not resolve', async () => {
  const lookup = () => Promise.reject(new Error('getaddrinfo ENOTFOUND some.example'));
  const opened = openListener({ host: 'some.example', port: 0 }, () => {}, log, lookup);
  await expect(opened).rejects.toThrow('cannot listen on some.example:0: the host name does not resolve');
});

test('close() waits for existing connections', async () => {
  let accept: (socket: Socket) => void = () => {};
  const accepted = new Promise<Socket>((resolve) => {
    accept = resolve;
  });
  const listener = await openListener({ host: '127.0.0.1', port: 0 }, accept, log);
  connect(listener.port, '127.0.0.1').resume();
  const socket = await accepted;
  let closed = false;
  const closing = listener.close().then(() => {
    closed = true;
  });
  const refused = connect(listener.port, '127.0.0.1');
  await expect(once(refused, 'connect')).rejects.toThrow('ECONNREFUSED');
  expect(closed).toBe(false);
  socket.destroy();
  await closing;
});
