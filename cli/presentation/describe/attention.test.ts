import { expect, test } from 'vitest';
import { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { failedProfile, failedProfileAdvice } from './attention.ts';

const undoRevision = '0123456789abcdef';

test.each([
  [{ undoRevision, undoChange: 'aaaabbbb-cccc' }, ' To revert it, run "slipway apply --undo aaaabbbb".'],
  [{}, ''],
])('advises the undo that the provisioner offers with %j', (fields, undo) => {
  expect(failedProfileAdvice(Rollout.create(fields))).toBe(failedProfile.text + undo);
});
