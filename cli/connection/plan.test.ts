import { expect, test } from 'vitest';
import { NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { PlanNodesResponse } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import { fetchPlan } from './plan.js';

test.each([
  ['the files', 'b-1', { revisionChanged: true, revision: 'b-1' }],
  ['only the secrets', 'a-2', { revisionChanged: false, revision: 'a-1' }],
])('reports the revision if %s change between the pages', async (_, later, expected) => {
  const planNodes = async ({ pageToken }: { pageToken: string }) =>
    PlanNodesResponse.create(
      pageToken === '' ? { revision: 'a-1', nextPageToken: 'next' } : { revision: later },
    );
  expect(await fetchPlan({ planNodes }, NodeFilter.create())).toMatchObject(expected);
});
