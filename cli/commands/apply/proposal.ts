// Proposes a candidate to the provisioner, plans it and publishes it.

import { pageSize, pagesOf } from '../../../client/pages.js';
import type { Bundle } from '../../../services/provisioner/offline/profiles.js';
import { PlanNodesResponse } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import {
  type BrokenNode,
  type ProposeRevisionResponse,
  type PublishRevisionRequest,
  type PublishRevisionResponse,
  RevisionServiceService as revisions,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { CommandError, exitCodes } from '../../command-error.js';
import type { Connection } from '../../connection/connect.js';
import type { PlanOptions } from '../../connection/plan.js';
import type { ReportNodes } from '../../presentation/text/progress.js';

export interface CandidatePlan {
  /** Covers every confirmed node. */
  readonly plan: PlanNodesResponse;
  readonly broken: readonly BrokenNode[];
}

type Call = Connection<unknown>['call'];

/** Methods reject with a CommandError. */
export class Proposal {
  /** The provisioner's first answer, on which the review rests. */
  readonly response: ProposeRevisionResponse;
  readonly #call: Call;
  readonly #bundle: Bundle;

  static async open(call: Call, bundle: Bundle): Promise<Proposal> {
    return new Proposal(call, bundle, await propose(call, bundle));
  }

  private constructor(call: Call, bundle: Bundle, response: ProposeRevisionResponse) {
    this.#call = call;
    this.#bundle = bundle;
    this.response = response;
  }

  async plan(
    { allowRemoval = false, force = false }: PlanOptions,
    report: ReportNodes,
  ): Promise<CandidatePlan> {
    const request = { id: this.response.id, pageSize, allowRemoval, force };
    const fetchPage = async (pageToken: string) => {
      const { plan = PlanNodesResponse.create(), broken } = await this.#withCandidate(() =>
        this.#call(revisions.planCandidate, { ...request, pageToken }),
      );
      report(plan.nodes.length, plan.total);
      return { ...plan, broken };
    };
    const pages = [];
    for await (const page of pagesOf(fetchPage)) pages.push(page);
    const last = pages.at(-1) ?? PlanNodesResponse.create();
    return {
      plan: { ...last, nodes: pages.flatMap(({ nodes }) => nodes) },
      broken: pages.flatMap(({ broken }) => broken),
    };
  }

  async publish(origin: Pick<PublishRevisionRequest, 'commit' | 'isUndo'>): Promise<PublishRevisionResponse> {
    const { id, base, outdatedRollouts: stopRollouts } = this.response;
    try {
      return await this.#withCandidate(() =>
        this.#call(revisions.publishRevision, { ...origin, id, base, stopRollouts }),
      );
    } catch (error) {
      if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable) throw error;
      const advice = `Revision ${shortRevision(id)} may be current, but no rollout was started. Run the command again.`;
      throw new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
    }
  }

  /** A member forgets a candidate after a while, and a reconnection can reach another member. */
  async #withCandidate<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const cause = error instanceof CommandError && error.cause;
      if (!(cause instanceof RpcError) || cause.reason !== 'CANDIDATE_UNKNOWN') throw error;
      await propose(this.#call, this.#bundle);
      return await work();
    }
  }
}

function propose(call: Call, { profilesFile, files }: Bundle): Promise<ProposeRevisionResponse> {
  return call(revisions.proposeRevision, { files: { profilesFile, files: [...files] } });
}
