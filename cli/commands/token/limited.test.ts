import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { parseEphemeral } from '../../options/token.ts';

const now = new Date('2026-12-01T00:00:00Z');
const inDays = (days: number) => now.getTime() / 1000 + days * 86_400;

async function create(flags: string) {
  const folder = testFolder();
  const [file, seed] = [join(folder, 'token.jwt'), join(folder, 'site.seed')];
  await slipway(['keys', 'new', seed]);
  const args = ['token', 'provisioning', file, '--signing-key', seed, ...flags.split(' ')];
  return { file, ...(await slipway(args, { now })) };
}

test.each([
  ['--uses 5', { maxUses: 5, expiresAt: inDays(1) }],
  ['--require-approval', { requiresApproval: true, maxUses: undefined, expiresAt: inDays(1) }],
  ['--uses 1 --validity 30d', { maxUses: 1, expiresAt: inDays(30) }],
  ['--uses 1 --validity never', { maxUses: 1, expiresAt: undefined }],
  ['--rebindable --identity n*', { isRebindable: true, isLimited: false, expiresAt: inDays(365) }],
  ['--ephemeral 90m', { ephemeralSeconds: 5_400, isLimited: false, expiresAt: inDays(365) }],
  ['--ephemeral 365d --uses 1', { ephemeralSeconds: 31_536_000, maxUses: 1 }],
])('%s creates a token with %j', async (flags, expected) => {
  const { file, code, out } = await create(flags);
  expect(code).toBe(0);
  const claims = readProvisioningToken(readFileSync(file, 'utf8').trim());
  expect(claims).toMatchObject(expected);
  expect(out.includes(`fingerprint: ${claims.fingerprint}`)).toBe(claims.isLimited);
});

test.each([
  ['--uses 0', '--uses'],
  ['--uses 1.5', '--uses'],
  ['--uses 1000001', '--uses'],
  ['--rebindable', 'needs --identity'],
  ['--ephemeral 59s', 'from 1m to 365d'],
  ['--ephemeral 366d', 'from 1m to 365d'],
  ['--ephemeral never', 'from 1m to 365d'],
  ['--ephemeral soon', '--ephemeral'],
  ['--extensions {"slipway_ephemeral_seconds":"1h"}', 'a whole number from 60 to 31536000'],
])('%s is refused, and nothing is written', async (flags, message) => {
  const { file, code, err } = await create(flags);
  expect({ code, isWritten: existsSync(file) }).toEqual({ code: 2, isWritten: false });
  expect(err).toContain(message);
});

test('--ephemeral accepts its lower bound, and rounds down to seconds', () => {
  expect(['1m', '60.9s'].map(parseEphemeral)).toEqual([60, 60]);
});
