// Tests that nodes and the provisioner send no data to a server that impersonates discovery.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { type LogLine, untilLine } from '../../support/e2e/json-log.ts';
import { launchNode, logOfNode } from '../../support/e2e/lone-node.ts';
import { fleetToken } from '../../support/e2e/raw-reports.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { statementsCall } from '../../support/recording-http2.ts';
import { expired, FalseDiscovery, ofAnotherCa, ofFalseCa, ofSite } from './discoveries.ts';

interface Stranger {
  start(stack: Stack, port: number): Promise<FalseDiscovery>;
  /** The expected TLS errors for a client that pins the CA by hash, and for one that has the CA certificate. */
  readonly byHash: RegExp;
  readonly byCertificate: RegExp;
}

const strangers: Readonly<Record<string, Stranger>> = {
  'of-another-ca': {
    start: async (_stack, port) => FalseDiscovery.withTls(port, await ofAnotherCa()),
    byHash: /hash [0-9a-f]{64}/,
    byCertificate: /TLS: self-signed certificate in certificate chain/,
  },
  'of-false-ca': {
    start: async (stack, port) => FalseDiscovery.withTls(port, await ofFalseCa(stack)),
    byHash: /TLS: certificate signature failure/,
    byCertificate: /TLS: certificate signature failure/,
  },
  'of-a-viewer': {
    start: (stack, port) => FalseDiscovery.withTls(port, ofSite(stack, 'viewer')),
    byHash: /TLS: unsuitable certificate purpose/,
    byCertificate: /TLS: unsuitable certificate purpose/,
  },
  expired: {
    start: async (stack, port) => FalseDiscovery.withTls(port, await expired(stack)),
    byHash: /TLS: certificate has expired/,
    byCertificate: /TLS: certificate has expired/,
  },
  'of-old-tls': {
    start: (stack, port) => {
      return FalseDiscovery.withTls(port, { ...ofSite(stack, 'discovery'), maxVersion: 'TLSv1.2' });
    },
    byHash: /TLS: .*protocol version/,
    byCertificate: /TLS: .*protocol version/,
  },
  plain: {
    start: (_stack, port) => FalseDiscovery.plain(port),
    byHash: /TLS: /,
    byCertificate: /TLS: /,
  },
};

const names = Object.keys(strangers);

test('nodes and the provisioner reveal nothing to a false discovery and log the TLS error', async () => {
  const ports = await freePorts([...names, ...names.map((name) => `node at ${name}`)]);
  const addressOf = (name: string) => `127.0.0.1:${ports[name]}`;
  const stack = await prepareKeylessStack({
    nodes: 1,
    tls: 'required',
    helper: testHelper('stamped.sh'),
    provisioner: { discovery: names.map(addressOf) },
  });
  const started = await Promise.all(
    Object.entries(strangers).map(async ([name, { start, ...errors }]) => {
      return { name, errors, stranger: await start(stack, ports[name] ?? 0) };
    }),
  );
  const identityOf = (name: string) => `at-${name}.example.net`;
  await stack.start('provisioner', { untilReady: false });
  await Promise.all(
    names.map((name) =>
      launchNode(stack, {
        identity: identityOf(name),
        port: ports[`node at ${name}`] ?? 0,
        discovery: addressOf(name),
      }),
    ),
  );

  for (const { name, errors, stranger } of started) {
    const node = await untilLine(logOfNode(stack, identityOf(name)), ({ level }) => level === 'warn');
    expect([name, node.event]).toEqual([name, 'report_failed']);
    expect([name, node.msg]).toEqual([name, expect.stringMatching(errors.byHash)]);
    const isAboutStranger = ({ discovery }: LogLine) => discovery === addressOf(name);
    const { why } = await untilLine(stack.logFile('provisioner'), isAboutStranger);
    expect([name, why]).toEqual([name, expect.stringMatching(errors.byCertificate)]);
    // Clients reconnect, and still make no call except the empty request for the CA statements.
    await expect.poll(() => stranger.seen.connections, { timeout: 30_000 }).toBeGreaterThan(4);
    if (name === 'plain') expectOnlyHandshakes(stranger.read, stack);
    else
      await expect
        .poll(stranger.calls, { message: name })
        .toEqual(name === 'of-old-tls' ? [] : [statementsCall]);
  }
});

test('a node with the CA certificate sends data only to the real discovery', async () => {
  const ports = await freePorts(['false', 'true', 'atFalse', 'atTrue']);
  const stack = await prepareKeylessStack({ nodes: 1, tls: 'required', helper: testHelper('stamped.sh') });
  const stranger = await FalseDiscovery.withTls(ports.false, await ofFalseCa(stack));
  // A control: with the real certificate, the server does receive data.
  const discovery = await FalseDiscovery.withTls(ports.true, ofSite(stack, 'discovery'));
  const flags = ['--ca', join(stack.trust?.certificates ?? '', 'ca.pem')];
  const node = { identity: 'misled.example.net', port: ports.atFalse, discovery: `127.0.0.1:${ports.false}` };
  await launchNode(stack, { ...node, flags });
  await launchNode(stack, {
    identity: 'well-led.example.net',
    port: ports.atTrue,
    discovery: `127.0.0.1:${ports.true}`,
    flags,
  });
  const { msg } = await untilLine(logOfNode(stack, node.identity), ({ level }) => level === 'warn');
  expect(msg).toContain('certificate signature failure');
  await expect
    .poll(() => discovery.calls().map(({ path }) => path), { timeout: 30_000 })
    .toContainEqual(expect.stringMatching(/Report/));
  await expect.poll(stranger.calls).toEqual([statementsCall]);
});

/** Checks that a plaintext server received only TLS handshakes, with no requests, identities or tokens. */
function expectOnlyHandshakes(read: Buffer, stack: Stack): void {
  const text = read.toString('latin1');
  expect(read.subarray(0, 2).toString('hex')).toBe('1603');
  expect(text).not.toContain('PRI * HTTP/2.0');
  expect(text).not.toContain('example.net');
  expect(text).not.toContain(fleetToken(stack).slice(-40));
}
