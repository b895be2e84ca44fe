import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../files/project-root.ts';
import { nextStepLines } from './next-steps.ts';

const root = projectRoot();

test('suggests npm scripts and relative paths in a checkout', () => {
  expect(nextStepLines('npm run demo --', root, root)).toEqual([
    'try next:',
    '  watch a fleet in the dashboard  npm run demo -- --ui',
    '  rehearse the example site       npm run demo -- --profiles examples/site',
    '  provision a real server         read docs/tutorial.md',
  ]);
});

test("suggests the installed command, with the package's paths, in another directory", () => {
  const text = nextStepLines('slipway demo', root, join(root, 'cli')).join('\n');
  expect(text).toContain('slipway demo --ui');
  expect(text).toMatch(/slipway demo --profiles '?\/.*\/examples\/site/);
  expect(text).toMatch(/read '?\/.*\/docs\/tutorial\.md/);
});

test('suggests no path that the installation lacks', () => {
  expect(nextStepLines('slipway demo', join(root, 'cli'), root).slice(2)).toEqual([
    '  provision a real server         read docs/tutorial.md in the Slipway package',
  ]);
});
