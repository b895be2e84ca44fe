import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { jwtVerify } from 'jose';
import { expect, test } from 'vitest';
import { LocalIssuer } from '../../../../test/support/issuers/local.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { readKeysFile } from './load-keys.ts';

test.each([
  [['sign', 'verify'], 'i-1'],
  [['verify'], 'i-1'],
  [['encrypt'], 'ERR_JWKS_NO_MATCHING_KEY'],
])('uses a key with the key_ops %j only if they include verify', async (operations, expected) => {
  const issuer = new LocalIssuer();
  const file = join(temporaryDirectory(), 'keys.json');
  writeFileSync(file, JSON.stringify({ keys: [{ ...issuer.jwk, key_ops: operations }] }));
  const result = await jwtVerify(await issuer.mint('i-1', 'site'), await readKeysFile(file)).then(
    ({ payload }) => payload.sub,
    (error: { code: string }) => error.code,
  );
  expect(result).toBe(expected);
});
