// The interface through which `slipway apply` plans and follows a change, with a provisioner of any release.

import type { WaitOptions } from '../../../client/change-api.ts';
import {
  type Change,
  ChangeOptions,
  type LeftOutCounts,
  type PlanChangeResponse,
  type ReviewedNodes,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { PlanNodesResponse } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { fromDuration, toDuration } from '../../../shared/grpc/time.ts';
import { filterOf } from '../../options/node-filter.ts';
import type { ReportNodes } from '../../presentation/text/progress.ts';
import { sumLeftOut } from '../../rollout/left-out.ts';
import { type Provisioner, type RolloutFlags, waitMsOf } from '../../rollout/start.ts';
import type { Terminal } from '../../terminal.ts';
import type { Proposal } from './proposal.ts';

export interface Flags extends RolloutFlags {
  readonly revision?: string;
  readonly undo?: string;
  readonly undoOnFailure?: true;
  readonly allowBreaking?: true;
  readonly allowDeferred?: true;
  readonly allowOlder?: true;
  readonly message?: string;
  readonly full?: true;
  readonly verbose?: true;
}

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
export interface Approval {
  readonly proposal: Proposal;
  readonly options: ChangeOptions;
  /** Undefined if the provisioner is too old to limit a change to its review. */
  readonly reviewed: ReviewedNodes | undefined;
}

export type Signals = Pick<WaitOptions, 'interrupt' | 'leave'>;

/** The limit of `skipped` and of the reviewed nodes. */
export const maxListedNodes = 100_000;

/** Methods reject with a CommandError. A change has no ID if the provisioner does not store it. */
export interface ChangeRunner {
  plan(proposal: Proposal, options: ChangeOptions, report: ReportNodes): Promise<ChangePlan>;
  /**
   * Applies the proposal, and returns once the change has selected its nodes or has ended.
   *
   * @param interrupt stops the change when it is aborted
   * @param onStarted is called once the revision is current
   */
  start(approval: Approval, interrupt: AbortSignal, onStarted: (change: Change) => void): Promise<Change>;
  stop(change: Change): Promise<unknown>;
  /** Polls the change until `isDone` accepts it. A change that is not stored is returned as it is. */
  until(change: Change, isDone: (change: Change) => boolean, signals: Signals): Promise<Change>;
}

/** Returns the title to send. Without one, the provisioner describes the change. */
export function titleOf({ candidate }: Proposal, { message }: Flags): string | undefined {
  return message ?? candidate.subject;
}

/** Gives an undo the pace of its change, unless the flags set another. */
export function withUndoDefaults(flags: Flags, { undo }: Proposal): Flags {
  if (undo?.defaults === undefined) return flags;
  const { batchSize, batchPercent, wait } = undo.defaults;
  const batch = batchPercent > 0 ? { percent: batchPercent } : { nodes: batchSize };
  return { batch, ...(wait && { wait: fromDuration(wait) }), ...flags };
}

/** Converts the flags. The provisioner has the same defaults as the command. */
export function optionsOf(flags: Flags, { undo }: Proposal): ChangeOptions {
  const { batch } = flags;
  return ChangeOptions.create({
    filter: filterOf(flags),
    from: flags.from ?? '',
    batchSize: batch !== undefined && 'nodes' in batch ? batch.nodes : 0,
    batchPercent: batch !== undefined && 'percent' in batch ? batch.percent : 0,
    maxFailures: flags.maxFailures ?? 0,
    wait: toDuration(waitMsOf(flags)),
    force: flags.force === true,
    allowRemoval: flags.allowRemoval === true,
    allowBreaking: flags.allowBreaking === true,
    allowDeferred: flags.allowDeferred,
    undoOnFailure: flags.undoOnFailure === true,
    undo: undo?.change.id ?? '',
  });
}

/** Joins the lists of the pages, and adds up their numbers. */
export function joinPages(pages: readonly PlanChangeResponse[]): ChangePlan {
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
