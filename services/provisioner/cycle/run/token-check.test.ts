import { describe, expect, it } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { TokenVerifier } from '../../../../shared/trust/token-verifier.ts';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { SiteKeys } from '../../../../test/support/site-keys.ts';

const site = new SiteKeys();

async function setUp(identities?: readonly string[]) {
  const state = { key: site.verificationKey, revoked: false, secrets: ['s3cret'] };
  const tokens = new TokenVerifier(async () => state.key, 10, {
    listedAt: () => (state.revoked ? 0 : undefined),
    loadAdditions: async () => {},
  });
  const harness = new RunHarness({ tokens: state.secrets, features: { jwt: true }, enrolment: { tokens } });
  harness.node.keys.jwt = await site.token(harness.clock.now() / 1000, identities && { identities });
  return { harness, state };
}

type State = Awaited<ReturnType<typeof setUp>>['state'];

describe.each<[string, string, (state: State) => void]>([
  ['secret is removed', 'SECRET_MISMATCH', (state) => state.secrets.splice(0, 1, 'new')],
  [
    'key is replaced',
    'TOKEN_INVALID',
    (state) => Object.assign(state, { key: new SiteKeys().verificationKey }),
  ],
  ['fingerprint is revoked', 'TOKEN_REVOKED', (state) => Object.assign(state, { revoked: true })],
])('a token whose %s', (_name, reason, withdraw) => {
  it('after a deferral fails the next run before the helper, and clears the cache', async () => {
    const { harness, state } = await setUp();
    harness.helper.replies({ defer: true });
    const { fetched } = await harness.run();
    withdraw(state);
    const next = await harness.run({ fetched });
    expect(next).toMatchObject({ outcome: { kind: 'FAILED', reason }, fetched: undefined });
    expect(harness.helper.inputs).toHaveLength(1);
  });

  it('while the helper runs fails the run before Configure', async () => {
    const { harness, state } = await setUp();
    harness.helper.answer = async () => {
      withdraw(state);
      return helperReply();
    };
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason });
    expect(harness.node.count('configure')).toBe(0);
  });
});

it('refuses a limited token that an earlier run with a node key has cached', async () => {
  const { harness } = await setUp();
  harness.helper.replies({ defer: true });
  const { fetched } = await harness.run();
  harness.node.keys.jwt = await site.token(harness.clock.now() / 1000, { maxUses: 1 });
  const token = {
    jwt: new Secret(harness.node.keys.jwt),
    claimsJson: undefined,
    ecdhPublic: new Uint8Array(32),
  };
  const { outcome } = await harness.run({ fetched: fetched && { ...fetched, token } });
  expect(outcome).toMatchObject({ kind: 'FAILED', reason: 'TOKEN_INVALID' });
  expect(harness.node.count('configure')).toBe(0);
});

describe('a token with identity patterns', () => {
  it('is accepted if one matches', async () => {
    const { harness } = await setUp(['db*', 'n?.*']);
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });

  it('fails the run before the helper if none matches', async () => {
    const { harness } = await setUp(['db*']);
    expect((await harness.run()).outcome).toMatchObject({ reason: 'IDENTITY_NOT_ALLOWED' });
    expect(harness.helper.inputs).toEqual([]);
  });
});
