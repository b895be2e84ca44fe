import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { gateFiles } from './gate.js';

// vitest ignores a path that matches nothing, and runs every file of a folder.
test('each entry of the gate is one existing test file', () => {
  expect(gateFiles()).toContain('test/e2e/smoke.test.ts');
  expect(gateFiles().filter((path) => !path.endsWith('.test.ts') || !existsSync(path))).toEqual([]);
});
