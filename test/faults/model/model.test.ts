// Property test: for any sequence of actions, the invariants always hold and every node is eventually
// configured. CONTRIBUTING.md explains how to run it for longer and how to replay a failure.

import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { action, siteParameters } from './action.ts';
import { assertConverges } from './convergence.ts';
import { ModelRunner } from './model-runner.ts';

const seconds = process.env.FC_SECONDS === undefined ? undefined : Number(process.env.FC_SECONDS);
const runs = Number(process.env.FC_RUNS ?? (seconds === undefined ? 20 : Number.MAX_SAFE_INTEGER));
/** A timed run explores new cases. Any other run is repeatable. */
const seed = process.env.FC_SEED ?? (seconds === undefined ? 1 : undefined);

const rejections: unknown[] = [];
const onRejection = (reason: unknown) => rejections.push(reason);

beforeAll(() => void process.on('unhandledRejection', onRejection));
afterAll(() => void process.off('unhandledRejection', onRejection));

test(
  'the invariants hold and every node is configured for any sequence of actions',
  async () => {
    await fc.assert(
      fc.property(
        siteParameters,
        fc.array(action, { maxLength: 40, size: 'max' }),
        async (parameters, actions) => {
          rejections.length = 0;
          const runner = await ModelRunner.open(parameters);
          for (const each of actions) await runner.apply(each);
          await assertConverges(runner);
          expect(rejections).toEqual([]);
        },
      ),
      {
        numRuns: runs,
        ...(seconds !== undefined && { interruptAfterTimeLimit: seconds * 1_000 }),
        ...(seed !== undefined && { seed: Number(seed) }),
        ...(process.env.FC_PATH !== undefined && { path: process.env.FC_PATH }),
      },
    );
  },
  ((seconds ?? runs * 5) + 120) * 1_000,
);
