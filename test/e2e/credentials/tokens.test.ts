// Provisions fleets with server tokens using the unmodified example helpers. Verifies the tokens with compact-tokens.ts
// and with OpenSSL.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import {
  type CompactToken,
  ed25519PublicKey,
  isSignedBy,
  issuerInChain,
  newEd25519Pair,
  newSigningToken,
  openCompactToken,
  publicKeyOf,
  secondsOfKsuid,
} from '../../support/e2e/compact-tokens.ts';
import { untilConfirmed } from '../../support/e2e/confirmed.ts';
import { needsOpenssl, needsProgram, openssl } from '../../support/e2e/credentials/openssl.ts';
import { loggedOf, secretsOf } from '../../support/e2e/logged.ts';
import { filesOfNodes, type NodeFiles } from '../../support/e2e/node-files.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { exampleHelper, prepareKeylessStack } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const nodes = 40;
const yearSeconds = 365 * 86_400;
const daySeconds = 86_400;

/** A site's signing settings for the provisioner, and the keys that verify its tokens. */
interface Site {
  /** The hex public key at the root of trust. */
  readonly organisation: string;
  readonly settings: Readonly<Record<string, string>>;
  /** Undefined if the organisation's key signs server tokens directly. */
  readonly chain:
    | { readonly issuer: string; readonly expiresAt: number; readonly signingToken: string }
    | undefined;
}

function plainSite(folder: string): Site {
  const { seed, publicKey } = newEd25519Pair();
  const settings = { jwt_signing_key: join(folder, 'organisation.seed') };
  writeFileSync(settings.jwt_signing_key, seed);
  return { organisation: publicKey, settings, chain: undefined };
}

/** A site whose issuer key is authorised by the organisation for 90 days, less than the default token lifetime. */
function chainedSite(folder: string): Site {
  const [organisation, issuer] = [newEd25519Pair(), newEd25519Pair()];
  const now = Math.floor(Date.now() / 1000);
  const expiresAt = now + 90 * daySeconds;
  const signingToken = newSigningToken(organisation, issuer, expiresAt, now);
  const settings = {
    jwt_signing_key: join(folder, 'issuer.seed'),
    jwt_signing_token: join(folder, 'issuer.jwt'),
  };
  writeFileSync(settings.jwt_signing_key, issuer.seed);
  writeFileSync(settings.jwt_signing_token, signingToken);
  return {
    organisation: organisation.publicKey,
    settings,
    chain: { issuer: issuer.publicKey, expiresAt, signingToken },
  };
}

/** Starts a fleet with the example helper and waits until all nodes are confirmed. */
async function provision(site: Site, folder: string, helper: string): Promise<Stack> {
  const issuerFile = join(folder, 'issuer.public');
  writeFileSync(issuerFile, site.organisation);
  const stack = await prepareKeylessStack({
    nodes,
    tls: 'required',
    features: { ed25519: true },
    helper: exampleHelper(helper, { ORG_ISSUER_FILE: issuerFile }),
    discovery: { interval: '5s', loglevel: 'debug' },
    provisioner: { ...site.settings, interval: '5s', loglevel: 'debug' },
    swarm: ['--loglevel', 'debug'],
  });
  await stack.startAll();
  await untilConfirmed(stack, nodes, 100_000);
  return stack;
}

const claimsInOrder = [
  ...['identity', 'collectives', 'permissions', 'ou', 'purpose', 'tcs', 'public_key', 'issexp', 'iss'],
  ...['exp', 'nbf', 'iat', 'jti'],
];

/** Checks that the node's token was issued by the site for the node's key. */
function expectTokenOf(site: Site, node: NodeFiles): CompactToken {
  const token = openCompactToken(node.read('server.jwt'));
  const { chain } = site;
  const { claims } = token;
  const { iat, iss, tcs, jti } = claims;
  const now = Date.now() / 1000;
  expect(token.header).toEqual({ alg: 'EdDSA', typ: 'JWT' });
  expect(claims).toEqual({
    identity: node.identity,
    collectives: ['choria'],
    permissions: { streams: true, submission: true },
    ou: 'choria',
    purpose: 'choria_server',
    public_key: publicKeyOf(node.read('server.seed')),
    ...(chain ? { issexp: chain.expiresAt, tcs, iss } : { iss: 'Choria Provisioner' }),
    exp: chain ? chain.expiresAt : Number(iat) + yearSeconds,
    nbf: Number(iat) - 300,
    iat,
    jti,
  });
  expect(Object.keys(claims)).toEqual(claimsInOrder.filter((name) => Object.hasOwn(claims, name)));
  expect(iat).toBeGreaterThan(now - 300);
  expect(iat).toBeLessThanOrEqual(now);
  expect(secondsOfKsuid(String(jti))).toBe(iat);
  const signer = chain ? issuerInChain(token, site.organisation) : site.organisation;
  expect(isSignedBy(token, signer)).toBe(true);
  if (chain) expectChain(token, chain);
  return token;
}

