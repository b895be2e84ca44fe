import { expect, test } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { HelperDryRun } from '../../content/helper/dry-run.ts';
import { encodeInput } from '../../content/helper/input.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { ControlError } from '../../model/control-error.ts';
import type { HelperInput } from '../../model/helper.ts';
import { ByteBudget } from './byte-budget.ts';
import { type DryRunInput, type DryRunOptions, dryRun } from './dry-run.ts';
import { InputError } from './input.ts';

const identity = 'n1.example.net' as Identity;
const never = new AbortController().signal;

const known: HelperInput = {
  identity,
  key: { publicKey: Buffer.alloc(32, 0xab), signature: Buffer.alloc(64), directory: '/etc' },
  inventory: {
    version: '1.0.0',
    upgradable: true,
    agents: [],
    classes: [],
    collectives: [],
    mainCollective: '',
    dataPlugins: [],
    machinesJson: '[]',
    factsJson: '{"serial":12345678901234567890}',
  },
};

class Harness {
  readonly clock = new FakeClock();
  readonly given: string[] = [];
  upgradedFrom: readonly string[] = [];

  async run(
    reply: object | HelperDryRun['verdict'],
    input: DryRunInput = { kind: 'HOST', identity },
    overrides: Partial<DryRunOptions> = {},
  ) {
    const text = JSON.stringify(reply);
    const verdict: HelperDryRun['verdict'] =
      'kind' in reply ? reply : { kind: 'REPLY', reply: parseReply(text, { filesEnabled: true }), text };
    const options: DryRunOptions = {
      helper: {
        dryRun: async (bytes) => {
          this.given.push(bytes.toString());
          return { verdict, exitCode: 0, stderr: 'looked', durationMs: 12 };
        },
      },
      budget: new ByteBudget(),
      inputs: { of: (wanted) => (wanted === identity ? known : undefined) },
      upgradedFrom: () => this.upgradedFrom,
      features: { jwt: true, ed25519: true, pki: false, upgrades: true },
      upgradesRepository: 'https://repo.example.net/',
      upgradesOptional: false,
      serverJwtValidityMs: 3_600_000,
      signing: undefined,
      clock: this.clock,
      ...overrides,
    };
    return await dryRun(options, input, never);
  }
}

test('replays the last input of a host verbatim', async () => {
  const harness = new Harness();
  const run = await harness.run({ configuration: { a: 'b' } });
  expect(harness.given).toEqual([encodeInput(known)]);
  expect(run).toMatchObject({ inputJson: encodeInput(known), currentVersion: '1.0.0', warnings: [] });
});

test('passes a supplied input verbatim', async () => {
  const harness = new Harness();
  const json = '{ "identity" : "other", "big": 12345678901234567890 }';
  await harness.run({ configuration: { a: 'b' } }, { kind: 'GIVEN', json });
  expect(harness.given).toEqual([json]);
});

test('does not run the helper for an invalid input or a host without a cached input', async () => {
  const harness = new Harness();
  await expect(harness.run({}, { kind: 'GIVEN', json: '[]' })).rejects.toThrow(InputError);
  const unknown: DryRunInput = { kind: 'HOST', identity: 'other' as Identity };
  await expect(harness.run({}, unknown)).rejects.toMatchObject(
    new ControlError(
      'NOT_NOW',
      'NOTHING_FETCHED',
      'no recent helper input is cached for other; pass one with slipway helper test --input FILE',
    ),
  );
  expect(harness.given).toEqual([]);
});

test('returns the unsigned claims of the server token', async () => {
  const harness = new Harness();
  const now = Math.floor(harness.clock.now() / 1000);
  const run = await harness.run({ configuration: { a: 'b', collectives: 'x,y' }, msg: 'web' });
  expect(run).toMatchObject({
    outcome: 'PROVISIONED',
    reason: '',
    message: 'the node would be configured with 2 settings and restarted: web',
  });
  expect(JSON.parse(run.serverClaimsJson)).toEqual({
    identity: 'n1.example.net',
    collectives: ['x', 'y'],
    ou: 'choria',
    purpose: 'choria_server',
    public_key: 'ab'.repeat(32),
    exp: now + 3_600,
    nbf: now - 300,
    iat: now,
  });
});

