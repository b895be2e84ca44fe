import { expect, test } from 'vitest';
import { SiteKeys } from '../../test/support/site-keys.ts';
import { readProvisioningToken } from './provisioning-token.ts';

const keys = new SiteKeys();
const now = 1_900_000_000;
const unlimited = { isLimited: false, maxUses: undefined, requiresApproval: false, isRebindable: false };

test.each([
  [{}, {}, 'choria_provisioning'],
  [{ isRebindable: true }, { isRebindable: true }, 'choria_provisioning'],
  [{ maxUses: 5 }, { isLimited: true, maxUses: 5 }, 'slipway_enrolment'],
  [{ extensions: { slipway_max_uses: 2 } }, { isLimited: true, maxUses: 2 }, 'slipway_enrolment'],
  [{ requiresApproval: true }, { isLimited: true, requiresApproval: true }, 'slipway_enrolment'],
])('a token minted with %j has the claims %j and the purpose %s', async (options, claims, purpose) => {
  const token = await keys.token(now, options);
  expect(await keys.verifier().verify(token, now)).toMatchObject({ ...unlimited, ...claims });
  const payload = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
  expect(payload).toMatchObject({ purpose, sub: purpose });
});

test.each([
  ...[0, -1, 1.5, '5', 1_000_001].map((uses) => ({ slipway_max_uses: uses })),
  { slipway_require_approval: 'false' },
  { slipway_rebindable: 1 },
])('refuses the extensions %j', async (extensions) => {
  const token = await keys.token(now, { extensions });
  expect(() => readProvisioningToken(token)).toThrow(expect.objectContaining({ fault: 'CLAIM' }));
});
