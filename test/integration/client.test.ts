// Tests the exported client against real gRPC servers: results, paging, failover and saved positions.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect as dial, type Socket } from 'node:net';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { status } from '@grpc/grpc-js';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type ConnectOptions, connect, type EventsOptions, positionFile } from '../../client/index.ts';
import { Transport } from '../../client/transport.ts';
import { watchEvents } from '../../client/watch.ts';
import { EventFilter } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { HostState, Outcome } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  GetStatusResponse,
  type ListHostsRequest,
  ListHostsResponse,
  PauseResponse,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { plain } from '../support/fakes/fake-event-log.ts';
import { answering, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { serveEvents } from './events-support.ts';

function clientOf(provisioner: ConnectOptions['provisioner'], options: ConnectOptions = {}) {
  const client = connect({ provisioner, insecure: true, env: {}, onWarning: () => {}, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Consumes events in the background. `seen` has each event's sequence and each gap's reason. */
function follow(client: ReturnType<typeof connect>, options: EventsOptions) {
  const seen: (number | string)[] = [];
  const ended = (async () => {
    for await (const event of client.events(options))
      seen.push(event.type === 'GAP' ? event.reason : event.sequence);
  })();
  return { seen, ended };
}

async function proxyTo(target: string): Promise<FaultProxy> {
  const proxy = await FaultProxy.start({ target });
  onTestFinished(() => proxy[Symbol.asyncDispose]());
  return proxy;
}

/** Returns an address that ignores SYN packets, as a machine without power does: its accept queue is full. */
async function deadAddress(): Promise<string> {
  const listener = new Worker(
    `const server = require('node:net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
      require('node:worker_threads').parentPort.postMessage(server.address().port);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });`,
    { eval: true },
  );
  const [port] = await once(listener, 'message');
  const queued = [dial(port, '127.0.0.1'), dial(port, '127.0.0.1')];
  onTestFinished(async () => {
    for (const socket of queued) socket.destroy();
    await listener.terminate();
  });
  await Promise.all(queued.map((socket) => once(socket, 'connect')));
  return `127.0.0.1:${port}`;
}

test.each(['a timeout', 'close'])(
  '%s ends a TCP connect, which would keep the process alive',
  async (end) => {
    const client = clientOf(await deadAddress(), { timeoutMs: end === 'close' ? 60_000 : 1_000 });
    const sockets: Socket[] = [];
    const record = (message: unknown) => void sockets.push((message as { socket: Socket }).socket);
    subscribe('net.client.socket', record);
    onTestFinished(() => void unsubscribe('net.client.socket', record));
    const failure = client.status().catch(({ code }) => code);
    await expect.poll(() => sockets.length).toBe(1);
    if (end === 'close') client.close();
    expect(await failure).toBe(end === 'close' ? 'CANCELLED' : 'DEADLINE_EXCEEDED');
    await expect.poll(() => sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
  },
);

describe('calls', () => {
  test('return names, numbers, dates and milliseconds', async () => {
    const startedAt = new Date(1_000);
    const { handler: getStatus } = answering(() =>
      GetStatusResponse.create({
        startedAt,
        queue: { oldest: { seconds: 2n, nanos: 500_000_000 }, dropped: 7n },
        outcomes: [{ outcome: Outcome.UPGRADE_FAILED, count: 3n }, { outcome: 99 as Outcome }],
      }),
    );
    const { address } = await startFakeServices({ provisioner: { getStatus } });
    expect(await clientOf(address).status()).toMatchObject({
      startedAt,
      queue: { oldest: 2_500, dropped: 7 },
      outcomes: [{ outcome: 'UPGRADE_FAILED', count: 3 }, { outcome: 'UNRECOGNIZED' }],
    });
  });

  test('page through a list, including an empty page', async () => {
    const { handler: listHosts, requests } = answering(({ pageToken }: ListHostsRequest) =>
      ListHostsResponse.create({
        hosts: pageToken === 'x' ? [] : [{ identity: `n${pageToken.length}` }],
        nextPageToken: pageToken === 'xx' ? '' : `${pageToken}x`,
      }),
    );
    const { address } = await startFakeServices({ provisioner: { listHosts } });
    const hosts = await all(clientOf(address).hosts({ states: ['BACKING_OFF'] }));
    expect(hosts.map(({ identity }) => identity)).toEqual(['n0', 'n2']);
    expect(requests.map(({ states }) => states)).toEqual(Array(3).fill([HostState.BACKING_OFF]));
  });

  test('fail with the code and the reason', async () => {
    const { handler: provisionHost } = answering(() => {
      throw new RpcError(status.FAILED_PRECONDITION, 'paused', { reason: 'PAUSED' });
    });
    const { address } = await startFakeServices({ provisioner: { provisionHost } });
    await expect(clientOf(address).provision('n1')).rejects.toMatchObject({
      name: 'SlipwayError',
      code: 'FAILED_PRECONDITION',
      reason: 'PAUSED',
    });
  });

  test('fail over, but never repeat a change that may have arrived', async () => {
    const pause = answering(() => PauseResponse.create());
    const getStatus = answering(() => GetStatusResponse.create({ site: 'good' })).handler;
    const good = await startFakeServices({ provisioner: { pause: pause.handler, getStatus } });
    const { handler: drop } = answering<never, never>(() => {
      throw new RpcError(status.UNAVAILABLE, 'stopping');
    });
    const bad = await startFakeServices({ provisioner: { pause: drop, getStatus: drop } as object });
    const addresses = [bad.address, good.address];
    expect(await clientOf(addresses).status()).toMatchObject({ site: 'good' });
    const dropsPause = await startFakeServices({ provisioner: { pause: drop, getStatus } as object });
    await expect(clientOf([dropsPause.address, good.address]).pause()).rejects.toMatchObject({
      code: 'UNAVAILABLE',
    });
    expect(pause.requests).toEqual([]);
    await bad.stop(0);
    await clientOf(addresses).pause('now');
    expect(pause.requests).toEqual([{ message: 'now' }]);
  });

  test.each([
    [{ state: ['FAILED'] }, 'did you mean states'],
    [{ states: ['FIALED'] }, 'did you mean FAILED'],
    [{ states: 'FAILED' }, 'states must be of type array'],
  ])('reject the filter %j', async (filter, message) => {
    const { server } = await serveEvents();
    await expect(clientOf(server.address).totals(filter as object)).rejects.toThrow(message);
  });

  test('connect rejects unknown and incomplete settings', () => {
    expect(() => connect({ address: 'a:1' } as object)).toThrow('connect has no option address');
    expect(() => connect({ env: {}, tlsCert: 'c.pem' })).toThrow('tlsKey and tlsCa must also be set');
  });
});

describe('events', () => {
  test('deliver an unhandled event again, and a handled one never', async () => {
    const { log, server } = await serveEvents();
    log.append(plain(5));
    const client = clientOf(server.address);
    const position = positionFile(join(testFolder(), 'position.json'));
    const failing = async () => {
      for await (const event of client.events({ position }))
        if (event.position.sequence === 3) throw new Error('handler');
    };
    await expect(failing()).rejects.toThrow('handler');
    expect(await position.load()).toEqual({ logId: log.logId, sequence: 2 });

    const stop = new AbortController();
    const seen: number[] = [];
    for await (const event of client.events({ position, signal: stop.signal })) {
      if (seen.push(event.position.sequence) === 2) stop.abort();
    }
    expect(seen).toEqual([3, 4]);
    expect(await position.load()).toEqual({ logId: log.logId, sequence: 4 });
  });

  test('yield a gap again until it has been handled', async () => {
    const { log, server } = await serveEvents();
    log.append(plain(1));
    const client = clientOf(server.address);
    const position = positionFile(join(testFolder(), 'position.json'));
    await position.save({ logId: 'c0ffee00-8f43-4d2c-9a76-5f6f3c1d2e01', sequence: 9 });
    for await (const _ of client.events({ position })) break;
    const { seen, ended } = follow(client, { position });
    await expect.poll(() => seen).toEqual(['LOG_REPLACED', 1]);
    client.close();
    await ended;
    expect(await position.load()).toEqual({ logId: log.logId, sequence: 1 });
  });

  test('refuse a damaged position file and leave it as it is', async () => {
    const { server } = await serveEvents();
    const file = join(testFolder(), 'position.json');
    writeFileSync(file, '{"sequence": 4}');
    await expect(follow(clientOf(server.address), { position: positionFile(file) }).ended).rejects.toThrow(
      file,
    );
    expect(readFileSync(file, 'utf8')).toBe('{"sequence": 4}');
  });

  test('are listed with their gaps in either order', async () => {
    const { log, server } = await serveEvents();
    log.append(plain(1_200));
    log.lose(5);
    log.append(plain(1));
    const client = clientOf(server.address);
    const items = await all(client.listEvents());
    expect(items).toHaveLength(1_202);
    expect(items.slice(-2)).toMatchObject([
      { type: 'GAP', first: 1_201, last: 1_205, reason: 'WRITE_FAILED' },
      { type: 'HOST_QUEUED', position: { logId: log.logId, sequence: 1_206 } },
    ]);
    expect(await all(client.listEvents({ newestFirst: true }))).toEqual(items.toReversed());
  });

  test('continue at the next address if the server vanishes without closing the connection', async () => {
    const { log, server } = await serveEvents();
    const proxy = await proxyTo(server.address);
    const outages: string[] = [];
    const { seen } = follow(clientOf([proxy.address, server.address]), {
      position: 'earliest',
      onDisconnect: ({ code }) => void outages.push(code),
    });
    log.append(plain(2));
    await expect.poll(() => seen).toEqual([1, 2]);
    proxy.set({ kind: 'BLACK_HOLE' });
    log.append(plain(2));
    await expect.poll(() => seen).toEqual([1, 2, 3, 4]);
    expect(outages).toEqual(['UNAVAILABLE']);
  });

  test('abandon a connection whose handshake is never answered', async () => {
    const { log, server } = await serveEvents();
    log.append(plain(1));
    const proxy = await proxyTo(server.address);
    proxy.set({ kind: 'BLACK_HOLE' });
    const { seen } = follow(clientOf(proxy.address, { timeoutMs: 1_000 }), {
      position: 'earliest',
      onDisconnect: () => proxy.set({ kind: 'PASS' }),
    });
    await expect.poll(() => seen).toEqual([1]);
  });

  test('restart a stream that is silent although pings are answered', async () => {
    const { server } = await serveEvents();
    const settings = { peer: 'provisioner', addresses: [server.address], tls: undefined } as const;
    const transport = await Transport.open(settings, { nameOf: String, warn: () => {} });
    onTestFinished(() => transport.close());
    const outages: status[] = [];
    const watch = watchEvents(transport, {
      start: { $case: 'now', value: {} },
      filter: EventFilter.create(),
      timeoutMs: 1_000,
      idleTimeoutMs: 1_000,
      failFast: false,
      onDisconnect: ({ code }) => void outages.push(code),
    });
    await watch.next();
    outages.length = 0;
    expect((await watch.next()).value).toMatchObject({ kind: 'bookmark' });
    expect(outages).toEqual([status.DEADLINE_EXCEEDED]);
    await watch.return(undefined);
  });
});
