// Tests nodes that send forged or invalid data. Each fails with its own reason and affects no other node.

import { createHash, createHmac } from 'node:crypto';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { ProvisionerApp } from '../../services/provisioner/app.ts';
import {
  type GenerateEd25519KeyRequest,
  GetInventoryResponse,
  GetJwtResponse,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { verifyServerToken } from '../../shared/trust/server-token.ts';
import { makeCertificate } from '../support/certificates.ts';
import { eventMessage, synced, wireNode } from '../support/fakes/fake-discovery.ts';
import type { FakeNode, FakeNodes } from '../support/fakes/fake-nodes.ts';
import { SiteKeys } from '../support/site-keys.ts';
import { isServing, metric, Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

const keys = new SiteKeys();
const now = Math.floor(Date.now() / 1000);
const honestToken = await keys.token(now);

/** Makes a node send invalid data. */
type Misbehaviour = (node: FakeNode) => Promise<void> | void;

function token(make: () => Promise<string> | string): Misbehaviour {
  return async (node) => {
    node.keys.jwt = await make();
  };
}

function answers(call: string, answer: object): Misbehaviour {
  return (node) => {
    node.answers.set(call, answer);
  };
}

/** Makes the node sign an altered key challenge. */
function signsChallenge(
  change: (challenge: readonly [string, string, Uint8Array]) => [string, string, Uint8Array],
): Misbehaviour {
  return (node) => {
    node.answers.set('GenerateEd25519Key', ({ nonce }: GenerateEd25519KeyRequest, runId: string) =>
      node.keys.generateKey(...change([node.identity, runId, nonce])),
    );
  };
}

function forged(header: object, sign: (signed: string) => string): string {
  const [, payload = ''] = honestToken.split('.');
  const signed = `${Buffer.from(JSON.stringify(header)).toString('base64url')}.${payload}`;
  return `${signed}.${sign(signed)}`;
}

function hs256(signed: string): string {
  return createHmac('sha256', Buffer.from(keys.publicKey, 'hex')).update(signed).digest('base64url');
}

function jwtReply(over: Partial<GetJwtResponse>): Buffer {
  const reply = { jwt: honestToken, ecdhPublic: Buffer.alloc(32, 9), ...over };
  return Buffer.from(GetJwtResponse.encode(reply).finish());
}

/** Returns a 64 MiB inventory reply. */
function hugeInventory(): Buffer {
  const reply = GetInventoryResponse.fromPartial({ factsJson: `{"a":"${'x'.repeat(64 << 20)}"}` });
  return Buffer.from(GetInventoryResponse.encode(reply).finish());
}

const cases: Record<string, { readonly misbehave: Misbehaviour; readonly reason: string }> = {
  'key-of-31-bytes': {
    misbehave: answers('GenerateEd25519Key', { publicKey: Buffer.alloc(31) }),
    reason: 'REPLY_INVALID',
  },
  'signature-of-63-bytes': {
    misbehave: answers('GenerateEd25519Key', { signature: Buffer.alloc(63) }),
    reason: 'REPLY_INVALID',
  },
  'key-of-low-order': {
    misbehave: answers('GenerateEd25519Key', { publicKey: Buffer.alloc(32), signature: Buffer.alloc(64) }),
    reason: 'KEY_PROOF_INVALID',
  },
  'directory-with-line-break': {
    misbehave: answers('GenerateEd25519Key', { directory: '/etc/node\nplugin.x=y' }),
    reason: 'REPLY_INVALID',
  },
  'another-nonce': {
    misbehave: signsChallenge(([identity, runId]) => [identity, runId, createHash('sha256').digest()]),
    reason: 'KEY_PROOF_INVALID',
  },
  'another-run': {
    misbehave: signsChallenge(([identity, , nonce]) => [
      identity,
      '01890a5d-ac96-774b-bcce-b302099a8057',
      nonce,
    ]),
    reason: 'KEY_PROOF_INVALID',
  },
  'reply-of-another-node': {
    misbehave: signsChallenge(([, runId, nonce]) => ['honest1.example.net', runId, nonce]),
    reason: 'KEY_PROOF_INVALID',
  },
  'token-of-another-issuer': { misbehave: token(() => new SiteKeys().token(now)), reason: 'TOKEN_INVALID' },
  'token-without-algorithm': {
    misbehave: token(() => forged({ alg: 'none', typ: 'JWT' }, () => '')),
    reason: 'TOKEN_INVALID',
  },
  'token-keyed-with-public-key': {
    misbehave: token(() => forged({ alg: 'HS256', typ: 'JWT' }, hs256)),
    reason: 'TOKEN_INVALID',
  },
  'expired-token': {
    misbehave: token(() => keys.token(now, { expiresAt: now - 1 })),
    reason: 'TOKEN_INVALID',
  },
  'token-of-another-secret': {
    misbehave: token(() => keys.token(now, { secret: new Secret('other') })),
    reason: 'SECRET_MISMATCH',
  },
  'endless-token': {
    misbehave: answers('GetJwt', jwtReply({ jwt: 'x'.repeat(3 << 20) })),
    reason: 'MESSAGE_TOO_LARGE',
  },
  'exchange-of-low-order': {
    misbehave: answers('GetJwt', jwtReply({ ecdhPublic: Buffer.alloc(32) })),
    reason: 'REPLY_INVALID',
  },
  'exchange-of-31-bytes': {
    misbehave: answers('GetJwt', jwtReply({ ecdhPublic: Buffer.alloc(31, 9) })),
    reason: 'REPLY_INVALID',
  },
  'huge-inventory': { misbehave: answers('GetInventory', hugeInventory()), reason: 'MESSAGE_TOO_LARGE' },
  'no-key-to-make': {
    misbehave: (node) => {
      node.features = { ...node.features, ed25519: false };
    },
    reason: 'FEATURE_MISSING',
  },
};

/** Waits for the node's run to finish and returns that log line. */
function endOf(site: Site, { identity }: { readonly identity: string }) {
  return site.line((line) => line.identity === identity && line.event === 'run_finished');
}

async function expectIdle(app: ProvisionerApp, nodes: FakeNodes): Promise<void> {
  // A closed channel may keep its socket for 250 ms.
  await expect.poll(() => nodes.sockets.size).toBe(0);
  expect(await metric(app, 'busy_workers')).toBe(0);
  expect(await isServing(app)).toBe(true);
}

async function start(settings: Readonly<Record<string, unknown>>) {
  const [site, discovery] = [new Site(), await startDiscovery()];
  const nodes = await startNodes(await makeCertificate({ name: 'nodes' }));
  site.write('signing.seed', `${keys.seed}\n`);
  const app = await site.start([discovery.address], {
    // With two workers, the test hangs if invalid nodes leak them.
    workers: 2,
    token: 's3cret',
    jwt_verify_cert: keys.publicKey,
    jwt_signing_key: join(site.folder, 'signing.seed'),
    ...settings,
  });
  return { site, discovery, nodes, app };
}

describe('a misbehaving node', () => {
  it('fails with a specific reason for each invalid token or key, while other nodes are provisioned', async () => {
    const { site, discovery, nodes, app } = await start({ features: { ed25519: true } });
    const fleet = await Promise.all(
      Object.entries(cases).map(async ([name, { misbehave, reason }], index) => {
        const invalid = nodes.add(`${name}.example.net`);
        const honest = nodes.add(`honest${index}.example.net`);
        for (const node of [invalid, honest]) node.keys.jwt = honestToken;
        await misbehave(invalid);
        return { invalid, honest, reason };
      }),
    );
    await discovery.watched(1);
    for (const { invalid, honest } of fleet) {
      discovery.send(sighting(nodes, invalid));
      discovery.send(sighting(nodes, honest));
    }
    for (const { invalid, honest, reason } of fleet) {
      const ended = await endOf(site, invalid);
      expect([invalid.identity, ended.outcome, ended.reason]).toEqual([invalid.identity, 'FAILED', reason]);
      expect(invalid.configurationJson).toBe('');
      expect((await endOf(site, honest)).outcome).toBe('PROVISIONED');
      const minted = await verifyServerToken(honest.serverJwt, keys.verificationKey, Date.now() / 1000);
      expect(minted).toMatchObject({ identity: honest.identity, publicKey: honest.keys.publicKey });
    }
    await expectIdle(app, nodes);
    const logText = JSON.stringify(site.lines);
    expect(logText).not.toContain('s3cret');
    expect(logText).not.toContain(honestToken.slice(-40));
    expect(logText).not.toContain(keys.seed);
  });

  it('fails if its CSR is invalid or denied', async () => {
    const { site, discovery, nodes, app } = await start({ features: { jwt: true, pki: true } });
    const garbage = nodes.add('garbage.example.net');
    garbage.answers.set('GenerateCsr', { csrPem: 'garbage' });
    const binary = nodes.add('binary.example.net');
    binary.answers.set('GenerateCsr', {
      csrPem: `-----BEGIN CERTIFICATE REQUEST-----\n${'A'.repeat(64)}\n-----END CERTIFICATE REQUEST-----\n`,
    });
    const another = nodes.add('another.example.net');
    const make = another.keys.generateCsr.bind(another.keys);
    another.keys.generateCsr = () => make('honest.example.net');
    const denied = nodes.add('bob.mcollective');
    const honest = nodes.add('honest.example.net');
    await discovery.watched(1);
    for (const node of [garbage, binary, another, denied, honest]) {
      node.keys.jwt = honestToken;
      discovery.send(sighting(nodes, node));
    }
    for (const invalid of [garbage, binary, another]) {
      expect(await endOf(site, invalid)).toMatchObject({ outcome: 'FAILED', reason: 'CSR_INVALID' });
    }
    expect(await endOf(site, denied)).toMatchObject({ outcome: 'FAILED', reason: 'CSR_DENIED' });
    expect((await endOf(site, honest)).outcome).toBe('PROVISIONED');
    await expectIdle(app, nodes);
  });

  it('receives no call if its certificate does not match the sighting', async () => {
    const { site, discovery, nodes, app } = await start({ features: { jwt: true } });
    const impostor = nodes.add('impostor.example.net');
    await discovery.watched(1);
    const node = wireNode({
      identity: impostor.identity,
      address: nodes.addressOf(impostor),
      certificateSha256: createHash('sha256').update('the real one').digest(),
    });
    discovery.send(eventMessage({ node }));
    discovery.send(synced());
    expect(await endOf(site, impostor)).toMatchObject({ outcome: 'SUPERSEDED' });
    expect(impostor.calls).toEqual([]);
    await expect.poll(() => nodes.sockets.size).toBe(0);
    expect(await metric(app, 'rpc_errors_total', 'Identify', 'UNAVAILABLE')).toBeGreaterThan(0);
  });

  it('receives no call if it was sighted with a certificate but uses plaintext', async () => {
    const { site, discovery, nodes } = await start({ features: { jwt: true } });
    const plain = await startNodes();
    const invalid = plain.add('plain.example.net');
    await discovery.watched(1);
    const node = wireNode({
      identity: invalid.identity,
      address: plain.addressOf(invalid),
      certificateSha256: Buffer.from(nodes.certificateSha256, 'hex'),
    });
    discovery.send(eventMessage({ node }));
    expect(await endOf(site, invalid)).toMatchObject({ outcome: 'FAILED', reason: 'UNREACHABLE' });
    expect(invalid.calls).toEqual([]);
  });
});
