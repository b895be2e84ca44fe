import { expect, test } from 'vitest';
import {
  Rollout,
  RolloutEntry,
  RolloutResult,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { fromNoon, plainView } from '../../../test/support/views.js';
import { RolloutReader } from './rollout-reader.js';

test('lists an absent node separately, until the rollout runs again and replaces its entry', async () => {
  const entries = ['a', 'b'].map((identity) =>
    RolloutEntry.fromPartial({ node: { identity, result: RolloutResult.UNFINISHED, reason: 'ABSENT' } }),
  );
  let rollout = Rollout.create({
    state: RolloutState.FINISHED,
    unfinished: 2,
    absent: 2,
    catchUpUntil: fromNoon(60),
  });
  const reader = new RolloutReader({
    getRollout: async ({ offset }) => ({ rollout, entries: entries.slice(offset) }),
    getChange: async () => ({ change: undefined }),
  });
  expect(await reader.read('r1', plainView)).toMatchObject({
    state: { text: 'Finished with absent nodes' },
    next: 'cancel',
    absent: [{ identity: 'a' }, { identity: 'b' }],
    failures: [],
    moreFailures: 0,
  });

  entries.push(RolloutEntry.fromPartial({ node: { identity: 'a', result: RolloutResult.SUCCEEDED } }));
  rollout = { ...rollout, state: RolloutState.RUNNING, unfinished: 1, absent: 1 };
  expect(await reader.read('r1', plainView)).toMatchObject({
    next: 'stop',
    absent: [{ identity: 'b' }],
    latest: [{ identity: 'a' }],
  });
});
