import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { nodeVersionProblem, oldestNode } from './node-version.ts';

test('the oldest version is the one in package.json', () => {
  expect(JSON.parse(readFileSync('package.json', 'utf8')).engines.node).toBe(`>=${oldestNode}`);
});

test.each(['22.15.0', '22.100.0', '24.0.0', '26.15.1', '100.0.0'])('accepts Node.js %s', (version) => {
  expect(nodeVersionProblem(version)).toBeUndefined();
});

test.each(['8.17.0', '20.20.2', '22.9.0', '22.14.9'])('refuses Node.js %s', (version) => {
  expect(nodeVersionProblem(version)).toBe(`Node.js ${version} is too old; Slipway needs 22.15.0 or newer`);
});
