import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../cli/launch/until.js';
import { parseHostPort } from '../../shared/net/addresses.js';
import { FakeClock } from './fakes/fake-clock.js';
import { FaultProxy, type FaultProxyOptions } from './fault-proxy.js';

/** A side of a connection, and all that it has heard. */
class Side {
  readonly socket: Socket;
  heard = '';
  /** Open: nothing has been said of an end. */
  state: 'OPEN' | 'ENDED' | 'RESET' = 'OPEN';

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (bytes) => {
      this.heard += bytes;
    });
    socket.on('end', () => {
      this.state = 'ENDED';
    });
    socket.on('error', () => {
      this.state = 'RESET';
    });
    onTestFinished(() => void socket.destroy());
  }

  async hears(text: string): Promise<void> {
    await until(() => this.heard === text, { what: `${text} is heard`, timeoutMs: 60_000, everyMs: 1 });
  }

  async becomes(state: Side['state']): Promise<void> {
    await until(() => this.state === state, { what: `it is ${state}`, timeoutMs: 60_000, everyMs: 1 });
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

  /** A connection that both sides have used. */
  async pair(): Promise<{ readonly client: Side; readonly server: Side }> {
    const client = this.connect();
    const place = this.#accepted.length;
    client.socket.write('hello');
    const server = await until(() => this.#accepted[place], { what: 'accepted', timeoutMs: 60_000 });
    await server.hears('hello');
    server.socket.write('welcome');
    await client.hears('welcome');
    return { client, server };
  }

  get accepted(): number {
    return this.#accepted.length;
  }

  swallows(bytes: number): Promise<unknown> {
    const look = () => this.proxy.counts.swallowed === bytes;
    return until(look, { what: `${bytes} bytes are swallowed`, timeoutMs: 60_000, everyMs: 1 });
  }
}

test('what both sides say passes, and is counted', async () => {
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

test('the end of one side is told to the other, which may still speak', async () => {
  const { client, server } = await (await Harness.start()).pair();
  client.socket.end();
  await server.becomes('ENDED');
  server.socket.end(', bye');
  await client.hears('welcome, bye');
  await client.becomes('ENDED');
});

test('a reset of one side reaches the other', async () => {
  const harness = await Harness.start();
  const { client, server } = await harness.pair();
  server.socket.resetAndDestroy();
  await client.becomes('RESET');
  await until(() => harness.proxy.counts.open === 0, { what: 'nothing is open', timeoutMs: 60_000 });
});

test('where nobody listens, whoever connects is cut off', async () => {
  const harness = await Harness.start();
  harness.server.close();
  await once(harness.server, 'close');
  const client = harness.connect();
  await client.becomes('RESET');
});

test('a latency delays each direction by its own time, and keeps the order when it ends', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock });
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'LATENCY', toServerMs: 100, toClientMs: 0 });
  server.socket.write('!');
  await client.hears('welcome!');

  client.socket.write(' a');
  await until(() => clock.pendingTimers === 1, { what: 'it is on its way', timeoutMs: 60_000 });
  harness.proxy.set({ kind: 'PASS' });
  client.socket.end(' b');
  await clock.advance(99);
  expect([server.heard, harness.proxy.counts.toServer]).toEqual(['hello', 5]);
  await clock.advance(1);
  await server.hears('hello a b');
  await server.becomes('ENDED');
});

test('jitter makes a latency longer, by up to as much as was said', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock, random: () => 0.5 });
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'LATENCY', toServerMs: 0, toClientMs: 100, jitterMs: 40 });
  server.socket.write('!');
  await until(() => clock.pendingTimers === 1, { what: 'it is on its way', timeoutMs: 60_000 });
  await clock.advance(119);
  expect(harness.proxy.counts.toClient).toBe(7);
  await clock.advance(1);
  await client.hears('welcome!');
});

test('a sender that is faster than the line waits, and nothing is lost', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock });
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'LATENCY', toServerMs: 10, toClientMs: 0 });
  const bytes = 32 << 20;
  client.socket.end(Buffer.alloc(bytes, 'x'));
  await until(() => clock.pendingTimers === 1, { what: 'it is on its way', timeoutMs: 60_000 });
  expect(client.socket.writableLength).toBeGreaterThan(0);
  while (server.state === 'OPEN') await clock.advance(10);
  expect(server.heard.length).toBe(bytes + 'hello'.length);
});

test('a reset hits both sides, and whoever connects until it is over', async () => {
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

test('a black hole accepts and swallows, also that a side has ended; and connections that were in it stay there', async () => {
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
  expect([client.heard, client.state, late.state, server.heard]).toEqual([
    'welcome',
    'OPEN',
    'OPEN',
    'hello',
  ]);
  expect(harness.accepted).toBe(2);
});

test('a black hole in one direction leaves the other as it was', async () => {
  const harness = await Harness.start();
  const { client, server } = await harness.pair();
  harness.proxy.set({ kind: 'BLACK_HOLE', direction: 'TO_CLIENT' });
  client.socket.write('?');
  await server.hears('hello?');
  server.socket.write('!');
  await harness.swallows(1);
  client.socket.end();
  await server.becomes('ENDED');
  expect([client.heard, client.state]).toEqual(['welcome', 'OPEN']);
});

for (const gone of ['CLIENT', 'SERVER'] as const) {
  test(`the ${gone} is gone, and the other side is not told; who comes then is served`, async () => {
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

test('what is on its way into a black hole is lost, and its timer is gone', async () => {
  const clock = new FakeClock();
  const harness = await Harness.start({ clock, mode: { kind: 'LATENCY', toServerMs: 1_000, toClientMs: 0 } });
  const client = harness.connect();
  client.socket.write('hello');
  await until(() => clock.pendingTimers === 1, { what: 'it is on its way', timeoutMs: 60_000 });
  harness.proxy.set({ kind: 'BLACK_HOLE' });
  expect([clock.pendingTimers, harness.proxy.counts.swallowed]).toEqual([0, 5]);
});

for (const mode of [{ kind: 'LATENCY', toServerMs: 1_000, toClientMs: 0 }, { kind: 'BLACK_HOLE' }] as const) {
  test(`closing leaves no socket and no timer, also with ${mode.kind}`, async () => {
    const clock = new FakeClock();
    const harness = await Harness.start({ clock });
    const { client, server } = await harness.pair();
    harness.proxy.set(mode);
    client.socket.write('on its way');
    const late = harness.connect();
    await until(() => harness.proxy.counts.open === 2, { what: 'it is accepted', timeoutMs: 60_000 });
    await harness.proxy[Symbol.asyncDispose]();
    for (const side of [client, server, late]) await side.becomes('RESET');
    expect([harness.proxy.counts.open, clock.pendingTimers]).toEqual([0, 0]);
  });
}
