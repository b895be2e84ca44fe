import { expect, test } from 'vitest';
import { ListNodeRecordsResponse, NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { UpdateState } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import { PlanNodesResponse, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { failedElsewhere, fetchPlan, type PlanApi } from './plan.ts';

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

/** The site's only other node has an update, which is in the next of `states` at each read. */
function siteWithUpdate(...states: UpdateState[]): Pick<PlanApi, 'listNodeRecords'> {
  return {
    async listNodeRecords({ filter }) {
      const state = states.shift() ?? UpdateState.UNSPECIFIED;
      const finding = state === UpdateState.SENT ? 'UPDATE_UNCONFIRMED' : 'UPDATE_FAILED';
      const records = filter?.findings.includes(finding) ? [{ identity: 'other', update: { state } }] : [];
      return ListNodeRecordsResponse.create({ records, appliedFilters: ['profiles', 'findings'] });
    },
  };
}

const planWith = (result: PlanResult) =>
  PlanNodesResponse.create({ nodes: [{ identity: 'n1', profile: 'web', result }] });

test.each([
  ['CHANGED', ['other']],
  ['UNKNOWN', ['other']],
  ['UNCHANGED', []],
] as const)('finds a failed update elsewhere for a node that is %s: %j', async (result, expected) => {
  const site = siteWithUpdate(UpdateState.FAILED, UpdateState.FAILED);
  expect(await failedElsewhere(site, planWith(PlanResult[result]))).toEqual(expected);
});

test('finds an update that fails between the two reads', async () => {
  const site = siteWithUpdate(UpdateState.SENT, UpdateState.FAILED);
  expect(await failedElsewhere(site, planWith(PlanResult.CHANGED))).toEqual(['other']);
});
