import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { silentLogger } from './logger.ts';
import { Metrics } from './metrics.ts';
import { type Monitor, type Readiness, startMonitor } from './monitor.ts';

const open: Monitor[] = [];

afterEach(async () => {
  await Promise.all(open.splice(0).map((monitor) => monitor.close()));
});

async function start(
  options: { metrics?: Metrics; ready?: () => Readiness; port?: number } = {},
): Promise<Monitor> {
  const monitor = await startMonitor({
    host: '127.0.0.1',
    port: options.port ?? 0,
    metrics: options.metrics ?? new Metrics({ site: 'lab', service: 'discovery' }),
    ready: options.ready ?? (() => ({ ready: true })),
    log: silentLogger(),
  });
  open.push(monitor);
  return monitor;
}

async function get(monitor: Monitor, path: string, method = 'GET') {
  const response = await fetch(`http://${monitor.address}${path}`, { method });
  return { status: response.status, type: response.headers.get('content-type'), text: await response.text() };
}

describe('startMonitor', () => {
  it('closes the oldest of too many connections, and still answers', async () => {
    const monitor = await start();
    const oldest = connect(monitor.port, '127.0.0.1').resume();
    await once(oldest, 'connect');
    const closed = once(oldest, 'close');
    for (let count = 0; count < 128; count++)
      connect(monitor.port, '127.0.0.1')
        .on('error', () => {})
        .resume();
    await closed;
    expect((await get(monitor, '/livez')).status).toBe(200);
  });

  it('closes a connection that pipelines many requests', async () => {
    let served = 0;
    const monitor = await start({ ready: () => ({ ready: true, warning: String(++served) }) });
    const socket = connect(monitor.port, '127.0.0.1')
      .on('error', () => {})
      .resume();
    socket.write('GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(100));
    await new Promise((resolve) => socket.on('close', resolve));
    expect(served).toBeLessThanOrEqual(4);
  });

  it('serves /livez even if the service is not ready', async () => {
    const monitor = await start({ ready: () => ({ ready: false, why: 'starting' }) });
    expect(await get(monitor, '/livez')).toMatchObject({ status: 200, text: 'ok\n' });
  });

  it('serves readiness with its reason or warning', async () => {
    let readiness: Readiness = { ready: false, why: 'watching no discovery' };
    const monitor = await start({ ready: () => readiness });
    expect(await get(monitor, '/readyz')).toMatchObject({ status: 503, text: 'watching no discovery\n' });
    readiness = { ready: true };
    expect(await get(monitor, '/readyz?verbose')).toMatchObject({ status: 200, text: 'ok\n' });
    readiness = { ready: true, warning: 'the log is not written' };
    expect(await get(monitor, '/readyz')).toMatchObject({
      status: 200,
      text: 'ok, but the log is not written\n',
    });
  });

  it('serves metrics in the Prometheus text format', async () => {
    const { status, type, text } = await get(await start(), '/metrics');
    expect(status).toBe(200);
    expect(type).toMatch(/^text\/plain; version=0\.0\.4/);
    expect(text).toContain('slipway_build_info{');
  });

  it('answers HEAD without a body', async () => {
    expect(await get(await start(), '/readyz', 'HEAD')).toMatchObject({ status: 200, text: '' });
  });

  it.each([
    ['/', 'GET'],
    ['/metrics/', 'GET'],
    ['/livez', 'POST'],
  ])('returns 404 at %s for %s', async (path, method) => {
    expect(await get(await start(), path, method)).toMatchObject({ status: 404 });
  });

  it('returns 500 and keeps serving if collecting metrics fails', async () => {
    const metrics = new Metrics({ site: 'lab', service: 'discovery' });
    metrics.gauge({
      name: 'broken',
      help: 'Broken.',
      read: () => {
        throw new Error('out of file descriptors');
      },
    });
    const monitor = await start({ metrics });
    expect(await get(monitor, '/metrics')).toMatchObject({ status: 500, text: 'internal error\n' });
    expect(await get(monitor, '/livez')).toMatchObject({ status: 200 });
  });

  it('rejects with a clear message if its address is in use', async () => {
    const { port } = await start();
    await expect(start({ port })).rejects.toThrow(
      `cannot listen on 127.0.0.1:${port}: the address is already in use`,
    );
  });

  it('closes promptly with an idle connection open, and can be closed twice', async () => {
    const monitor = await start();
    await get(monitor, '/livez');
    await monitor.close();
    await monitor.close();
    await expect(get(monitor, '/livez')).rejects.toThrow();
  });
});