test('caps the expiry at that of the signing token, and warns if signing is unavailable', async () => {
  const harness = new Harness();
  const soon = harness.clock.now() / 1000 + 100;
  const usable = { kind: 'USABLE', issuer: { expiresAt: soon, mint: () => Promise.reject() } } as const;
  const reply = { configuration: { a: 'b' } };
  const clipped = await harness.run(reply, undefined, { signing: { current: async () => usable } });
  expect(JSON.parse(clipped.serverClaimsJson)).toMatchObject({ exp: soon, issexp: soon });
  const unusable = { kind: 'UNUSABLE', setting: 'jwt_signing_key', why: '/k: is not there' } as const;
  const waiting = await harness.run(reply, undefined, { signing: { current: async () => unusable } });
  expect(waiting.warnings).toEqual([
    'a run would wait for signing credentials: jwt_signing_key /k: is not there',
  ]);
});

test.each([
  [157_680_000, true],
  [999_999_999, true],
  [2_000_000_000, false],
  [undefined, false],
])('for the exp %s, reports that it is relative: %s', async (exp, expIsRelative) => {
  const run = await new Harness().run({ configuration: { a: 'b' }, server_claims: { exp } });
  expect(run).toMatchObject({ outcome: 'PROVISIONED', expIsRelative, warnings: [] });
});

test('omits public_key from the claims and warns if the input has no key', async () => {
  const run = await new Harness().run(
    { configuration: { a: 'b' } },
    { kind: 'GIVEN', json: '{"identity":"x"}' },
  );
  expect(JSON.parse(run.serverClaimsJson)).not.toHaveProperty('public_key');
  expect(run.warnings).toEqual(['the input has no ed25519_pubkey, so the server token has no public key']);
});

test.each([
  [{ defer: true, retry_after: '5m' }, 'DEFERRED', '', /run again after 5m/],
  [{ defer: true, msg: 'not yet' }, 'DEFERRED', '', /^not yet; .* with its next sighting$/],
  [{ shutdown: true, msg: 'scrap' }, 'SHUT_DOWN', '', /shut down: scrap$/],
  [{ upgrade: '2.0.0', configuration: { a: 'b' } }, 'UPGRADED', '', /from release 1\.0\.0 to 2\.0\.0/],
  [{}, 'FAILED', 'EMPTY_CONFIGURATION', /no configuration/],
  [{ configuration: { a: 'b' }, key: 'x' }, 'FAILED', 'KEY_INVALID', /key cannot be used/],
  [{ configuration: { a: 'b' }, server_claims: { exp: 5 } }, 'FAILED', 'SERVER_CLAIMS_EXPIRED', /exp is 5/],
] as const)('for %o, predicts %s %s', async (reply, outcome, reason, message) => {
  const run = await new Harness().run(reply);
  expect(run).toMatchObject({ outcome, reason });
  expect(run.message).toMatch(message);
});

test('predicts UPGRADE_LOOP after three upgrades that did not change the version', async () => {
  const harness = new Harness();
  harness.upgradedFrom = ['1.0.0', '1.0.0', '1.0.0'];
  const reply = { upgrade: '2.0.0', configuration: { a: 'b' } };
  expect(await harness.run(reply)).toMatchObject({ outcome: 'UPGRADE_FAILED', reason: 'UPGRADE_LOOP' });
  const optional = await harness.run(reply, undefined, { upgradesOptional: true });
  expect(optional.outcome).toBe('PROVISIONED');
  expect(optional.warnings.join()).toMatch(/^upgrade: would be skipped: .*1\.0\.0 again/);
});

