// Runs the connection faults of the matrix against nodes that call home. A dropped request or reply then cuts the
// node's whole stream, and killing discovery breaks every tunnel. The outcomes must be those of a lost connection.

import { expect, test } from 'vitest';
import { runLocalSteps } from './local-steps.js';
import { leftoversOf, resultsOf } from './node-results.js';
import { runRpcSteps } from './rpc-steps.js';
import { cellOf, type Variant } from './variants.js';

const swarm = ['--call-home', '--streams-per-connection', '1'];

const variants: readonly Variant[] = [
  { name: 'the stream is cut before the node gets the request', fault: 'lost request', call: 'drop-request' },
  { name: 'the stream is cut before the reply', fault: 'lost reply', call: 'drop-reply' },
  {
    name: 'discovery is killed before the node handles the request',
    fault: 'lost request',
    call: 'hang',
    disruption: 'KILL_DISCOVERY',
  },
  {
    name: 'discovery is killed before the reply',
    fault: 'lost reply',
    call: 'hang-after',
    disruption: 'KILL_DISCOVERY',
  },
];

test.for(variants)('each call has the outcome of a lost connection if $name', async (variant) => {
  const scenarios = await runRpcSteps({ ...variant, swarm });
  for (const scenario of scenarios) {
    for (const { step, actual, problems, log } of await resultsOf(scenario)) {
      expect
        .soft({ step, ...actual, problems }, log)
        .toEqual({ step, ...cellOf(variant, step), problems: [] });
    }
    expect(await leftoversOf(scenario)).toEqual([]);
    if (variant.disruption !== undefined) continue;
    const samples = await scenario.stack.metrics('discovery');
    expect(samples?.sum('slipway_discovery_streams_lost_total')).toBe(scenario.steps.length);
  }
});

test('a run is unaffected if discovery is killed while the run waits for the helper or for credentials', async () => {
  const variant: Variant = { name: '', fault: 'discovery crash', call: '', swarm };
  const scenario = await runLocalSteps(variant, 'KILL_DISCOVERY');
  for (const { step, actual, problems, log } of await resultsOf(scenario)) {
    expect({ step, ...actual, problems }, log).toEqual({ step, ...cellOf(variant, step), problems: [] });
  }
});
