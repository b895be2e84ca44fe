import { expect, test } from 'vitest';
import { GetStatusResponse } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { obstacleOf } from './obstacle.js';

const breaker = { open: true, reason: 'HELPER_EXITED' };
const credentials = [{ name: 'jwt_signing_token', usable: false, message: 'it has expired' }];

/** Member a answers, and is the one with the fault. */
function cluster(partitions: number) {
  const members = [
    { name: 'a', partitions, status: { breakerOpen: true } },
    { name: 'b', partitions: 256 - partitions, status: { breakerOpen: false } },
  ];
  return { answeredBy: 'a', members };
}

test.each([
  [{ breaker }, 'the helper fails for every node (HELPER_EXITED); see slipway status'],
  [{ credentials }, 'jwt_signing_token is unusable: it has expired'],
])('%j stops runs, unless its member has handed over its partitions', (fault, message) => {
  const find = (changes = {}) =>
    obstacleOf(GetStatusResponse.fromPartial({ ready: true, ...fault, ...changes }))?.message;
  expect([find(), find({ cluster: cluster(128) }), find({ cluster: cluster(0) })]).toEqual([
    message,
    message,
    undefined,
  ]);
});