test('predicts FAILED if the helper fails', async () => {
  const run = await new Harness().run({
    kind: 'FAILED',
    reason: 'HELPER_EXIT',
    message: 'exited with code 3',
  });
  expect(run).toMatchObject({
    outcome: 'FAILED',
    reason: 'HELPER_EXIT',
    message: 'exited with code 3',
    reply: undefined,
    serverClaimsJson: '',
    helperRun: { stderr: 'looked', durationMs: 12 },
  });
});

test('rejects an input that exceeds the byte budget without running the helper', async () => {
  const harness = new Harness();
  const ends: (() => void)[] = [];
  const helper: DryRunOptions['helper'] = {
    dryRun: async () => {
      await new Promise<void>((resolve) => ends.push(resolve));
      const verdict = { kind: 'FAILED', reason: 'HELPER_EMPTY', message: 'it wrote nothing' } as const;
      return { verdict, exitCode: 0, stderr: '', durationMs: 1 };
    },
  };
  const overrides = { helper, budget: new ByteBudget(10_000) };
  const large: DryRunInput = { kind: 'GIVEN', json: `{"x":"${'x'.repeat(6_000)}"}` };
  const first = harness.run({}, large, overrides);
  // The input is rejected before it is parsed, because parsing is expensive too.
  const broken: DryRunInput = { kind: 'GIVEN', json: 'x'.repeat(6_000) };
  await expect(harness.run({}, broken, overrides)).rejects.toMatchObject({ reason: 'TRIALS_LIMIT' });
  const small = harness.run({}, { kind: 'GIVEN', json: '{}' }, overrides);
  expect(ends).toHaveLength(2);
  for (const end of ends) end();
  await Promise.all([first, small]);
  const next = harness.run({}, large, overrides);
  ends.at(-1)?.();
  await next;
});

const files = [{ path: '/etc/motd', content: 'hello' }];

test('predicts PROVISIONED for a reply that has only files', async () => {
  const run = await new Harness().run({ files });
  expect(run).toMatchObject({ outcome: 'PROVISIONED', warnings: [] });
  expect(run.message).toContain('with 1 file and restarted');
});

test("predicts AGENT_TOO_OLD if the last run showed that the host's agent is too old", async () => {
  const inputs = { of: () => ({ ...known, nodeHasOldAgent: true }) };
  const run = await new Harness().run({ files }, { kind: 'HOST', identity }, { inputs });
  expect(run).toMatchObject({ outcome: 'FAILED', reason: 'AGENT_TOO_OLD' });
});

test('predicts that a certificate with a role fails the run', async () => {
  const result = await new Harness().run({ configuration: { a: 'b' } }, undefined, {
    certificateGuard: () => 'a role',
  });
  expect(result).toMatchObject({ outcome: 'FAILED', reason: 'CERTIFICATE_DENIED' });
});

test('predicts the failure if the node would refuse the configuration or the restart', async () => {
  const reply = { configuration: { collectives: 'a' } };
  const withDefault = { kind: 'GIVEN', json: JSON.stringify({ identity, jwt: { chpd: true } }) } as const;
  const enabled = { outcome: 'FAILED', reason: 'PROVISIONING_ENABLED' };
  expect(await new Harness().run(reply, withDefault)).toMatchObject(enabled);
  expect(await new Harness().run({ defer: true }, withDefault)).toMatchObject({ warnings: [] });
  expect(await new Harness().run({ ...reply, action_policies: { 'a.txt': '' } })).toMatchObject({
    outcome: 'FAILED',
    reason: 'RPC_FAILED',
    warnings: [expect.stringMatching(/^action_policies: "a.txt"/)],
  });
  const features = { jwt: false, ed25519: false, pki: false, upgrades: false };
  const withoutTokens = { features, hasRefusedRestart: () => true };
  expect(await new Harness().run(reply, undefined, withoutTokens)).toMatchObject(enabled);
});
