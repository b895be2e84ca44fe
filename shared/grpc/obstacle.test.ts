import { expect, test } from 'vitest';
import { GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';
import { obstacleOf } from './obstacle.ts';

const breaker = { open: true, reason: 'HELPER_EXIT' };
const credentials = [{ name: 'jwt_signing_token', usable: false, message: 'it has expired' }];

/** Member a answers, and is the one with the fault. */
function cluster(partitions: number) {
  const members = [
    { name: 'a', partitions, status: { breakerOpen: true } },
    { name: 'b', partitions: 256 - partitions, status: { breakerOpen: false } },
  ];
  return { answeredBy: 'a', members };
}

function find(fault: object, partitions?: number) {
  const members = partitions === undefined ? {} : { cluster: cluster(partitions) };
  return obstacleOf(GetStatusResponse.fromPartial({ ready: true, ...fault, ...members }))?.message;
}

test('an open breaker stops runs, unless a member with partitions has a working helper', () => {
  const message = 'the helper fails for every node (HELPER_EXIT); see slipway status';
  expect([undefined, 256, 128, 0].map((partitions) => find({ breaker }, partitions))).toEqual([
    message,
    message,
    undefined,
    undefined,
  ]);
});

test('an unusable credential stops runs, unless its member has handed over its partitions', () => {
  const message = 'jwt_signing_token is unusable: it has expired';
  expect([undefined, 128, 0].map((partitions) => find({ credentials }, partitions))).toEqual([
    message,
    message,
    undefined,
  ]);
});
