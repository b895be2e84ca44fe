import { Metadata, status } from '@grpc/grpc-js';
import { describe, expect, test, vi } from 'vitest';
import {
  IssueTokenRequest,
  ListTokensRequest,
  TokenServiceService as tokens,
} from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { mintLimitedToken } from '../../../shared/trust/mint-provisioning-token.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { rawPublicKey } from '../../../shared/trust/raw-keys.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { parseSigningKey } from '../../../shared/trust/signing-key.ts';
import { maxRevocations } from '../../../shared/trust/stored-revocations.ts';
import { parseVerificationKey } from '../../../shared/trust/verification-key.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { SiteKeys } from '../../../test/support/site-keys.ts';
import { spendUse } from '../identity/bindings/token-uses.ts';
import { IssuedTokens, maxIssuedTokens } from '../identity/tokens/issued-tokens.ts';
import type { Applicant } from '../model/binding.ts';
import { Revocations } from '../operator/revocations.ts';
import { MemoryKeyedStore } from '../state/store/local/memory-keyed-store.ts';
import { StoreError } from '../state/store/log-store.ts';
import { callLocally, type LocalMethod } from './cluster/local-method.ts';
import { tokenService } from './token-service.ts';

const dayMs = 86_400_000;
const site = {
  secret: new Secret('the-secret'),
  key: parseSigningKey(new SiteKeys().seed),
  pin: { caSha256: 'a'.repeat(64), caKeySha256: 'b'.repeat(64) },
};

const hashOf = (number: number) => number.toString(16).padStart(64, '0');

function setUp() {
  const store = new MemoryKeyedStore();
  const clock = new FakeClock();
  const events = { publish: vi.fn() };
  const obstacles = { members: [] as string[] };
  const enforced = new Set<string>();
  const discovery = {
    sendRevocations: async () => ({ enforcedBy: ['discovery d1'], unconfirmed: [] }),
  };
  const revocations = new Revocations({ kind: 'tokens', store, enforced, discovery, events, clock });
  const issued = new IssuedTokens({
    store,
    sign: (terms, now) => mintLimitedToken(terms, site, now),
    verificationKey: async () => parseVerificationKey(rawPublicKey(site.key.key).toString('hex')),
    revocations,
    events,
    clock,
  });
  const { implementation } = tokenService({
    nodeDiscovery: [],
    joinRules: [{ name: 'web', issuer: 'x', claims: { sub: ['web'] }, names: ['i-*'], identity: 'i-1' }],
    member: undefined,
    issued,
    revocations,
    peerSettings: {
      describeObstacles: async () => obstacles.members,
      describeJoinObstacles: async () => obstacles.members,
    },
    log: silentLogger(),
  });
  const call = <Name extends keyof typeof tokens>(name: Name, request: object, forwardedFor?: string) => {
    const method = { definition: tokens[name], handler: implementation[name] } as LocalMethod;
    const carrier = {
      metadata: new Metadata(),
      getPath: () => tokens[name].path,
      getDeadline: () => Number.POSITIVE_INFINITY,
      getPeer: () => '192.0.2.7:1',
      getHost: () => '',
      getAuthContext: () => ({}),
      once: () => {},
    };
    return callLocally(method, request, carrier, forwardedFor) as Promise<
      ReturnType<(typeof tokens)[Name]['responseDeserialize']>
    >;
  };
  const issue = async (request: Partial<IssueTokenRequest> = {}) =>
    readProvisioningToken((await call('issueToken', IssueTokenRequest.create(request))).token);
  const list = (request: Partial<ListTokensRequest> = {}) =>
    call('listTokens', ListTokensRequest.create(request));
  const listed = async (request: Partial<ListTokensRequest> = {}) =>
    (await list(request)).tokens.map(({ fingerprint }) => fingerprint);
  const revoke = (fingerprints: string[], forwardedFor?: string) =>
    call('revokeTokens', { fingerprints }, forwardedFor);
  return { store, clock, events, obstacles, enforced, revocations, call, issue, list, listed, revoke };
}

