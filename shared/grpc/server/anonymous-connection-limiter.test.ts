import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { AnonymousConnectionLimiter } from './anonymous-connection-limiter.js';

class FakeSocket extends EventEmitter {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress = '10.0.0.1';
  closed = false;

  constructor(remoteAddress: string, remotePort: number) {
    super();
    this.remoteAddress = remoteAddress;
    this.remotePort = remotePort;
  }

  destroy(): void {
    this.closed = true;
    this.emit('close');
  }
}

function setUp(maxConnections: number) {
  const limiter = new AnonymousConnectionLimiter(maxConnections);
  let port = 1000;
  const add = (address = '10.0.0.2') => {
    const socket = new FakeSocket(address, ++port);
    limiter.add(socket);
    return socket;
  };
  return { limiter, add };
}

test('closes the oldest connection when the limit is exceeded', () => {
  const { add } = setUp(2);
  const sockets = [add(), add(), add(), add()];
  expect(sockets.map(({ closed }) => closed)).toEqual([true, true, false, false]);
});

test('evicts from the address with the most connections', () => {
  const { add } = setUp(3);
  const alone = add('10.0.0.9');
  const flood = [add(), add(), add(), add()];
  expect(alone.closed).toBe(false);
  expect(flood.map(({ closed }) => closed)).toEqual([true, true, false, false]);
});

test('neither counts nor closes authenticated connections', () => {
  const { limiter, add } = setUp(1);
  const operator = add();
  // The TLS socket is a different object with the same endpoints.
  limiter.markAuthenticated(new FakeSocket(operator.remoteAddress, operator.remotePort));
  const [first, second] = [add(), add()];
  expect([operator, first, second].map(({ closed }) => closed)).toEqual([false, true, false]);
});

test('stops counting closed connections', () => {
  const { add } = setUp(2);
  const [first, second] = [add(), add()];
  first.destroy();
  expect(add().closed).toBe(false);
  expect(second.closed).toBe(false);
});
