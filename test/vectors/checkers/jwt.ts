// Checks jwt.json: provisioning tokens, server tokens from other implementations, KSUIDs and issuing under a chain.

import * as z from 'zod';
import { newKsuid } from '../../../shared/trust/ksuid.ts';
import { verifyProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import {
  createServerTokenIssuer,
  type ServerTokenClaims,
  verifyServerToken,
} from '../../../shared/trust/server-token.ts';
import { parseVerificationKey } from '../../../shared/trust/verification-key.ts';
import { checker, same, together, type Verdict, within } from '../checker.ts';
import { provisioningFaults, serverFaults } from './token-faults.ts';
import { accepted, refusedFor } from './trust-verdict.ts';

const tokenCase = z.object({
  name: z.string(),
  token: z.string(),
  /** The key's form is ignored, because inline keys and key files are parsed the same way. */
  key: z.object({ value: z.string() }),
  expected: z.enum(['accept', 'reject']),
});

const fileShape = z.object({
  now_unix: z.number(),
  keys: z.object({
    chain_signer_seed: z.string(),
    org_issuer_public: z.string(),
    node_public: z.string(),
  }),
  chain_issuer_token: z.string(),
});

type FileFields = z.output<typeof fileShape>;

const provisioning = checker(
  tokenCase,
  ({ name }) => `provisioning: ${name}`,
  ({ token, key, expected }, { now_unix: now }) => {
    const verifying = () => verifyProvisioningToken(token, parseVerificationKey(key.value), now);
    if (expected === 'accept') return accepted(verifying);
    return refusedFor(provisioningFaults(token, key.value, now), verifying);
  },
  { cases: 'provisioning', shape: fileShape },
);

const server = checker(
  tokenCase,
  ({ name }) => `server: ${name}`,
  async ({ token, key, expected }, file) => {
    const verifying = () => verifyServerToken(token, parseVerificationKey(key.value), file.now_unix);
    if (expected === 'reject') {
      return refusedFor(serverFaults(token, key.value, file.now_unix), verifying);
    }
    const verdict = await accepted(verifying);
    return verdict.kind === 'PASSED' ? checkMinting(token, await verifying(), file) : verdict;
  },
  { cases: 'server', shape: fileShape },
);

/** Checks that minting with the same ID, claims and chain reproduces the claims, including the chain signatures. */
async function checkMinting(
  token: string,
  { expiresAt, pubSubjects = [], permissions, ...claims }: Awaited<ReturnType<typeof verifyServerToken>>,
  { keys, chain_issuer_token: chain, now_unix: now }: FileFields,
): Promise<Verdict> {
  const theirs = claimsOf(token);
  const { jti, public_key: issuerKey } = claimsOf(chain);
  if (theirs.iss !== `C-${jti}.${issuerKey}` || expiresAt === undefined) return { kind: 'PASSED' };
  const wanted: ServerTokenClaims = {
    ...claims,
    pubSubjects,
    ...(permissions && { permissions }),
    expiresAt,
  };
  const issuer = createServerTokenIssuer(keys.chain_signer_seed, chain, now, () => String(theirs.jti));
  // Unlike Choria, Slipway backdates nbf by five minutes.
  const expected = { ...theirs, nbf: Number(theirs.iat) - 300 };
  return same(expected, claimsOf(await issuer.mint(wanted, Number(theirs.iat))));
}

function claimsOf(token: string): Readonly<Record<string, unknown>> {
  return JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
}

const ids = checker(
  z.object({ unix: z.number(), payload_hex: z.string(), ksuid: z.string() }),
  ({ ksuid }) => `ksuid: ${ksuid}`,
  ({ unix, payload_hex: payload, ksuid }) => same(ksuid, newKsuid(unix, Buffer.from(payload, 'hex'))),
  { cases: 'ksuid' },
);

const issuing = within(
  fileShape.extend({ chain_issuer_token_expired: z.string() }),
  (file) => ({
    ...file,
    issuing: [
      { name: 'under the token of a chain', chain: file.chain_issuer_token, faults: [] },
      { name: 'under one that has expired', chain: file.chain_issuer_token_expired, faults: ['EXPIRED'] },
    ],
  }),
  checker(
    z.object({ name: z.string(), chain: z.string(), faults: z.array(z.literal('EXPIRED')) }),
    ({ name }) => `issuing: ${name}`,
    ({ chain, faults }, { keys, now_unix: now }) => {
      const claims: ServerTokenClaims = {
        identity: 'n1.example.net',
        publicKey: keys.node_public,
        ou: 'choria',
        collectives: ['choria'],
        expiresAt: now + 86_400,
      };
      const organization = parseVerificationKey(keys.org_issuer_public);
      const issueAndVerify = async () => {
        const token = await createServerTokenIssuer(keys.chain_signer_seed, chain, now).mint(claims, now);
        return verifyServerToken(token, organization, now);
      };
      return faults.length > 0 ? refusedFor(faults, issueAndVerify) : accepted(issueAndVerify);
    },
    { cases: 'issuing', shape: fileShape },
  ),
);

export const jwt = together(provisioning, server, ids, issuing);
