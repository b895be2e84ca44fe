// Defines the test suites as vitest projects. test/check/main.ts groups them into tiers.

import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';

/** Tests of the wire contracts, the test vectors and the manual. */
const contractTests = [
  'test/integration/*-contract.test.ts',
  'test/integration/manual*.test.ts',
  'test/vectors/**/*.test.ts',
];

/** These tests are beside their source, but take too long for `npm test`. */
const slowUnitTests = ['{services,shared,client,cli}/**/*.slow.test.ts'];

/** Runs `npm run demo`, which may rebuild dist/, so no other test may run at the same time. */
const smokeTest = 'test/e2e/smoke.test.ts';

const serial = { fileParallelism: false };

/** Skips the process per file, which takes longer than the tests. Only for tests that leave no global state. */
const sharedProcess = { isolate: false };

/** The default timeouts only catch hangs. They are long so that tests pass on a busy machine. */
function project(
  name: string,
  include: string[],
  { exclude = [], ...options }: NonNullable<TestProjectInlineConfiguration['test']> = {},
): TestProjectInlineConfiguration {
  return {
    test: {
      name,
      include,
      exclude: ['**/node_modules/**', '**/dist/**', ...exclude],
      setupFiles: ['test/support/isolate-contexts.ts'],
      tags: [{ name: 'extended', description: 'Left out of the gate, even if its file is listed.' }],
      testTimeout: 180_000,
      hookTimeout: 180_000,
      expect: { poll: { timeout: 60_000 } },
      // The summary of test/check shows only an assertion's message, which by default reads "[ Array(1) ]".
      chaiConfig: { truncateThreshold: 1_000 },
      ...options,
    },
  };
}

export default defineConfig({
  test: {
    // By default vitest leaves one core unused, which is half of a two-core machine.
    maxWorkers: '100%',
    projects: [
      project(
        'unit',
        ['{services,shared,client,cli}/**/*.test.ts', 'test/{support,check,bench,docs}/**/*.test.ts'],
        {
          ...sharedProcess,
          exclude: slowUnitTests,
        },
      ),
      project('slow-unit', slowUnitTests, sharedProcess),
      project('matrix', ['test/faults/{matrix,model}/**/*.test.ts'], sharedProcess),
      project('contract', contractTests),
      project('smoke', [smokeTest], { ...serial, testTimeout: 300_000 }),
      project('integration', ['test/integration/**/*.test.ts'], { exclude: contractTests }),
      project('e2e', ['test/e2e/**/*.test.ts'], { exclude: [smokeTest] }),
      project('faults', ['test/faults/{processes,sites}/**/*.test.ts'], { testTimeout: 300_000 }),
      project('fleets', ['test/fleets/**/*.test.ts'], { testTimeout: 600_000 }),
      project('cluster', ['test/cluster/**/*.test.ts'], { testTimeout: 600_000 }),
      project('browser', ['test/browser/**/*.test.ts']),
      project('package', ['test/package/**/*.test.ts'], {
        ...serial,
        testTimeout: 600_000,
        hookTimeout: 600_000,
      }),
      project('machine', ['test/machine/**/*.test.ts'], {
        ...serial,
        testTimeout: 300_000,
        hookTimeout: 900_000,
      }),
      project('vm', ['test/vm/**/*.test.ts'], { ...serial, testTimeout: 1_800_000 }),
      project('containers', ['test/containers/**/*.test.ts'], {
        ...serial,
        testTimeout: 900_000,
        hookTimeout: 900_000,
      }),
    ],
  },
});
