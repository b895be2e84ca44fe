import { expect, test } from 'vitest';
import { PlanNodesResponse, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { planView } from './plan.ts';

test('shows a frozen node with its reason, and not as a failure', () => {
  const node = { result: PlanResult.DEFERRED, leftOutReason: 'FROZEN', reason: 'DEFERRED', message: 'audit' };
  const plan = {
    ...PlanNodesResponse.create({ nodes: [{ identity: 'db-1', ...node }] }),
    revisionChanged: false,
    failedElsewhere: [],
    filterWarnings: [],
  };
  expect(planView('p1', plan, fromNoon(0), plainView)).toMatchObject({
    groups: [{ result: { text: 'Frozen', tone: 'neutral' }, messages: ['Reason: audit'] }],
    selected: 0,
    warning: '',
  });
});
