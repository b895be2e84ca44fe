import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { nodeVersionProblem, oldestNode } from './node-version.ts';

test('the oldest version is the one in package.json', () => {
  expect(JSON.parse(readFileSync('package.json', 'utf8')).engines.node).toBe(`>=${oldestNode}`);
});

test.each(['26.13.0', '26.100.0', '27.0.0', '100.0.0'])('accepts Node.js %s', (version) => {
  expect(nodeVersionProblem(version)).toBeUndefined();
});

test.each(['8.17.0', '24.24.0', '26.9.0', '26.12.9'])('refuses Node.js %s', (version) => {
  expect(nodeVersionProblem(version)).toBe(`Node.js ${version} is too old; Slipway needs 26.13.0 or newer`);
});
