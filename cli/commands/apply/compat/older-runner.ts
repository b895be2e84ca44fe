// Carries out a change from the command, for a site with a provisioner that is older than 0.6.0.
// Remove it when the command stops supporting those provisioners.

import { ChangeApi } from '../../../../client/change-api.ts';
import { pageSize, pagesOf } from '../../../../client/pages.ts';
import { rowMatcherOf } from '../../../../services/provisioner/offline/profiles.ts';
import {
  Change,
  type ChangeOptions,
  PlanChangeResponse,
} from '../../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { NodeFilter, NodeState } from '../../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { PlanNodesResponse } from '../../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { RevisionServiceService as revisions } from '../../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { RolloutServiceService } from '../../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { shortRevision, withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes } from '../../../command-error.ts';
import { filterOf, hasFilter } from '../../../options/node-filter.ts';
import type { ReportNodes } from '../../../presentation/text/progress.ts';
import { countLeftOut } from '../../../rollout/left-out.ts';
import type { MatchedNode } from '../../../rollout/matched-node.ts';
import { selectUpdates } from '../../../rollout/select-updates.ts';
import { findNodes, type Provisioner, startSelected } from '../../../rollout/start.ts';
import type { Terminal } from '../../../terminal.ts';
import type { Proposal } from '../proposal.ts';
import { type Approval, type ChangePlan, type ChangeRunner, type Flags, joinPages } from '../runner.ts';

export class OlderRunner implements ChangeRunner {
  readonly #provisioner: Provisioner;
  readonly #api: ChangeApi;
  readonly #flags: Flags;
  /** Prints nothing, because the review has the warnings. */
  readonly #terminal: Terminal;
  /** Listed only once, because publishing changes the result of some filters. */
  #matching: readonly MatchedNode[] | undefined;
  #updatesEnabled = true;

  constructor(provisioner: Provisioner, flags: Flags, terminal: Terminal) {
    this.#provisioner = provisioner;
    this.#api = new ChangeApi(provisioner.call);
    this.#flags = flags;
    this.#terminal = { ...terminal, err: () => {}, shownWarnings: new Set() };
  }

  async plan(proposal: Proposal, options: ChangeOptions, report: ReportNodes): Promise<ChangePlan> {
    this.#matching ??= await this.#findMatching(proposal);
    const matching = this.#matching;
    const inScope = new Set(withoutSkipped(matching, options).map(({ identity }) => identity));
    const request = {
      id: proposal.response.id,
      pageSize,
      allowRemoval: options.allowRemoval,
      force: options.force,
    };
    const fetchPage = async (pageToken: string) => {
      const { plan = PlanNodesResponse.create(), broken } = await this.#api.withCandidate(
        proposal.source,
        () => this.#provisioner.call(revisions.planCandidate, { ...request, pageToken }),
      );
      report(plan.nodes.length, plan.total);
      return { ...PlanChangeResponse.create(), plan, broken, nextPageToken: plan.nextPageToken };
    };
    const pages = [];
    for await (const page of pagesOf(fetchPage)) pages.push(page);
    const joined = joinPages(pages);
    const { nodes, updatesEnabled } = joined.plan;
    this.#updatesEnabled = updatesEnabled;
    return {
      ...joined,
      outOfScope: nodes
        .filter((node) => node.selected && !inScope.has(node.identity))
        .map(({ identity }) => identity),
      leftOut: {
        ...countLeftOut(nodes.filter((node) => !node.selected && inScope.has(node.identity))),
        unconfirmed: matching.filter(({ state }) => state !== NodeState.CONFIRMED).length,
      },
      matching: matching.length,
    };
  }

  async start(
    { proposal, options }: Approval,
    interrupt: AbortSignal,
    onStarted: (change: Change) => void,
  ): Promise<Change> {
    const flags = this.#flags;
    const change = Change.create({ revision: proposal.response.id, published: proposal.publishes });
    const late = proposal.publishes ? await this.#publish(proposal) : [];
    onStarted(change);
    if (late.length > 0)
      throw new CommandError(
        `no rollout was started, because these members have not loaded the revision, or have other values of its secrets: ${printable(late.join(', '))}; check "slipway status", and run the command again`,
      );
    if (!this.#updatesEnabled) return change;
    // Nodes may have been provisioned or updated with the previous revision since the plan.
    const names = new Set(this.#matching?.map(({ identity }) => identity));
    const current = await findNodes(this.#provisioner, filterOf({}), flags, this.#terminal);
    const matching = withoutSkipped(
      hasFilter(flags) ? current.filter(({ identity }) => names.has(identity)) : current,
      options,
    );
    const filter = NodeFilter.create({ match: flags.match ?? '' });
    const selection = await selectUpdates(
      this.#provisioner,
      { filter, matching, isOneUpdate: false, isPartial: false, flags, reuseAssessments: true },
      this.#terminal,
    );
    if (withoutSecrets(selection.revision) !== change.revision)
      throw new CommandError('no rollout was started, because someone else has published another revision');
    if (interrupt.aborted) throw new CommandError('interrupted; no rollout was started');
    if (selection.selected.length === 0) return { ...change, leftOut: selection.leftOut };
    const invocation = { name: 'update', identities: [], flags } as const;
    const rollout = await startSelected(invocation, selection, this.#provisioner.call, interrupt);
    return { ...change, leftOut: selection.leftOut, rollout: rollout.id };
  }

  stop({ rollout }: Change): Promise<unknown> {
    return this.#provisioner.call(RolloutServiceService.stopRollout, { id: rollout });
  }

  async until(change: Change): Promise<Change> {
    return change;
  }

  /** The filters on the data file apply to the candidate's. */
  async #findMatching({ candidate }: Proposal): Promise<MatchedNode[]> {
    const filter = filterOf(this.#flags);
    const matchesRow = rowMatcherOf(filter.data, candidate.set.data);
    const found = await findNodes(this.#provisioner, { ...filter, data: [] }, this.#flags, this.#terminal);
    return found.filter(({ identity }) => matchesRow(identity as Identity));
  }

  /** Returns the members that have not loaded the revision in time. */
  async #publish(proposal: Proposal): Promise<readonly string[]> {
    const { id, base, outdatedRollouts: stopRollouts } = proposal.response;
    const { commit } = proposal.candidate;
    const request = { id, base, commit, stopRollouts, isUndo: this.#flags.revision !== undefined };
    try {
      const reply = await this.#api.withCandidate(proposal.source, () =>
        this.#provisioner.call(revisions.publishRevision, request),
      );
      return reply.lateMembers;
    } catch (error) {
      if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable) throw error;
      const advice = `Revision ${shortRevision(id)} may be current, but no rollout was started. Run the command again.`;
      throw new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
    }
  }
}

function withoutSkipped(nodes: readonly MatchedNode[], { skipped }: ChangeOptions): MatchedNode[] {
  const names = new Set(skipped);
  return nodes.filter(({ identity }) => !names.has(identity));
}
