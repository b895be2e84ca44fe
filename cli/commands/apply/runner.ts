// Plans and follows a change that the provisioner stores and carries out.

import { randomUUID } from 'node:crypto';
import { ChangeApi, hasReason, UncertainChangeError, type WaitOptions } from '../../../client/change-api.ts';
import {
  ApplyChangeRequest,
  type Change,
  type ChangeOptions,
  type LeftOutCounts,
  type PlanChangeResponse,
  type ReviewedNodes,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { FleetServiceService, NodeFilter } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { PlanNodesResponse } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { maxRolloutRequestBytes } from '../../../shared/model/rollout-limits.ts';
import { CommandError } from '../../command-error.ts';
import type { Call } from '../../connection/call.ts';
import type { ReportNodes } from '../../presentation/text/progress.ts';
import { sumLeftOut } from '../../rollout/left-out.ts';
import { type Provisioner, waitMsOf } from '../../rollout/start.ts';
import type { Terminal } from '../../terminal.ts';
import { type Flags, titleOf } from './flags.ts';
import type { Proposal } from './proposal.ts';

/** One run of the command. */
export interface Context {
  readonly flags: Flags;
  readonly args: readonly string[];
  readonly provisioner: Provisioner;
  readonly terminal: Terminal;
  readonly runner: ChangeRunner;
}

/** All pages of a change's plan. */
export interface ChangePlan extends PlanChangeResponse {
  readonly plan: PlanNodesResponse;
  readonly leftOut: LeftOutCounts;
}

/** What the admin has agreed to. */
interface Approval {
  readonly proposal: Proposal;
  readonly options: ChangeOptions;
  readonly reviewed: ReviewedNodes;
}

type Signals = Pick<WaitOptions, 'interrupt' | 'leave'>;

/** The limit of the reviewed nodes. */
const maxListedNodes = 100_000;

/** Methods reject with a CommandError. */
export class ChangeRunner {
  readonly #call: Call;
  readonly #api: ChangeApi;
  readonly #flags: Flags;
  readonly #terminal: Terminal;

  constructor(call: Call, flags: Flags, terminal: Terminal) {
    this.#terminal = terminal;
    this.#call = call;
    this.#api = new ChangeApi(call);
    this.#flags = flags;
  }

  async plan(proposal: Proposal, options: ChangeOptions, report: ReportNodes): Promise<ChangePlan> {
    const { health, findings } = options.filter ?? NodeFilter.create();
    // With these filters, the connection repeats this call until the provisioner has assessed every node.
    if (health.length + findings.length > 0)
      await this.#call(FleetServiceService.getFleetTotals, {
        filter: NodeFilter.create({ health, findings }),
      });
    const request = { revision: proposal.response.id, options, full: this.#flags.full === true };
    const pages = [];
    for await (const page of this.#api.plan(proposal.source, request)) {
      pages.push(page);
      report((page.plan?.nodes.length ?? 0) + page.omitted, page.plan?.total);
    }
    return joinPages(pages);
  }

  /**
   * Applies the proposal, and returns once the change has selected its nodes or has ended.
   *
   * @param interrupt stops the change when it is aborted
   * @param onStarted is called once the revision is current
   */
  async start(
    approval: Approval,
    interrupt: AbortSignal,
    onStarted: (change: Change) => void,
  ): Promise<Change> {
    const request = requestOf(approval, this.#flags);
    if (request.reviewed === undefined)
      this.#terminal.err(
        'warning: the review has too many nodes to send, so the change updates every outdated node in its scope\n',
      );
    const wait = { maxOutageMs: waitMsOf(this.#flags), interrupt };
    const change = await this.#api.apply(approval.proposal.source, request, wait).catch((error: unknown) => {
      if (error instanceof UncertainChangeError)
        throw withAdvice(
          error.cause,
          `If the provisioner has received change ${shortChange(request.id)}, it continues.`,
        );
      if (!interrupt.aborted || !hasReason(error, 'CHANGE_NOT_FOUND')) throw error;
      throw new CommandError('interrupted; "slipway profiles history" shows whether the change has started');
    });
    onStarted(change);
    return await this.until(change, hasSelected, { interrupt });
  }

  stop({ id }: Change): Promise<unknown> {
    return this.#api.stop(id);
  }

  /** Polls the change until `isDone` accepts it. Retries an outage for up to --wait, because it may be a restart. */
  async until({ id }: Change, isDone: (change: Change) => boolean, signals: Signals): Promise<Change> {
    try {
      return await this.#api.until(id, isDone, { maxOutageMs: waitMsOf(this.#flags), ...signals });
    } catch (error) {
      throw withAdvice(error, `Change ${shortChange(id)} continues in the provisioner.`);
    }
  }
}

/** Returns true once a change has a rollout, waits only for machines, or has ended. */
export function hasSelected({ rollout, machines, active }: Change): boolean {
  return rollout !== '' || Boolean(machines?.awaited) || !active;
}

/** Omits the reviewed nodes if the provisioner would refuse so many. It then selects the nodes by the scope alone. */
function requestOf({ proposal, options, reviewed }: Approval, flags: Flags): ApplyChangeRequest {
  const { id: revision, base } = proposal.response;
  const { commit, author } = proposal.candidate;
  const isUndo = flags.revision !== undefined;
  const request = {
    id: randomUUID(),
    revision,
    base,
    commit,
    isUndo,
    options,
    title: titleOf(proposal, flags),
    author,
  };
  if (reviewed.identities.length > maxListedNodes) return request;
  const limited = { ...request, reviewed };
  return ApplyChangeRequest.encode(limited).finish().length > maxRolloutRequestBytes ? request : limited;
}

function withAdvice(error: unknown, state: string): unknown {
  if (!(error instanceof CommandError)) return error;
  const advice = `${state} To see its result, run "slipway profiles history".`;
  return new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
}

/** Joins the lists of the pages, and adds up their numbers. */
function joinPages(pages: readonly PlanChangeResponse[]): ChangePlan {
  const last = pages.at(-1)?.plan ?? PlanNodesResponse.create();
  return {
    plan: { ...last, nodes: pages.flatMap(({ plan }) => plan?.nodes ?? []) },
    omitted: pages.reduce((sum, { omitted }) => sum + omitted, 0),
    broken: pages.flatMap(({ broken }) => broken),
    outOfScope: pages.flatMap(({ outOfScope }) => outOfScope),
    withFindings: pages.flatMap(({ withFindings }) => withFindings),
    admitted: pages.flatMap(({ admitted }) => admitted),
    booting: pages.flatMap(({ booting }) => booting),
    leftOut: sumLeftOut(pages.map(({ leftOut }) => leftOut)),
    matching: pages.reduce((sum, { matching }) => sum + matching, 0),
    plannedAt: pages[0]?.plannedAt,
  };
}
