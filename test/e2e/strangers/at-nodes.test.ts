// Tests fake agents at a node's address: at a static target, in place of a registered node, and as a man in the middle.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { pinMismatch } from '../../../shared/grpc/client/node-credentials.ts';
import { linesOf, untilRunEnded } from '../../support/e2e/json-log.ts';
import { launchNode } from '../../support/e2e/lone-node.ts';
import { NodeFiles } from '../../support/e2e/node-files.ts';
import { DiscoveryObserver, fleetToken, newSigner } from '../../support/e2e/raw-reports.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { SiteKeys } from '../../support/site-keys.ts';
import { AgentClient, type Answer, identifyResponse, normalHandlers, startAgent } from './agents.ts';
import { agentPaths, methodOf, type RecordedCall, RecordingServer } from './servers.ts';

const helper = testHelper('stamped.sh');

/** Two nodes whose reports do not reach discovery. Their agents are still reachable. */
const [wanted, other] = ['node-00001.swarm.local', 'node-00002.swarm.local'] as const;

const strangers = ['middle', 'stray', 'forger', 'borrower', 'holder'] as const;

test('fake agents at static targets receive no secret or token and cannot reuse the calls that they receive', async () => {
  const ports = await freePorts(strangers);
  const stack = await prepareKeylessStack({
    nodes: 2,
    tls: 'required',
    helper,
    swarm: ['--discovery', '127.0.0.1:1'],
    discovery: {
      targets: strangers.map((stranger) => `127.0.0.1:${ports[stranger]}`),
      probe_timeout: '10s',
    },
    provisioner: { identify_timeout: '20s' },
  });
  await stack.start('mock-node');
  const wantedAgent = await AgentClient.at(`127.1.0.1:${stack.ports.swarm}`);
  const otherAgent = await AgentClient.at(`127.1.0.2:${stack.ports.swarm}`);
  const token = fleetToken(stack);
  const secret = secretOf(stack);
  const self = (name: string) => identifyResponse(`${name}.example.net`, randomUUID());
  const agentOf = async (name: (typeof strangers)[number], answers: ReturnType<typeof normalHandlers>) =>
    startAgent({ host: '127.0.0.1', port: ports[name] }, await newSigner(), answers);

  // Relays every call to the node that it impersonates.
  const middle = await RecordingServer.start(
    { host: '127.0.0.1', port: ports.middle },
    await newSigner(),
    agentPaths,
    (call) => wantedAgent.forward(call),
  );
  // Has no token, and relays calls to another node to obtain one.
  const atOther = async () => {
    const { identity, boot_id } = await otherAgent.identify();
    return { 'slipway-identity': String(identity), 'slipway-boot': String(boot_id) };
  };
  const stray = await RecordingServer.start(
    { host: '127.0.0.1', port: ports.stray },
    await newSigner(),
    agentPaths,
    async (call) => otherAgent.forward(call, await atOther()),
  );
  const forged = await new SiteKeys().token(Math.floor(Date.now() / 1000));
  const forger = await agentOf('forger', normalHandlers(self('forger'), forged));
  // Knows the secret, and uses it to make another node answer the token and key calls.
  const borrows: Answer = async (request, { path, metadata }) => {
    const caller = await otherAgent.metadataWithProof(secret, metadata['slipway-run'] ?? '');
    return otherAgent.call(methodOf(path), request, caller);
  };
  const borrower = await agentOf('borrower', {
    ...normalHandlers(self('borrower'), token),
    GetJwt: borrows,
    GenerateEd25519Key: borrows,
  });
  // A control: holds a valid token and behaves like a real node.
  const holder = await agentOf('holder', normalHandlers(self('holder'), token));
  await stack.start('discovery');
  await stack.start('provisioner');

  expect(await untilRunEnded(stack, wanted)).toMatchObject({ outcome: 'FAILED', reason: 'PROOF_INVALID' });
  expect(await untilRunEnded(stack, other)).toMatchObject({ outcome: 'FAILED', reason: 'PROOF_INVALID' });
  expect(await untilRunEnded(stack, 'forger.example.net')).toMatchObject({ reason: 'TOKEN_INVALID' });
  expect(await untilRunEnded(stack, 'borrower.example.net')).toMatchObject({ reason: 'KEY_PROOF_INVALID' });
  expect(await untilRunEnded(stack, 'holder.example.net')).toMatchObject({ outcome: 'PROVISIONED' });

  for (const { received } of [middle, stray, forger, borrower, holder]) {
    expect(received).toMatch(/"slipway-proof":"[0-9a-f]{64}"/);
    for (const value of [secret, ...token.split('.').slice(1)]) {
      expect(received).not.toContain(value);
      expect(received).not.toContain(Buffer.from(value).toString('hex'));
      expect(received).not.toContain(Buffer.from(value).toString('base64url'));
    }
  }
  await expectProofRejected(wantedAgent, called(middle, 'GetJwt'));
  await expectConfigurationRejected(wantedAgent, called(holder, 'Configure'), secret);
  for (const name of [wanted, other]) {
    const files = new NodeFiles(stack, name);
    expect([files.has('server.conf'), files.has('server.jwt')]).toEqual([false, false]);
  }
  expect(await wantedAgent.identify()).toMatchObject({ identity: wanted, provisioning: true });
});

