import { expect, test } from 'vitest';
import { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { plainView } from '../../../test/support/views.ts';
import { unexplainedRefusals } from './refusals.ts';

const nodeKey = 'SHA256:bbXpuKG6zhzdmnxq256TlqzFBzRl2f6OOg722cYNbU8';

function shownAfterSighting(reason: string, boundKey?: string): number {
  const response = GetHostResponse.create({
    host: { lastSightedAt: new Date(2_000) },
    refusals: { refusals: [{ reason, nodeKey, lastAt: new Date(1_000) }] },
    binding: boundKey === undefined ? undefined : { nodeKey: boundKey },
  });
  return unexplainedRefusals(response, [], plainView).length;
}

test.each(['APPROVAL_REQUIRED', 'ENROLMENT_CLOSED', 'KEY_MISMATCH', 'NAME_CONTESTED', 'TOKEN_EXHAUSTED'])(
  '%s outlasts a sighting, until the name is bound to the key',
  (reason) => {
    expect([shownAfterSighting(reason), shownAfterSighting(reason, nodeKey)]).toEqual([1, 0]);
  },
);

test('a sighting makes a refusal of the token obsolete', () => {
  expect(shownAfterSighting('TOKEN_INVALID')).toBe(0);
});
