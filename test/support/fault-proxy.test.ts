import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../cli/demo/launch/until.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import { FakeClock } from './fakes/fake-clock.ts';
import { FaultProxy, type FaultProxyOptions } from './fault-proxy.ts';

/** One end of a connection and the data that it has received. */
class Side {
  readonly socket: Socket;
  received = '';
  /** OPEN until a FIN or an RST arrives. */
  state: 'OPEN' | 'ENDED' | 'RESET' = 'OPEN';

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (bytes) => {
      this.received += bytes;
    });
    socket.on('end', () => {
      this.state = 'ENDED';
    });
    socket.on('error', () => {
      this.state = 'RESET';
    });
    onTestFinished(() => void socket.destroy());
  }

  async receives(text: string): Promise<void> {
    await until(() => this.received === text, { what: `${text} is received`, timeoutMs: 60_000, everyMs: 1 });
  }

  async becomes(state: Side['state']): Promise<void> {
    await until(() => this.state === state, {
      what: `the socket is ${state}`,
      timeoutMs: 60_000,
      everyMs: 1,
    });
  }
}

class Harness {
  readonly server: Server;
  readonly proxy: FaultProxy;
  readonly #accepted: Side[] = [];

  private constructor(server: Server, proxy: FaultProxy) {
    this.server = server;
    this.proxy = proxy;
    server.on('connection', (socket) => this.#accepted.push(new Side(socket)));
  }

  static async start(options: Omit<FaultProxyOptions, 'target'> = {}): Promise<Harness> {
    const server = createServer({ allowHalfOpen: true });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('no port');
    const proxy = await FaultProxy.start({ target: `127.0.0.1:${address.port}`, ...options });
    onTestFinished(async () => {
      server.close();
      await proxy[Symbol.asyncDispose]();
    });
    return new Harness(server, proxy);
  }

  connect(): Side {
    return new Side(connect({ ...parseHostPort(this.proxy.address), allowHalfOpen: true }));
  }

  /** Opens a connection and exchanges one message in each direction. */
  async pair(): Promise<{ readonly client: Side; readonly server: Side }> {
    const client = this.connect();
    const index = this.#accepted.length;
    client.socket.write('hello');
    const server = await until(() => this.#accepted[index], { what: 'accepted', timeoutMs: 60_000 });
    await server.receives('hello');
    server.socket.write('welcome');
    await client.receives('welcome');
    return { client, server };
  }

  get accepted(): number {
    return this.#accepted.length;
  }

  swallows(bytes: number): Promise<unknown> {
    const isDone = () => this.proxy.counts.swallowed === bytes;
    return until(isDone, { what: `${bytes} bytes are swallowed`, timeoutMs: 60_000, everyMs: 1 });
  }
}

test('forwards and counts bytes in both directions', async () => {
  const harness = await Harness.start();
  await harness.pair();
  await harness.pair();
  const { connections, open, toServer, toClient, swallowed } = harness.proxy.counts;
  expect({ connections, open, toServer, toClient, swallowed }).toEqual({
    connections: 2,
    open: 2,
    toServer: 10,
    toClient: 14,
    swallowed: 0,
  });
});

test('forwards a half-close, and the other side can still send', async () => {
  const { client, server } = await (await Harness.start()).pair();
  client.socket.end();
  await server.becomes('ENDED');
  server.socket.end(', bye');
  await client.receives('welcome, bye');
  await client.becomes('ENDED');
});

test('forwards a reset', async () => {
  const harness = await Harness.start();
  const { client, server } = await harness.pair();
  server.socket.resetAndDestroy();
  await client.becomes('RESET');
  await until(() => harness.proxy.counts.open === 0, { what: 'nothing is open', timeoutMs: 60_000 });
});

test('resets the client if the target is not listening', async () => {
  const harness = await Harness.start();
  harness.server.close();
  await once(harness.server, 'close');
  const client = harness.connect();
  await client.becomes('RESET');
});

test('LATENCY delays each direction separately and preserves order when it is switched off', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock });
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'LATENCY', toServerMs: 100, toClientMs: 0 });
  server.socket.write('!');
  await client.receives('welcome!');

  client.socket.write(' a');
  await until(() => clock.pendingTimers === 1, { what: 'the data is delayed', timeoutMs: 60_000 });
  harness.proxy.set({ kind: 'PASS' });
  client.socket.end(' b');
  await clock.advance(99);
  expect([server.received, harness.proxy.counts.toServer]).toEqual(['hello', 5]);
  await clock.advance(1);
  await server.receives('hello a b');
  await server.becomes('ENDED');
});