/** Checks that the token's chain continues from the configured signing token. */
function expectChain({ claims }: CompactToken, chain: NonNullable<Site['chain']>): void {
  const { claims: issuerClaims } = openCompactToken(chain.signingToken);
  expect(claims.iss).toBe(`C-${issuerClaims.jti}.${chain.issuer}`);
  expect(String(claims.tcs).split('.')[0]).toBe(issuerClaims.tcs);
}

function expectSettings(site: Site, node: NodeFiles): void {
  expect(node.settings()).toEqual({
    identity: node.identity,
    'plugin.choria.server.provision': 'false',
    'plugin.security.provider': 'choria',
    'plugin.security.issuer.names': 'choria',
    'plugin.security.issuer.choria.public': site.organisation,
    'plugin.security.choria.token_file': node.path('server.jwt'),
    'plugin.security.choria.seed_file': node.path('server.seed'),
    'plugin.choria.middleware_hosts': 'broker.example.net:4222',
    collectives: 'choria',
    registerinterval: '300',
  });
}

/** Verifies the token's signature with OpenSSL and a hex public key, and returns OpenSSL's output. */
function opensslVerifies({ signed, signature }: CompactToken, publicKey: string): string {
  const folder = temporaryDirectory();
  const file = (name: string, content: string | Buffer) => {
    const path = join(folder, name);
    writeFileSync(path, content);
    return path;
  };
  const key = file('key.pem', ed25519PublicKey(publicKey).export({ type: 'spki', format: 'pem' }));
  return openssl([
    ...['pkeyutl', '-verify', '-rawin', '-pubin', '-inkey', key],
    ...['-in', file('signed', signed), '-sigfile', file('signature', signature)],
  ]).text;
}

const fleets = [
  {
    signed: "by the organisation's key",
    siteIn: plainSite,
    language: 'Python',
    helper: 'org-issuer.py',
    program: 'python3',
  },
  {
    signed: 'under a chain of issuers',
    siteIn: chainedSite,
    language: 'sh',
    helper: 'org-issuer.sh',
    program: 'sed',
  },
] as const;

for (const { signed, siteIn, language, helper, program } of fleets) {
  test(`tokens signed ${signed}, helper in ${language}: each node has a unique key and token`, async (context) => {
    needsProgram(context, program);
    const folder = temporaryDirectory();
    const site = siteIn(folder);
    const stack = await provision(site, folder, helper);

    expect(stateProblems(await nodesOnDisk(stack))).toEqual([]);
    const files = filesOfNodes(stack);
    expect(files).toHaveLength(nodes);
    const tokens = files.map((node) => {
      expectSettings(site, node);
      expect([node.mode('server.seed'), node.mode('server.jwt')]).toEqual(['0600', '0600']);
      return expectTokenOf(site, node);
    });
    expect(new Set(tokens.map(({ claims }) => claims.jti)).size).toBe(nodes);
    const secrets = files.flatMap((node) => [node.read('server.seed'), node.read('server.jwt')]);
    expect(new Set(secrets).size).toBe(2 * nodes);
    expect(loggedOf(stack, [...secrets, ...secretsOf(stack)])).toEqual([]);

    needsOpenssl(context);
    const signer = site.chain?.issuer ?? site.organisation;
    for (const token of tokens.slice(0, 3)) {
      expect(opensslVerifies(token, signer)).toContain('Signature Verified Successfully');
      const other = { ...token, signed: Buffer.concat([token.signed, Buffer.from('x')]) };
      expect(opensslVerifies(other, signer)).toContain('Failure');
    }
  });
}
