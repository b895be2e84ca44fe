import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Enrolment } from '../../shared/agent/state/node-key.ts';
import { SiteKeys } from '../../test/support/site-keys.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { readCredentials } from './credentials.ts';

const enrolment = { site: 'lab', isBound: true, caSha256: 'a'.repeat(64), caKeySha256: '' };

function read(token: string | undefined, enrolled?: Enrolment, warnings: string[] = []) {
  const path = join(temporaryDirectory(), 'token.jwt');
  if (token !== undefined) writeFileSync(path, token, { mode: 0o600 });
  return readCredentials(
    { jwt_file: path, ca: undefined },
    Date.now(),
    (line) => warnings.push(line),
    enrolled,
  );
}

test.each([undefined, '', ' \r\n'])('only an enrolled node starts if its token is %j', async (token) => {
  expect(await read(token, enrolment)).toMatchObject({
    token: undefined,
    pin: { caSha256: enrolment.caSha256 },
  });
  await expect(read(token)).rejects.toThrow('needs a provisioning token');
});

test('an enrolled node reports a damaged token, and needs a CA if none is pinned', async () => {
  await expect(read('junk', enrolment)).rejects.toThrow('does not contain a provisioning token');
  await expect(read(undefined, { ...enrolment, caSha256: '' })).rejects.toThrow('ca: is required');
});

test('warns of an expired token only until the name is bound', async () => {
  const token = await new SiteKeys().token(1_600_000_000, {
    expiresAt: 1_600_000_001,
    caSha256: enrolment.caSha256,
  });
  const warnings: string[] = [];
  await read(token, enrolment, warnings);
  expect(warnings).toEqual([]);
  await read(token, { ...enrolment, isBound: false }, warnings);
  expect(warnings).toEqual([expect.stringContaining('expired')]);
});
