import { expect, it } from 'vitest';
import { GetFleetTotalsResponse, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { plainView } from '../../test/support/views.js';
import { totalsLines } from './lines.js';

function linesFor(failed: number): string[] {
  const states = [
    { state: NodeState.RUNNING, count: 28 - failed },
    { state: NodeState.FAILED, count: failed },
  ];
  const reasons = [
    { reason: 'UNREACHABLE', count: 21 },
    { reason: 'HELPER_EXIT', count: 7 },
  ];
  return totalsLines(GetFleetTotalsResponse.fromPartial({ total: 28, states, reasons }), plainView);
}

it('explains the counts by reason only if they exceed the failed nodes', () => {
  expect(linesFor(18).at(-1)).toBe('  (18 failed and 10 being retried)');
  expect(linesFor(28).at(-1)).toContain('HELPER_EXIT');
});
