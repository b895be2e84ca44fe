import { expect, test } from 'vitest';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  Rollout,
  RolloutOperation,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { styledChangeResult } from './changes.ts';
import { rolloutResult } from './rollouts.ts';

const finished = { operation: RolloutOperation.UPDATE, state: RolloutState.FINISHED };

test.each<[string, Partial<Rollout>]>([
  ['running', { state: RolloutState.RUNNING, failed: 1 }],
  ['running', { state: RolloutState.STOPPING }],
  ['succeeded', { succeeded: 2, skipped: 1 }],
  ['succeeded', { operation: RolloutOperation.RESTART, skipped: 1 }],
  ['failed', { succeeded: 2, failed: 1 }],
  ['failed', { unfinished: 1, servesFailedProfile: true }],
  ['incomplete', { state: RolloutState.STOPPED, succeeded: 1 }],
  ['incomplete', { succeeded: 1, unfinished: 1, absent: 1 }],
  ['no updates', { skipped: 1 }],
])('calls a rollout %s with %o', (word, fields) => {
  expect(styledChangeResult(rolloutResult(Rollout.create({ ...finished, ...fields }))).text).toBe(word);
});

test('gives a rollout the result of its change, which can fail on a waiting machine', () => {
  const rollout = Rollout.create({ ...finished, succeeded: 2 });
  expect(rolloutResult(rollout, { result: ChangeResult.FAILED })).toBe(ChangeResult.FAILED);
});
