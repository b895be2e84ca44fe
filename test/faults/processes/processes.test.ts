// Runs the fault matrix with real discovery, provisioner and mock node processes, over TLS on loopback.

import { describe, expect, test } from 'vitest';
import { cellName, faults, steps } from '../table.ts';
import { runLocalSteps } from './local-steps.ts';
import { leftoversOf, type NodeResult, resultsOf } from './node-results.ts';
import { runRpcSteps } from './rpc-steps.ts';
import type { Scenario } from './scenario.ts';
import { cellOf, processCellText, stepsOf, type Variant, variants } from './variants.ts';

interface Column {
  readonly results: readonly NodeResult[];
  readonly leftovers: readonly string[];
}

/** The gate crashes each of the three programs, and loses a reply on each route. The simulation covers every fault. */
const gateTitles = [
  'provisioner crash',
  'node crash, before it handles the call',
  'lost reply',
  'lost reply, from a dialled node',
  'lost reply, discovery is killed',
];

for (const variant of variants) {
  const { fault, name } = variant;
  const title = name === '' ? fault : `${fault}, ${name}`;
  describe(title, { tags: gateTitles.includes(title) ? [] : ['extended'] }, () => {
    const column = once(() => run(variant));

    for (const step of stepsOf(variant)) {
      const cell = cellOf(variant, step);
      const { orFirst, ...expected } = cell;
      const first = [expected.first, ...(orFirst === undefined ? [] : [orFirst])];
      const detail = name === '' ? '' : `${name}: `;
      test(`${cellName(step, fault)}: ${detail}${processCellText(cell)}; ${expected.end}`, async () => {
        const result = (await column()).results.find((each) => each.step === step);
        expect(result?.actual, result?.log).toEqual({ ...expected, first: expect.toBeOneOf(first) });
        expect(result?.problems, result?.log).toEqual([]);
      });
    }

    test('leaves no helper running, and the metrics match the log', async () => {
      expect((await column()).leftovers).toEqual([]);
    });
  });
}

test('the variants cover every cell of the matrix, except ISSUE_CERTIFICATES', () => {
  const covered = new Set(
    variants.flatMap((variant) => stepsOf(variant).map((step) => cellName(step, variant.fault))),
  );
  expect(covered.size).toBe((steps.length - 1) * faults.length);
});

/** Runs a whole column of the matrix. The column's tests share the result. */
async function run(variant: Variant): Promise<Column> {
  const runs: Promise<Scenario[]>[] = [runRpcSteps(variant)];
  if (variant.local !== undefined)
    runs.push(runLocalSteps(variant, variant.local).then((scenario) => [scenario]));
  const scenarios = (await Promise.all(runs)).flat();
  if (variant.call.startsWith('drop-') && variant.route === undefined) {
    // These faults cut the whole stream of a node that calls home, and must affect no other stream.
    const [scenario] = scenarios;
    const samples = await scenario?.stack.metrics('discovery');
    expect(samples?.sum('slipway_discovery_streams_lost_total')).toBe(scenario?.steps.length ?? 0);
  }
  return {
    results: (await Promise.all(scenarios.map(resultsOf))).flat(),
    leftovers: (await Promise.all(scenarios.map(leftoversOf))).flat(),
  };
}

function once<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => {
    made ??= make();
    return made;
  };
}