test('LATENCY adds up to jitterMs to the delay', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock, random: () => 0.5 });
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'LATENCY', toServerMs: 0, toClientMs: 100, jitterMs: 40 });
  server.socket.write('!');
  await until(() => clock.pendingTimers === 1, { what: 'the data is delayed', timeoutMs: 60_000 });
  await clock.advance(119);
  expect(harness.proxy.counts.toClient).toBe(7);
  await clock.advance(1);
  await client.receives('welcome!');
});

test('applies backpressure to a fast sender and loses no data', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock });
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'LATENCY', toServerMs: 10, toClientMs: 0 });
  const bytes = 32 << 20;
  client.socket.end(Buffer.alloc(bytes, 'x'));
  await until(() => clock.pendingTimers === 1, { what: 'the data is delayed', timeoutMs: 60_000 });
  expect(client.socket.writableLength).toBeGreaterThan(0);
  while (server.state === 'OPEN') await clock.advance(10);
  expect(server.received.length).toBe(bytes + 'hello'.length);
});

test('RESET resets open connections and new ones until the mode changes', async () => {
  const harness = await Harness.start();
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'RESET' });
  await client.becomes('RESET');
  await server.becomes('RESET');
  await harness.connect().becomes('RESET');
  expect(harness.accepted).toBe(1);
  harness.proxy.set({ kind: 'PASS' });
  await harness.pair();
});

test('BLACK_HOLE accepts connections and discards data and FINs, and affected connections never recover', async () => {
  const harness = await Harness.start();
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'BLACK_HOLE' });
  const late = harness.connect();
  late.socket.write('anybody?');
  server.socket.end('hello?');
  await harness.swallows(14);
  harness.proxy.set({ kind: 'PASS' });
  client.socket.write('hello?');
  await harness.swallows(20);
  await harness.pair();
  expect([client.received, client.state, late.state, server.received]).toEqual([
    'welcome',
    'OPEN',
    'OPEN',
    'hello',
  ]);
  expect(harness.accepted).toBe(2);
});

test('BLACK_HOLE in one direction does not affect the other', async () => {
  const harness = await Harness.start();
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'BLACK_HOLE', direction: 'TO_CLIENT' });
  client.socket.write('?');
  await server.receives('hello?');
  server.socket.write('!');
  await harness.swallows(1);
  client.socket.end();
  await server.becomes('ENDED');
  expect([client.received, client.state]).toEqual(['welcome', 'OPEN']);
});

for (const gone of ['CLIENT', 'SERVER'] as const) {
  test(`HALF_OPEN drops the ${gone} without notifying its peer, and serves new connections`, async () => {
    const harness = await Harness.start();
    const pair = await harness.pair();
    const [lost, left] = gone === 'CLIENT' ? [pair.client, pair.server] : [pair.server, pair.client];
    harness.proxy.set({ kind: 'HALF_OPEN', gone });
    await lost.becomes('RESET');
    left.socket.write('are you there?');
    await harness.swallows(14);
    await harness.pair();
    expect(left.state).toBe('OPEN');
  });
}

test('BLACK_HOLE discards delayed data and cancels its timer', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock, mode: { kind: 'LATENCY', toServerMs: 1_000, toClientMs: 0 } });
  const client = harness.connect();
  client.socket.write('hello');
  await until(() => clock.pendingTimers === 1, { what: 'the data is delayed', timeoutMs: 60_000 });
  harness.proxy.set({ kind: 'BLACK_HOLE' });
  expect([clock.pendingTimers, harness.proxy.counts.swallowed]).toEqual([0, 5]);
});

for (const mode of [{ kind: 'LATENCY', toServerMs: 1_000, toClientMs: 0 }, { kind: 'BLACK_HOLE' }] as const) {
  test(`closing the proxy in ${mode.kind} mode leaves no sockets or timers`, async () => {
    const clock = new FakeClock();
    const harness = await Harness.start({ clock });
    const { client, server } = await harness.pair();
    harness.proxy.set(mode);
    client.socket.write('on its way');
    const late = harness.connect();
    await until(() => harness.proxy.counts.open === 2, {
      what: 'the connection is accepted',
      timeoutMs: 60_000,
    });
    await harness.proxy[Symbol.asyncDispose]();
    for (const side of [client, server, late]) await side.becomes('RESET');
    expect([harness.proxy.counts.open, clock.pendingTimers]).toEqual([0, 0]);
  });
}
