import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { RpcError } from '../../grpc/errors.ts';
import { newBootId, parseIdentity } from '../../model/identity.ts';
import type { Report } from '../reports/report.ts';
import type { CallHomeClient } from './call-home-client.ts';
import { CallHomeRegistry } from './call-home-registry.ts';
import type { DiscoveryStream, DiscoveryStreamOptions } from './discovery-stream.ts';

const checkIn = { updateRunId: undefined, renewalDue: false, routine: true, trustedCas: [], caStatement: 0 };
const hourMs = 3_600_000;

/** Starts a configured node that wants to keep its stream, and a discovery whose pool a test can fill. */
function start() {
  const clock = new FakeClock();
  const discovery = { isFull: true, attempts: 0, acceptsKeepalives: true, breakStream: () => {} };
  /** The messages after each stream's Hello. */
  const sent: string[] = [];
  const open = async (_metadata: unknown, { hello, onEnd }: DiscoveryStreamOptions) => {
    discovery.attempts++;
    const stream = {
      close: () => {},
      report: async () => {
        sent.push('report');
        return { held: true, nextReportMs: hourMs };
      },
      sendKeepalive: () => {
        if (discovery.acceptsKeepalives) sent.push('keepalive');
        return discovery.acceptsKeepalives;
      },
    } as unknown as DiscoveryStream;
    if (discovery.isFull && hello(Buffer.of(), stream).repeated)
      throw new RpcError(status.RESOURCE_EXHAUSTED, 'full', { retryAfterMs: 200_000 });
    discovery.breakStream = () => onEnd(new RpcError(status.UNAVAILABLE, 'broken'));
    return { stream, answer: { held: !discovery.isFull, nextReportMs: hourMs } };
  };
  const node = new CallHomeRegistry({
    clients: [{ address: 'discovery:7410', open } as unknown as CallHomeClient],
    keepOpen: true,
    certificate: undefined,
    token: undefined,
    onTunnel: () => {},
    clock,
    random: () => 0.5,
  });
  const report = (fields: Partial<Report> = {}) =>
    node.report(
      {
        eventId: 'event-1',
        type: 'PROVISIONED',
        identity: parseIdentity('web-1') ?? expect.unreachable(),
        bootId: newBootId(),
        version: '1.0',
        time: 0,
        sequence: 1,
        host: '',
        port: 0,
        provisioned: { runId: undefined, configurationDigest: '' },
        ...fields,
      },
      new AbortController().signal,
    );
  return { clock, discovery, node, report, sent };
}

test('a node that does not check in asks for a place every five minutes until it gets one', async () => {
  const { clock, discovery, node, report } = start();
  await report();
  await clock.advance(hourMs);
  expect(discovery.attempts).toBe(1 + 12);
  discovery.isFull = false;
  await clock.advance(300_000);
  expect(node.isConnected).toBe(true);
});

test('a node that checks in asks for a place only with its check-ins', async () => {
  const { clock, discovery, node, report } = start();
  await report({ checkIn });
  await clock.advance(hourMs);
  expect(discovery.attempts).toBe(1);
  discovery.isFull = false;
  await report({ checkIn });
  expect(node.isConnected).toBe(true);
});

test('a node that checks in restores a broken stream without waiting for its next check-in', async () => {
  const { clock, discovery, node, report } = start();
  discovery.isFull = false;
  await report({ checkIn });
  discovery.breakStream();
  expect(node.isConnected).toBe(false);
  await clock.advance(1000);
  expect(node.isConnected).toBe(true);
});

test('a node that has lost its place stops retrying at its next check-in', async () => {
  const { clock, discovery, report } = start();
  discovery.isFull = false;
  await report({ checkIn });
  discovery.isFull = true;
  discovery.breakStream();
  await clock.advance(1000);
  expect(discovery.attempts).toBe(2);
  await report({ checkIn });
  await clock.advance(hourMs);
  expect(discovery.attempts).toBe(3);
});

test.each<[Partial<Report>, Partial<Report>, string]>([
  [{ type: 'STARTUP' }, { type: 'ALIVE' }, 'keepalive'],
  [{ type: 'PROVISIONED' }, { type: 'PROVISIONED' }, 'keepalive'],
  [{ type: 'STARTUP' }, { type: 'ALIVE', enrolled: false }, 'keepalive'],
  [{ type: 'STARTUP' }, { type: 'ALIVE', enrolled: true }, 'report'],
  [{ type: 'STARTUP' }, { type: 'SHUTDOWN' }, 'report'],
  [{ type: 'SHUTDOWN' }, { type: 'ALIVE' }, 'report'],
  [{ checkIn }, { checkIn }, 'report'],
])('after %j on a held stream, %j is sent as a %s', async (first, second, expected) => {
  const { discovery, report, sent } = start();
  discovery.isFull = false;
  await report(first);
  expect(await report(second)).toBe(hourMs);
  expect(sent).toEqual([expected]);
});

test('a node reports again after five minutes, on a restored stream, and to an older discovery', async () => {
  const { clock, discovery, report, sent } = start();
  const renewTwice = async () => {
    await report({ type: 'ALIVE' });
    await report({ type: 'ALIVE' });
    return sent.splice(0);
  };
  discovery.isFull = false;
  await report({ type: 'STARTUP' });
  await clock.advance(300_000);
  expect(await renewTwice()).toEqual(['report', 'keepalive']);
  discovery.breakStream();
  await clock.advance(1000);
  expect(await renewTwice()).toEqual(['report', 'keepalive']);
  discovery.acceptsKeepalives = false;
  expect(await renewTwice()).toEqual(['report', 'report']);
});
