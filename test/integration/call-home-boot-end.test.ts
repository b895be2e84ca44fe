// Tests how the agent's call-home client leaves discovery if the boot ends while a stream is opening.

import { credentials, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CallHomeClient } from '../../shared/agent/call-home/call-home-client.ts';
import { CallHomeRegistry } from '../../shared/agent/call-home/call-home-registry.ts';
import { newBootId, parseIdentity } from '../../shared/model/identity.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { freePort } from '../support/free-ports.ts';
import { startDiscovery } from './discovery-support.ts';

/** Reports STARTUP and ends the boot at the given point. The node's clock stands still, so no timeout ends a wait. */
async function endBoot(point: 'BEFORE_HELLO' | 'AFTER_HELLO', { crash = false } = {}) {
  const { addresses } = await startDiscovery({ monitor_port: await freePort() });
  const clock = new FakeClock();
  const client = new CallHomeClient({
    address: addresses.nodes,
    credentials: credentials.createInsecure(),
    streamsPerConnection: 1,
    lingerMs: 0,
    clock,
    onFailure: () => {},
  });
  onTestFinished(() => client.close());
  const node = new CallHomeRegistry({
    clients: [client],
    keepOpen: false,
    certificate: undefined,
    token: undefined,
    onTunnel: () => {},
    clock,
    random: () => 0.5,
  });

  const endings: status[] = [];
  const open = client.open.bind(client);
  const reached = new Promise<void>((resolve) => {
    vi.spyOn(client, 'open').mockImplementation((metadata, options, signal) => {
      if (point === 'BEFORE_HELLO') setImmediate(resolve);
      const observed: typeof options = {
        ...options,
        hello: (nonce, stream) => {
          resolve();
          return options.hello(nonce, stream);
        },
        onEnd: (error) => {
          endings.push(error?.code ?? status.OK);
          options.onEnd(error);
        },
      };
      return open(metadata, observed, signal);
    });
  });
  const reported = Promise.allSettled([
    node.report(
      {
        eventId: crypto.randomUUID(),
        type: 'STARTUP',
        identity: parseIdentity('web-1') ?? expect.unreachable(),
        bootId: newBootId(),
        version: '1.0',
        time: Date.now(),
        sequence: 1,
        host: '',
        port: 0,
        provisioned: undefined,
      },
      new AbortController().signal,
    ),
  ]);
  await reached;
  if (crash) node.cut();
  await node.close(1000);
  const endingsAtClose = [...endings];
  const [report] = await reported;
  const metrics = await (await fetch(`http://${addresses.monitor}/metrics`)).text();
  return { endingsAtClose, report, metrics };
}

test('a boot that ends after its Hello sends Goodbye, so that discovery frees its place and counts no loss', async () => {
  const { endingsAtClose, report, metrics } = await endBoot('AFTER_HELLO');
  expect(endingsAtClose).toEqual([status.OK]);
  expect(report.status).toBe('fulfilled');
  expect(metrics).toMatch(/^slipway_discovery_streams_lost_total(\{.*\})? 0$/m);
  expect(metrics).toMatch(/^slipway_discovery_streams\{.*pool="PROVISIONING".*\} 0$/m);
});

test('a boot that ends before its Hello cancels the stream without waiting for discovery', async () => {
  const { endingsAtClose, report } = await endBoot('BEFORE_HELLO');
  expect(endingsAtClose).toEqual([status.CANCELLED]);
  expect(report.status).toBe('rejected');
});

test('a simulated crash after the Hello breaks the stream', async () => {
  const { endingsAtClose } = await endBoot('AFTER_HELLO', { crash: true });
  expect(endingsAtClose).toEqual([status.CANCELLED]);
});
