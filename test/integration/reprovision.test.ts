// Tests reprovisioning of real agents over TLS: learned certificates, several secrets and lost replies.

import { afterEach, describe, expect, it } from 'vitest';
import {
  createDialer,
  createFirstContact,
  type DialerOptions,
} from '../../services/provisioner/cycle/node-client/dialer.ts';
import { Fences } from '../../services/provisioner/cycle/run/fences.ts';
import type { FirstContact, NodeAgent } from '../../services/provisioner/model/node-agent.ts';
import type { NodeLocation } from '../../services/provisioner/operator/identify-node.ts';
import { stopNode } from '../../services/provisioner/operator/stop-node.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { type Identity, newRunId } from '../../shared/model/identity.ts';
import { parseCidr } from '../../shared/net/dial-policy.ts';
import { systemLookup } from '../../shared/net/lookup.ts';
import { Secret } from '../../shared/trust/secret.ts';
import {
  certificateAt,
  cleanUp,
  createRunHarness,
  droppingCall,
  site,
  startNodes,
  waitFor,
} from './run-support.ts';

afterEach(cleanUp);

const clock = systemClock;
const dialing: DialerOptions = {
  site: 'test',
  provisioner: 'p1',
  maxInventoryBytes: 4 << 20,
  networks: [parseCidr('127.0.0.0/8')],
  tlsMode: 'required',
  clock,
  observer: { observe: () => {} },
};

/** Starts a TLS node, provisions it and waits for its restart. */
async function configuredNode() {
  const { app, nodes } = await startNodes(1, await site.token(clock.now() / 1000));
  const [sighted] = nodes;
  if (sighted === undefined) throw new Error('no node');
  const { runAll } = createRunHarness({ tokens: ['s3cret'] });
  expect((await runAll(nodes)).map(({ outcome }) => outcome.kind)).toEqual(['PROVISIONED']);
  await waitFor(() => app.swarm.node(0)?.phase === 'CONFIGURED');
  const isBack = () => app.swarm.node(0)?.phase === 'PROVISIONING';
  return { sighted, isBack };
}

function reprovisionAt(
  identity: Identity,
  place: NodeLocation,
  firstContact: FirstContact = createFirstContact(dialing),
) {
  return stopNode(
    {
      dial: createDialer(dialing),
      firstContact,
      networks: dialing.networks,
      lookup: systemLookup,
      identifyTimeoutMs: 2_000,
      rpcTimeoutMs: 5_000,
      clock,
      random: Math.random,
      fences: new Fences(clock),
      tokens: () => [new Secret('newer'), new Secret('s3cret')],
    },
    { action: 'REPROVISION', identity, runId: newRunId(), location: place, beforeCall: async () => {} },
    new AbortController().signal,
  );
}

function droppingReprovision(when: 'BEFORE' | 'AFTER'): FirstContact {
  return (address) => {
    const contact = createFirstContact(dialing)(address);
    const agent: NodeAgent = droppingCall(
      () => contact.agent,
      'reprovision',
      when,
    )({ address, certificateSha256: '' });
    return { ...contact, agent };
  };
}

describe('reprovisioning a configured node over TLS', () => {
  it('works if only its address is known', async () => {
    const { sighted, isBack } = await configuredNode();
    const { address, identity } = sighted;
    const done = await reprovisionAt(identity, { kind: 'GIVEN', address });
    expect(done.restartingInMs).toBeGreaterThan(0);
    await waitFor(isBack);
    await expect(reprovisionAt(identity, { kind: 'GIVEN', address })).rejects.toMatchObject({
      reason: 'PROVISIONING',
    });
  });

  it('fails if its certificate differs from that of the known boot', async () => {
    const { sighted, isBack } = await configuredNode();
    await expect(reprovisionAt(sighted.identity, { kind: 'KNOWN', node: sighted })).rejects.toMatchObject({
      kind: 'UNREACHABLE',
      message: expect.stringContaining('certificate'),
    });
    const known = { ...sighted, certificateSha256: await certificateAt(sighted.address) };
    await reprovisionAt(sighted.identity, { kind: 'KNOWN', node: known });
    await waitFor(isBack);
  });

  it.each(['BEFORE', 'AFTER'] as const)(
    'works if the connection drops %s the node receives the call',
    async (when) => {
      const { sighted, isBack } = await configuredNode();
      const { address, identity } = sighted;
      await reprovisionAt(identity, { kind: 'GIVEN', address }, droppingReprovision(when));
      await waitFor(isBack);
    },
  );
});
