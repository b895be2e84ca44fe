import { expect, it } from 'vitest';
import {
  type ListNodeRecordsRequest,
  ListNodeRecordsResponse,
  NodeState,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  type PlanNodesRequest,
  PlanNodesResponse,
  PlanResult,
} from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { GetStatusResponse } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  type UploadRolloutRequest,
  UploadRolloutResponse,
} from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { answering, startFakeServices } from '../../test/support/fakes/fake-provisioner.ts';
import { slipway } from '../../test/support/fakes/fake-terminal.ts';

const total = 201_000;

function pageAt({ pageToken }: ListNodeRecordsRequest | PlanNodesRequest) {
  const first = Number(pageToken);
  const nodes = Array.from({ length: 1_000 }, (_, index) => ({
    identity: `n${100_000 + first + index}`,
    fingerprint: `f${100_000 + first + index}`,
    state: NodeState.CONFIRMED,
    result: PlanResult.CHANGED,
    selected: true,
  }));
  const nextPageToken = first + 1_000 < total ? String(first + 1_000) : '';
  return { nodes, records: nodes, nextPageToken, updatesEnabled: true };
}

it('uploads a large selection in parts', { timeout: 300_000 }, async () => {
  const upload = answering((_: UploadRolloutRequest) =>
    UploadRolloutResponse.create({ id: 'r1', rollout: { id: 'r1' } }),
  );
  const status = GetStatusResponse.create();
  const { address } = await startFakeServices({
    provisioner: { getStatus: answering(() => status).handler },
    fleet: {
      listNodeRecords: answering((request: ListNodeRecordsRequest) =>
        ListNodeRecordsResponse.create(pageAt(request)),
      ).handler,
    },
    plan: {
      planNodes: answering((request: PlanNodesRequest) => PlanNodesResponse.create(pageAt(request))).handler,
    },
    rollouts: { uploadRollout: upload.handler },
  });
  const result = await slipway([
    'update',
    '--all',
    '--yes',
    '--detach',
    '--insecure',
    '--provisioner',
    address,
  ]);
  expect(result).toMatchObject({ code: 0, out: 'r1\n' });
  expect(upload.requests).toHaveLength(21);
  const { part, ...last } = upload.requests.at(-1) ?? expect.fail();
  expect(last).toEqual({ id: 'r1', nodes: total, offset: 200_000 });
  expect([part?.identities[0], part?.fingerprints[0]]).toEqual(['n300000', 'f300000']);
});
