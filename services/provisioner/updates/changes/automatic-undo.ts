// Decides whether a failed change is undone without an operator.
//
// Nobody reviews such an undo, so it needs proof that the change is at fault, and that going back is safe. A node must
// have rejected the content or failed to activate it, and the replaced revision must give each failed node exactly what
// it had. For example, if a secret was rotated just before the change, the replaced revision renders other content too.
// The secret may then be the cause, so the undo is declined.
//
// The undo takes back the whole change, including its freezes. It has the change's --batch, --max-failures, --wait and
// --allow-deferred, but never --force or --allow-breaking.

import { provesFailure } from '../../../../shared/model/causes.ts';
import { shortRevision } from '../../../../shared/model/profiles-revision.ts';
import { changeIdOf, type Publication } from '../revisions/revision-store.ts';
import type { Rollout } from '../rollouts/rollout.ts';
import { failureStop } from '../rollouts/transitions.ts';
import type { Change } from './change.ts';
import { type ChangeHistory, findChange } from './change-history.ts';
import type { FailedNode } from './content-results.ts';
import type { ChangeContext } from './context.ts';
import { hasContent, type UndoFinder } from './undo.ts';

export type UndoDecision = { readonly target: Publication } | { readonly declined: string };

const failureStops: readonly string[] = ['FIRST_NODE_FAILED', 'MAX_FAILURES'];

/** Returns why an ended change starts no undo, or undefined if its failures have ended it, or would have if any node were left. */
export function whyNotFailed(
  { isStopped, machines }: Change,
  rollout: Rollout | undefined,
): string | undefined {
  const stop = rollout?.state === 'FINISHED' ? failureStop(rollout) : rollout?.stop;
  if (isStopped || stop?.reason === 'OPERATOR' || rollout?.resumedBy)
    return 'an operator has stopped or resumed its rollout';
  if (machines?.isOverLimit) return undefined;
  if (stop === undefined && machines?.repeated && machines.repeated === machines.failed)
    return 'a machine that has failed was already failing before the change, or has an agent that is too old';
  if (stop === undefined) return 'its failures did not reach the limit of --max-failures';
  if (['PAUSED', 'NOT_READY'].includes(stop.reason))
    return 'its rollout stopped because the site was paused or not ready';
  return failureStops.includes(stop.reason)
    ? undefined
    : `its rollout stopped for another reason (${stop.reason})`;
}

/** Call it once the change has ended in failure. @throws the store's error */
export async function decideUndo(
  context: Pick<ChangeContext, 'publisher' | 'isPaused'>,
  finder: Pick<UndoFinder, 'failedWith' | 'failedNodes' | 'hasFailed' | 'find'>,
  history: ChangeHistory,
  change: Change,
): Promise<UndoDecision> {
  const [current, replaced] = history.publications;
  if (change.publication !== 'NEW' || change.previousRevision === '')
    return { declined: 'it replaced no revision' };
  if (current === undefined || changeIdOf(current) !== change.id || replaced === undefined)
    return { declined: 'another revision has been published since' };
  if (context.isPaused()) return { declined: 'the site is paused' };
  const failed = await finder.failedWith(change.revision);
  const hasFailedMachine = change.machines !== undefined && change.machines.failed > change.machines.repeated;
  if (!hasFailedMachine && !failed.some((node) => isProof(node, change)))
    return {
      declined:
        'no node has shown that the content is at fault, so the cause may be an outage or a fault of the node',
    };
  const earlier = `the replaced revision ${shortRevision(replaced.id)}`;
  const earlierChange = findChange(history, changeIdOf(replaced));
  const [failedEarlier] = await finder.failedNodes(history, earlierChange);
  if (failedEarlier !== undefined) return { declined: `${earlier} has failed on ${failedEarlier.identity}` };
  if (await finder.hasFailed(history, replaced)) return { declined: `${earlier} has failed too` };
  const candidate = await context.publisher.open(replaced);
  if (candidate === undefined) return { declined: `${earlier} does not load` };
  const isUndoTarget = async () => {
    const found = await finder.find(history, findChange(history, change.id));
    return 'target' in found && found.target.id === replaced.id;
  };
  for (const { record, failure } of failed) {
    const verdict = await candidate.planner.evaluator.content(record);
    // A node whose agent has fallen back keeps the new files, so only the search of a manual undo can tell.
    // A node that would be frozen again passes this check. `startChange` then refuses the undo with a clearer reason.
    const hasWorked =
      failure.failureCause === 'AGENT_FELL_BACK'
        ? await isUndoTarget()
        : hasContent(record, verdict) || verdict.isFrozen;
    if (!hasWorked)
      return {
        declined: `${earlier} does not give ${record.identity} what it had; the cause may be today's secrets or facts, an earlier change or a restore`,
      };
  }
  return { target: replaced };
}

function isProof({ failure }: FailedNode, change: Change): boolean {
  const { reason, failureCause, rollout, requestedAt = 0 } = failure;
  const predatesChange = rollout !== change.rollout && requestedAt < change.startedAt;
  if (predatesChange) return false;
  return provesFailure(reason, failureCause);
}
