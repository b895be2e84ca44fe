// Tests stored revocations of tokens in a cluster.

import { expect, it } from 'vitest';
import { startDiscovery } from '../integration/discovery-support.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { startMember, type TestMember } from '../support/postgres/members.ts';
import { SiteKeys } from '../support/site-keys.ts';

const postgres = sharedPostgres();
const { publicKey } = new SiteKeys();
const first = 'a'.repeat(64);
const second = 'b'.repeat(64);

async function revokedAt(member: TestMember): Promise<string[]> {
  const { tokens } = JSON.parse((await member.run('token', 'list', '--json')).out);
  return tokens.map(({ fingerprint }: { fingerprint: string }) => fingerprint);
}

it('passes a revocation to current and later members, and refuses one while their settings differ', async () => {
  const { url } = await postgres().createDatabase();
  const discovery = await startDiscovery({ jwt_verify_cert: publicKey });
  const shared = {
    discovery: discovery.addresses.consumers,
    helper: '/bin/cat',
    features: { jwt: true },
    jwt_verify_cert: publicKey,
  };
  const a = await startMember(url, 'a', shared);
  const b = await startMember(url, 'b', shared);
  // On a busy machine, a service may confirm too late for the first attempt.
  const revoke = async () => JSON.parse((await b.run('token', 'revoke', first, '--json')).out);
  await expect.poll(revoke, { timeout: 60_000 }).toEqual({
    enforcedBy: [`discovery ${shared.discovery}`, 'member a', 'member b'],
    unconfirmed: [],
  });
  expect(await revokedAt(a)).toEqual([first]);

  const c = await startMember(url, 'c', { ...shared, hold: '7m' });
  expect(await revokedAt(c)).toEqual([first]);
  expect(await c.run('token', 'revoke', second)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/members c and a differ in hold.*--revoked-tokens/s),
  });
  expect(await revokedAt(c)).toEqual([first]);
});
