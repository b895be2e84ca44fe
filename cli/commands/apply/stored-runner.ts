// Plans and follows a change that the provisioner stores and carries out.

import { randomUUID } from 'node:crypto';
import { ChangeApi, hasReason, UncertainChangeError } from '../../../client/change-api.ts';
import {
  ApplyChangeRequest,
  type Change,
  type ChangeOptions,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { FleetServiceService, NodeFilter } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { maxRolloutRequestBytes } from '../../../shared/model/rollout-limits.ts';
import { CommandError } from '../../command-error.ts';
import type { ReportNodes } from '../../presentation/text/progress.ts';
import type { Call } from '../../rollout/follow.ts';
import { waitMsOf } from '../../rollout/start.ts';
import type { Terminal } from '../../terminal.ts';
import type { Proposal } from './proposal.ts';
import {
  type Approval,
  type ChangePlan,
  type ChangeRunner,
  type Flags,
  joinPages,
  maxListedNodes,
  type Signals,
  titleOf,
} from './runner.ts';

export class StoredRunner implements ChangeRunner {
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

  async start(
    approval: Approval,
    interrupt: AbortSignal,
    onStarted: (change: Change) => void,
  ): Promise<Change> {
    const request = requestOf(approval, this.#flags);
    if (approval.reviewed && !request.reviewed)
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

  /** Retries for up to --wait while the provisioner is unreachable, because it may be restarting. */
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
  if (reviewed === undefined || reviewed.identities.length > maxListedNodes) return request;
  const limited = { ...request, reviewed };
  return ApplyChangeRequest.encode(limited).finish().length > maxRolloutRequestBytes ? request : limited;
}

function withAdvice(error: unknown, state: string): unknown {
  if (!(error instanceof CommandError)) return error;
  const advice = `${state} To see its result, run "slipway profiles history".`;
  return new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
}