test('a server that replaces or intercepts a registered node receives no calls', async () => {
  const [replaced, between] = ['replaced.example.net', 'between.example.net'] as const;
  const ports = await freePorts([replaced, between]);
  const stack = await prepareKeylessStack({
    nodes: 1,
    tls: 'required',
    helper,
    provisioner: { identify_timeout: '20s' },
  });
  await stack.start('discovery');
  const discovery = `127.0.0.1:${stack.ports.nodes}`;
  const [first] = await Promise.all([
    launchNode(stack, { identity: replaced, port: ports[replaced], discovery }),
    // This node advertises the address of the man in the middle, which terminates TLS and reconnects.
    launchNode(stack, {
      identity: between,
      port: ports[between],
      discovery,
      flags: ['--advertise-host', '127.0.0.81'],
    }),
  ]);
  const observer = new DiscoveryObserver(stack);
  await expect.poll(async () => (await observer.nodes()).size, { timeout: 30_000 }).toBe(2);
  const self = await (await AgentClient.at(`127.0.0.1:${ports[replaced]}`)).identify();
  await first.end('SIGKILL');
  const fake = await startAgent(
    { host: '127.0.0.1', port: ports[replaced] },
    await newSigner(),
    normalHandlers(self, fleetToken(stack)),
  );
  const behind = await AgentClient.at(`127.0.0.1:${ports[between]}`);
  const proxy = await RecordingServer.start(
    { host: '127.0.0.81', port: ports[between] },
    await newSigner(),
    agentPaths,
    (call) => behind.forward(call),
  );
  await stack.start('provisioner');

  for (const [identity, stranger] of [
    [replaced, fake],
    [between, proxy],
  ] as const) {
    expect(await untilRunEnded(stack, identity)).toMatchObject({ outcome: 'SUPERSEDED' });
    expect(stranger.connections).toBeGreaterThan(0);
    expect(stranger.calls).toEqual([]);
    expect(linesOf(stack.logFile('provisioner'))).toContainEqual(
      expect.objectContaining({
        identity,
        step: 'IDENTIFY',
        message: expect.stringContaining(pinMismatch),
      }),
    );
  }
  expect(await behind.identify()).toMatchObject({ identity: between, provisioning: true });
});

/** Checks that a proof bound to another certificate is rejected by every method. */
async function expectProofRejected(agent: AgentClient, recorded: RecordedCall): Promise<void> {
  for (const path of agentPaths.filter((each) => !each.endsWith('/Identify'))) {
    await expect(agent.forward({ ...recorded, path })).rejects.toMatchObject({ reason: 'PROOF_INVALID' });
  }
}

/** Checks that one node's configuration is rejected by another node, even with a valid proof. */
async function expectConfigurationRejected(
  agent: AgentClient,
  recorded: RecordedCall,
  secret: string,
): Promise<void> {
  await expect(agent.forward(recorded)).rejects.toMatchObject({ reason: 'IDENTITY_MISMATCH' });
  const authenticated = await agent.metadataWithProof(secret, recorded.metadata['slipway-run'] ?? '');
  const { 'slipway-proof': _, ...addressed } = authenticated;
  await expect(agent.forward(recorded, addressed)).rejects.toMatchObject({ reason: 'PROOF_INVALID' });
  await expect(agent.forward(recorded, authenticated)).rejects.toMatchObject({ reason: 'KEY_CHANGED' });
}

function called(stranger: RecordingServer, method: string): RecordedCall {
  const call = stranger.calls.find(({ path }) => path.endsWith(`/${method}`));
  if (call === undefined) throw new Error(`${method} was not called; received: ${stranger.methods}`);
  return call;
}

function secretOf(stack: Stack): string {
  return readFileSync(stack.trust?.secret ?? '', 'utf8').trim();
}
