import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { parseSigningKey, signToken } from '../../../shared/trust/signing-key.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { SiteKeys } from '../../../test/support/site-keys.ts';
import { encodings } from '../../../test/support/text-encodings.ts';

const site = new SiteKeys();
let list: string;

beforeEach(() => {
  list = join(testFolder(), 'revoked');
});

const revoke = (input: string, ...words: string[]) =>
  slipway(['token', 'revoke', '--revoked-tokens', list, ...words], { input });
const verify = (input: string, ...words: string[]) =>
  slipway(['token', 'verify', '-', '--key', site.publicKey, '--revoked-tokens', list, ...words], { input });
const newToken = () => site.token(Date.now() / 1000);

test('revokes a token without a jti, once, and leaves other tokens valid', async () => {
  const token = await signToken(
    { cht: 's3cret', purpose: 'choria_provisioning' },
    parseSigningKey(site.seed),
  );
  expect(await revoke(token, '-')).toMatchObject({ code: 0, err: expect.stringContaining('created') });
  const content = readFileSync(list, 'utf8');
  expect(await revoke(token, '-')).toMatchObject({
    code: 0,
    out: expect.stringContaining('already revoked'),
  });
  expect(readFileSync(list, 'utf8')).toBe(content);
  expect(await verify(token)).toMatchObject({ code: 1, err: expect.stringContaining('REVOKED') });
  expect((await verify(await newToken())).code).toBe(0);
});

test.each(Object.entries(encodings))(
  'adds to a list in %s that has no final newline',
  async (_name, encode) => {
    const [first, second] = [await newToken(), await newToken()];
    writeFileSync(list, encode(`# list\njti:${readProvisioningToken(first).id}`));
    await revoke('', '--id', readProvisioningToken(second).id);
    for (const token of [first, second]) expect((await verify(token)).err).toContain('REVOKED');
  },
);

test('changes nothing if an input is not a token or the list is another kind of file', async () => {
  expect((await revoke('a secret', '-')).code).toBe(2);
  expect((await revoke('')).code).toBe(2);
  expect(existsSync(list)).toBe(false);
  writeFileSync(list, site.seed);
  expect((await revoke(await newToken(), '-')).code).toBe(2);
  expect(readFileSync(list, 'utf8')).toBe(site.seed);
});

test('token verify applies the identity patterns with --identity', async () => {
  writeFileSync(list, '');
  const token = await site.token(Date.now() / 1000, { identities: ['rack7-*'] });
  expect((await verify(token, '--identity', 'rack7-n1')).code).toBe(0);
  expect((await verify(token, '--identity', 'rack8-n1')).code).toBe(1);
});

test('takes a whole fingerprint for the file, but no abbreviation', async () => {
  const token = await newToken();
  const { fingerprint } = readProvisioningToken(token);
  expect((await revoke('', fingerprint.slice(0, 12))).code).toBe(2);
  expect((await revoke('', `sha256:${fingerprint.toUpperCase()}`)).code).toBe(0);
  expect((await verify(token)).err).toContain('REVOKED');
});

test.each([
  [['--id', 'abc'], '--id needs --revoked-tokens'],
  [['abc123'], '12 to 64 hex digits'],
])('rejects %j before it connects to the provisioner', async (words, message) => {
  expect(await slipway(['token', 'revoke', ...words])).toMatchObject({
    code: 2,
    err: expect.stringContaining(message),
  });
});