describe('IssueToken', () => {
  test("limits a join token to its rule's names instead of a number of uses", async () => {
    const { issue, list } = setUp();
    expect(await issue({ joinRule: 'web' })).toMatchObject({
      joinRule: 'web',
      isLimited: true,
      maxUses: undefined,
      identities: ['i-*'],
    });
    expect((await list()).tokens).toMatchObject([{ joinRule: 'web', uses: 0 }]);
    expect(await issue({ joinRule: 'web', uses: 2, identities: ['i-1'] })).toMatchObject({
      maxUses: 2,
      identities: ['i-1'],
    });
  });

  test('issues no join token for a rule that this member or another lacks', async () => {
    const { issue, listed, obstacles } = setUp();
    await expect(issue({ joinRule: 'db' })).rejects.toMatchObject({ code: status.NOT_FOUND });
    obstacles.members.push('members a and b differ in join.web');
    await expect(issue({ joinRule: 'web' })).rejects.toMatchObject({ code: status.FAILED_PRECONDITION });
    expect(await listed()).toEqual([]);
  });

  test('gives one use and one day by default, and stores neither the token nor the secret', async () => {
    const { call, store, clock, events } = setUp();
    const { token } = await call('issueToken', IssueTokenRequest.create());
    const { fingerprint, ...claims } = readProvisioningToken(token);
    expect(claims).toMatchObject({ isLimited: true, maxUses: 1, expiresAt: (clock.now() + dayMs) / 1000 });
    expect(events.publish.mock.calls).toEqual([
      [
        {
          type: 'TOKEN_ISSUED',
          by: '192.0.2.7',
          fingerprint,
        },
      ],
    ]);
    expect((await store.get('issued-tokens', fingerprint))?.value).toEqual({
      id: claims.id,
      by: '192.0.2.7',
      at: clock.now(),
      expiresAt: clock.now() + dayMs,
      uses: 1,
      identities: [],
      requiresApproval: false,
    });
  });

  test.each<[string, Partial<IssueTokenRequest>]>([
    ['uses', { uses: 1_000_001 }],
    ['validity', { validity: toDuration(999) }],
    ['validity', { validity: toDuration(301 * 365 * dayMs) }],
    ['validity', { validity: toDuration(dayMs), neverExpires: true }],
    ['ephemeral', { ephemeral: toDuration(59_000) }],
    ['identities', { identities: [''] }],
    ['identities', { identities: Array(101).fill('a') }],
  ])('rejects an invalid %s, and lists nothing (%#)', async (field, request) => {
    const { issue, listed } = setUp();
    await expect(issue(request)).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      violations: [{ field }],
    });
    expect(await listed()).toEqual([]);
  });

  test('returns no token that it cannot list', async () => {
    const { issue, store, events } = setUp();
    vi.spyOn(store, 'put').mockRejectedValue(new StoreError('the disk is full'));
    await expect(issue()).rejects.toMatchObject({ code: status.UNAVAILABLE, reason: 'STORE_UNAVAILABLE' });
    expect(events.publish).not.toHaveBeenCalled();
  });

  test('is refused while the list is full, and deletes the entries that have been expired for a day', async () => {
    const { issue, store, clock } = setUp();
    const count = store.count.bind(store);
    // Leaves room for one entry.
    vi.spyOn(store, 'count').mockImplementation(async (space) => (await count(space)) + maxIssuedTokens - 1);
    await issue();
    await expect(issue()).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED, reason: 'TOKENS_LIMIT' });
    await clock.advance(2 * dayMs);
    await issue();
    expect(await count('issued-tokens')).toBe(1);
  });
});

