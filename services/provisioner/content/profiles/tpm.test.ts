import { expect, test } from 'vitest';
import { identity } from '../../../../test/support/node-events.ts';
import { loaded } from '../../../../test/support/profiles.ts';
import type { VerifiedTpm } from '../../model/tpm.ts';
import { evaluateProfiles } from './profile-set.ts';

test('a profile matches on the TPM, and can render its hash', async () => {
  const { set } = await loaded(`profiles:
  - { name: certified, match: { tpm: { certified: true } }, defer: "{{ tpm.ek_sha256 }}" }
  - { name: listed, match: { tpm: { ek_sha256: "*" } }, defer: listed }
`);
  const messageFor = (tpm: VerifiedTpm | null) =>
    evaluateProfiles(set, { identity: identity('n1'), inventory: { factsJson: '' }, labels: {}, tpm })?.reply
      .msg;
  expect(messageFor({ ekSha256: 'ab', certified: true })).toBe('ab');
  expect(messageFor({ ekSha256: 'ab', certified: false })).toBe('listed');
  expect(messageFor(null)).toBeUndefined();
});
