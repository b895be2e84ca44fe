// Converts changes and the pages of their reviews to their wire form.

import type {
  Change,
  PlanChangeResponse,
  UndoDefaults,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import type { ListedChange } from '../updates/changes/change-history.ts';
import type { ChangePage } from '../updates/changes/change-plan.ts';
import type { FoundUndo } from '../updates/changes/undo.ts';
import { toWireNodePlan, toWirePlan } from './convert-plan.ts';
import { defaultWaitMs } from './rollout-service.ts';

export function toWireChange(change: ListedChange, advised?: FoundUndo, stillFailing: string[] = []): Change {
  const { id, revision, previousRevision, commit, stop, files, paths, undo, leftOut } = change;
  return {
    id,
    revision,
    previousRevision,
    published: change.publication !== 'NONE',
    startedBy: change.by,
    startedAt: new Date(change.startedAt),
    commit,
    result: ChangeResult[change.result],
    active: change.phase !== 'ENDED',
    rollout: change.rollout ?? '',
    stopReason: stop?.reason ?? '',
    stopMessage: stop?.message ?? '',
    outOfScope: change.outOfScope ?? 0,
    leftOut,
    files: files.first,
    fileCount: files.count,
    paths: paths?.first ?? [],
    pathCount: paths?.count ?? 0,
    undoOnFailure: change.options?.undoOnFailure ?? false,
    undoDeclined: change.undoDeclined ?? '',
    undoes: undo?.of ?? '',
    automatic: undo?.isAutomatic ?? false,
    undoneBy: change.undoneBy ?? '',
    undoRevision: advised?.target.id ?? '',
    undoFailedOn: advised?.failedOn ?? '',
    title: change.title,
    author: change.author,
    machines: change.machines && { ...change.machines, stillFailing },
    frozen: change.frozen,
    unfrozen: change.unfrozen,
  };
}

export function toUndoDefaults(options: ListedChange['options']): UndoDefaults | undefined {
  if (options === undefined) return undefined;
  const { batchSize, batchPercent, waitMs } = options;
  // If a short wait made the change time out, its undo would time out too.
  return { batchSize, batchPercent, wait: toDuration(Math.max(waitMs, defaultWaitMs)) };
}

export function toWireReview({
  selected,
  outOfScope,
  withFindings,
  leftOut,
  matching,
  plannedAt,
  ...page
}: ChangePage & { readonly plannedAt: number }): PlanChangeResponse {
  const { nodes } = page;
  const listed = nodes.filter(({ stage }) => stage === undefined);
  return {
    plan: toWirePlan(page, {}, listed),
    omitted: nodes.filter(({ stage }) => stage === 'CURRENT').length,
    broken: nodes.flatMap(({ identity, brokenBy: reason }) =>
      reason === undefined ? [] : { identity, reason },
    ),
    outOfScope: [...outOfScope],
    withFindings: [...withFindings],
    admitted: nodes.filter(({ stage }) => stage === 'ADMITTED').map(toWireNodePlan),
    booting: selected.filter(({ stage }) => stage === 'BOOTING').map(({ identity }) => identity),
    leftOut,
    matching,
    plannedAt: new Date(plannedAt),
  };
}