describe('ListTokens', () => {
  test('shows the terms, the spent uses and the revocation', async () => {
    const { issue, list, revoke, store, clock } = setUp();
    const terms = { uses: 5, identities: ['web-*'], requireApproval: true, ephemeral: toDuration(60_000) };
    const claims = await issue({ ...terms, neverExpires: true });
    await spendUse(store, claims, { identity: 'web-1', nodeKey: 'key' } as Applicant);
    await revoke([claims.fingerprint], 'ann');
    expect((await list()).tokens).toEqual([
      {
        ...terms,
        joinRule: '',
        fingerprint: claims.fingerprint,
        issuedBy: '192.0.2.7',
        issuedAt: new Date(clock.now()),
        expiresAt: undefined,
        usesSpent: 1,
        revokedBy: 'ann',
        revokedAt: new Date(clock.now()),
      },
    ]);
  });

  test('pages through issued and revoked tokens in order, and selects by prefix', async () => {
    const { issue, list, listed, revoke } = setUp();
    const foreign = ['0'.repeat(64), '8'.repeat(64), 'f'.repeat(64)];
    await revoke(foreign);
    const own = await Promise.all(Array.from({ length: 40 }, async () => (await issue()).fingerprint));
    const all = [...foreign, ...own].sort();
    const paged: string[] = [];
    for (
      let page = await list({ pageSize: 7 });
      ;
      page = await list({ pageSize: 7, pageToken: page.nextPageToken })
    ) {
      paged.push(...page.tokens.map(({ fingerprint }) => fingerprint));
      if (page.nextPageToken === '') break;
    }
    expect(paged).toEqual(all);
    for (const fingerprintPrefix of ['0', '8', 'f', ...all, ...all.map((each) => each.slice(0, 12))])
      expect(await listed({ fingerprintPrefix })).toEqual(
        all.filter((each) => each.startsWith(fingerprintPrefix)),
      );
  });

  test('drops a token a day after its expiry, but keeps every revocation', async () => {
    const { issue, list, listed, revoke, clock } = setUp();
    await issue();
    const lasting = await issue({ neverExpires: true });
    const revoked = await issue({ neverExpires: true });
    await revoke([revoked.fingerprint]);
    await clock.advance(2 * dayMs - 1);
    expect(await listed()).toHaveLength(3);
    await clock.advance(1);
    expect(await listed()).toEqual([lasting.fingerprint, revoked.fingerprint].sort());
    expect((await list({ fingerprintPrefix: revoked.fingerprint })).tokens).toMatchObject([
      { issuedAt: undefined, revokedAt: expect.any(Date) },
    ]);
  });
});

describe('RevokeTokens', () => {
  test('changes nothing while a member is an obstacle', async () => {
    const { revoke, obstacles, enforced, store } = setUp();
    obstacles.members.push('member x1 does not answer');
    await expect(revoke([hashOf(1)])).rejects.toMatchObject({
      code: status.FAILED_PRECONDITION,
      reason: 'SITE_NOT_READY',
      message: expect.stringContaining('x1'),
    });
    expect([enforced.size, await store.count('revoked-tokens')]).toEqual([0, 0]);
  });

  test('applies a revocation that another member has accepted, whatever the obstacles', async () => {
    const { revoke, obstacles, enforced } = setUp();
    obstacles.members.push('member m3 does not answer');
    expect(await revoke([hashOf(10).toUpperCase()], 'ann')).toEqual({
      enforcedBy: ['the provisioner', 'discovery d1'],
      unconfirmed: [],
    });
    expect([...enforced]).toEqual([hashOf(10)]);
  });

  test('rejects an abbreviation, and a new token beyond the limit', async () => {
    const { revoke, revocations, store } = setUp();
    await expect(revoke(['abcdef012345'])).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
    const stored = Array.from({ length: maxRevocations }, (_, index) => hashOf(index));
    const value = { name: '', by: 'ann', at: 0 };
    vi.spyOn(store, 'list').mockResolvedValue(stored.map((key) => ({ key, value, version: '1' })));
    await revocations.sync();
    await expect(revoke([hashOf(maxRevocations)])).rejects.toMatchObject({ reason: 'REVOCATIONS_LIMIT' });
    expect((await revoke([hashOf(0)])).unconfirmed).toEqual([]);
  });
});

test('RecordToken lists and announces a token of the site once, and refuses any other', async () => {
  const { call, list, clock, events } = setUp();
  const terms = {
    uses: 2,
    validitySeconds: 60,
    identities: ['web-*'],
    requiresApproval: false,
    ephemeralSeconds: undefined,
  };
  const token = await mintLimitedToken(terms, site, clock.now() / 1000);
  await Promise.all([call('recordToken', { token }), call('recordToken', { token })]);
  const key = parseSigningKey(new SiteKeys().seed);
  for (const other of ['', await mintLimitedToken(terms, { ...site, key }, clock.now() / 1000)])
    await expect(call('recordToken', { token: other })).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
    });
  const grant = { fingerprint: readProvisioningToken(token).fingerprint, identities: ['web-*'], uses: 2 };
  expect((await list()).tokens).toMatchObject([grant]);
  expect(events.publish.mock.calls).toEqual([
    [{ type: 'TOKEN_ISSUED', by: '192.0.2.7', fingerprint: grant.fingerprint }],
  ]);
});
