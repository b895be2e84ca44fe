import { expect, test } from 'vitest';
import { isNamedByDefault } from './named-default.ts';

const byId = { operation: 'UPDATE', identities: ['a'], fingerprints: ['f'], force: false, followFacts: true };

test.each([
  ['update NAME', {}, true],
  ['a program that updates one node without a plan', { fingerprints: [], followFacts: undefined }, true],
  ['a filter that matches one node', { followFacts: false }, false],
  ['the same with --force', { force: true }, false],
  ['several nodes', { identities: ['a', 'b'] }, false],
  ['a reprovisioning', { operation: 'REPROVISION', fingerprints: [] }, false],
])('%s names its node: %j, %s', (_, request, expected) => {
  expect(isNamedByDefault({ ...byId, ...request })).toBe(expected);
});
