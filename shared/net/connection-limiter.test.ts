import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { ConnectionLimiter } from './connection-limiter.ts';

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
  const limiter = new ConnectionLimiter({
    anonymous: { connections: maxConnections, bytes: 100 },
    authenticated: { connections: 2, bytes: 1000 },
  });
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

test('anonymous connections do not displace authenticated ones', () => {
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

test('limits authenticated connections separately', () => {
  const { limiter, add } = setUp(5);
  const sockets = [add(), add(), add()];
  for (const socket of sockets) limiter.markAuthenticated(socket);
  expect(sockets.map(({ closed }) => closed)).toEqual([true, false, false]);
});

test('frees memory by closing the largest connection of the address that holds the most', () => {
  const { limiter, add } = setUp(5);
  const [alone, small, large, newcomer] = [add('10.0.0.9'), add(), add(), add('10.0.0.8')];
  limiter.accountOf(alone).charge(40);
  limiter.accountOf(small).charge(20);
  limiter.accountOf(large).charge(35);
  expect(limiter.accountOf(newcomer).charge(10)).toBe(true);
  expect([alone, small, large, newcomer].map(({ closed }) => closed)).toEqual([false, false, true, false]);
});

test('releases the memory of a closed connection exactly once', () => {
  const { limiter, add } = setUp(5);
  const socket = add();
  const account = limiter.accountOf(socket);
  account.charge(90);
  socket.destroy();
  expect(account.charge(-90)).toBe(false);
  const next = limiter.accountOf(add());
  expect([next.charge(100), next.charge(1)]).toEqual([true, false]);
});
