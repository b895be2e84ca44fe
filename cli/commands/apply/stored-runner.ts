// Plans and follows a change that the provisioner stores and carries out.

import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { pagesOf } from '../../../client/pages.js';
import { raceAbort } from '../../../shared/async/clock.js';
import {
  Change,
  type ChangeOptions,
  ChangeServiceService as changes,
  type StopChangeResponse,
} from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { FleetServiceService, NodeFilter } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { CommandError, exitCodes } from '../../command-error.js';
import type { ReportNodes } from '../../presentation/text/progress.js';
import { type Call, pollIntervalMs } from '../../rollout/follow.js';
import { waitMsOf } from '../../rollout/start.js';
import { hasReason, type Proposal } from './proposal.js';
import { type ChangePlan, type ChangeRunner, type Flags, joinPages } from './runner.js';

export class StoredRunner implements ChangeRunner {
  readonly #call: Call;
  readonly #flags: Flags;

  constructor(call: Call, flags: Flags) {
    this.#call = call;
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
    const fetchPage = async (pageToken: string) => {
      const page = await proposal.withCandidate(() =>
        this.#call(changes.planChange, { ...request, pageToken }),
      );
      report((page.plan?.nodes.length ?? 0) + page.omitted, page.plan?.total);
      return { ...page, nextPageToken: page.plan?.nextPageToken ?? '' };
    };
    const pages = [];
    for await (const page of pagesOf(fetchPage)) pages.push(page);
    return joinPages(pages);
  }

  async start(
    proposal: Proposal,
    options: ChangeOptions,
    interrupt: AbortSignal,
    onStarted: (change: Change) => void,
  ): Promise<Change> {
    const id = randomUUID();
    const { id: revision, base } = proposal.response;
    const { commit } = proposal.candidate;
    const request = { id, revision, base, commit, isUndo: this.#flags.revision !== undefined, options };
    const untilSelected = () => this.#poll(id, hasSelected, { interrupt });
    for (let attempt = 1; ; attempt++) {
      const applying = proposal
        .withCandidate(() => this.#call(changes.applyChange, request))
        .catch((error: unknown) => (isUnreachable(error) ? error : Promise.reject(error)));
      const reply = await raceAbort(applying, interrupt).catch((error: unknown) =>
        interrupt.aborted ? this.#withdraw(id) : Promise.reject(error),
      );
      if (!(reply instanceof CommandError)) {
        onStarted(reply.change ?? Change.create());
        return await untilSelected().catch((error: unknown) => leaveRunning(id, error));
      }
      try {
        const change = await untilSelected();
        onStarted(change);
        return change;
      } catch (error) {
        const isMissing = hasReason(error, 'CHANGE_NOT_FOUND');
        // The request was lost, or is still being checked. Repeating it is safe, because it has the same ID.
        if (isMissing && attempt === 1 && !interrupt.aborted) continue;
        leaveRunning(
          id,
          isMissing ? reply : error,
          'If the provisioner has received change ID, it continues.',
        );
      }
    }
  }

  stop({ id }: Pick<Change, 'id'>): Promise<unknown> {
    return this.#call(changes.stopChange, { id });
  }

  untilEnded({ id }: Change, interrupt: AbortSignal): Promise<Change> {
    return this.#poll(id, ({ active }) => !active, { interrupt }).catch((error: unknown) =>
      leaveRunning(id, error),
    );
  }

  /** Waits until a change that the provisioner has started has a rollout or has ended, or until `leave` is aborted. */
  untilSelected(id: string, leave: AbortSignal): Promise<Change> {
    const isDone = (change: Change) => hasSelected(change) || leave.aborted;
    return this.#poll(id, isDone, { leave }).catch((error: unknown) => leaveRunning(id, error));
  }

  /** Stops a change whose request has no reply yet. If it has not published, the end of the command cancels that request. */
  async #withdraw(id: string): Promise<StopChangeResponse> {
    return await this.#call(changes.stopChange, { id }).catch((error: unknown) => {
      if (!hasReason(error, 'CHANGE_NOT_FOUND')) throw error;
      throw new CommandError(
        'interrupted; "slipway profiles history" shows whether the revision was published',
      );
    });
  }

  /** Retries for up to --wait while the provisioner is unreachable, because it may be restarting. */
  async #poll(
    id: string,
    isDone: (change: Change) => boolean,
    { interrupt, leave }: { readonly interrupt?: AbortSignal; readonly leave?: AbortSignal },
  ): Promise<Change> {
    let answeredAt = performance.now();
    let isStopped = false;
    for (;;) {
      if (interrupt?.aborted && !isStopped) {
        await this.stop({ id });
        isStopped = true;
      }
      try {
        const { change = Change.create() } = await this.#call(changes.getChange, { id });
        if (isDone(change)) return change;
        answeredAt = performance.now();
      } catch (error) {
        const isOverdue = performance.now() - answeredAt >= waitMsOf(this.#flags);
        if (!isUnreachable(error) || isOverdue || leave?.aborted) throw error;
      }
      await setTimeout(pollIntervalMs);
    }
  }
}

function hasSelected({ rollout, active }: Change): boolean {
  return rollout !== '' || !active;
}

function isUnreachable(error: unknown): error is CommandError {
  return error instanceof CommandError && error.exitCode === exitCodes.unreachable;
}

/** @param state a sentence with ID in place of the change's ID */
function leaveRunning(id: string, error: unknown, state = 'Change ID continues in the provisioner.'): never {
  if (!(error instanceof CommandError)) throw error;
  const advice = `${state.replace('ID', shortChange(id))} To see it, run "slipway profiles history" and "slipway rollout list".`;
  throw new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
}
