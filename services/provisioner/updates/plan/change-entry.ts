// Decides how a node appears in the plan of a change.

import { provesFailure } from '../../../../shared/model/causes.ts';
import { isUpToDate, type NodeRecord } from '../../model/node-record.ts';
import { isNotSeenSinceRestore } from '../../model/restored.ts';
import { hasServiceFinding } from '../../model/service-problems.ts';
import { stageOf } from './first-configuration.ts';
import type { PlanFlags } from './shares.ts';
import {
  briefPlanOf,
  type NodePlan,
  nodePlanOf,
  type PlanContext,
  unknown,
  type Verdict,
} from './verdict.ts';

export interface ChangeEntryContext extends PlanContext {
  readonly detail: PlanFlags['change'];
  /** The planned revision, and when it was loaded, in Unix milliseconds. */
  readonly revision: string;
  readonly loadedAt: number;
  /** True if the planned revision is not in use. */
  readonly isCandidate: boolean;
  readonly hasHelper: boolean;
  /** The event log's ID while the store is restored and not yet opened. */
  readonly restoredLogId: string | undefined;
}

interface Rule {
  applies(record: NodeRecord, verdict: Verdict, context: ChangeEntryContext): boolean;
  entry(record: NodeRecord, verdict: Verdict, context: ChangeEntryContext): NodePlan;
}

/** The first rule that applies gives the entry. Any other node has its ordinary plan. */
const rules: readonly Rule[] = [
  { applies: ({ state }) => state !== 'CONFIRMED', entry: unconfirmedEntry },
  { applies: staysWithHelper, entry: helperEntry },
  {
    applies: hasOtherUpdatePending,
    entry: (record, verdict, context) => nodePlanOf(record, { ...verdict, ...unknown('NODE_BUSY') }, context),
  },
  {
    applies: awaitsCheckIn,
    entry: (record, verdict, context) => ({
      ...nodePlanOf(record, verdict, context),
      leftOutReason: undefined,
    }),
  },
  { applies: needsNoDetails, entry: (record) => briefPlanOf(record, { result: 'UNCHANGED' }, 'CURRENT') },
];

/** Returns the entry of a node in any state. */
export function changeEntryOf(record: NodeRecord, verdict: Verdict, context: ChangeEntryContext): NodePlan {
  const rule = rules.find(({ applies }) => applies(record, verdict, context));
  return rule === undefined ? nodePlanOf(record, verdict, context) : rule.entry(record, verdict, context);
}

function unconfirmedEntry(record: NodeRecord, verdict: Verdict, context: ChangeEntryContext): NodePlan {
  const stage = stageOf(record, verdict, context.loadedAt, context.now);
  // The revision in use has already admitted every machine that it can.
  const wasAdmitted = stage === 'ADMITTED' && !context.isCandidate;
  const plan = briefPlanOf(record, verdict, wasAdmitted ? 'UNCONFIRMED' : stage);
  return provesFailure(record.reason, record.cause) ? { ...plan, earlierFailure: record.reason } : plan;
}

/** No review can show what the helper will send, so a change must not update such a node. */
function staysWithHelper({ profile }: NodeRecord, verdict: Verdict, context: ChangeEntryContext): boolean {
  const { reason, previousProfile, fingerprint } = verdict;
  if (profile || previousProfile || reason === 'PROFILE_LOST') return false;
  // Without a stored input, only the record shows the node's source.
  if (fingerprint === undefined) return context.hasHelper;
  return fingerprint.source === 'helper';
}

function helperEntry(record: NodeRecord, verdict: Verdict, context: PlanContext): NodePlan {
  if (!hasServiceFinding(record)) return briefPlanOf(record, verdict, 'HELPER');
  return { ...nodePlanOf(record, verdict, context), leftOutReason: 'HELPER' };
}

/** A pending update can already hold the content of another revision. */
function hasOtherUpdatePending(
  { update }: NodeRecord,
  verdict: Verdict,
  context: ChangeEntryContext,
): boolean {
  return (
    verdict.result === 'UNCHANGED' && update?.state === 'PENDING' && update.revision !== context.revision
  );
}

/** After a restore, only its check-in can show that a node is really unchanged, so the change waits for that. */
function awaitsCheckIn(record: NodeRecord, verdict: Verdict, { restoredLogId }: ChangeEntryContext): boolean {
  if (verdict.result !== 'UNCHANGED' || restoredLogId === undefined) return false;
  return isNotSeenSinceRestore(record, restoredLogId);
}

function needsNoDetails(record: NodeRecord, verdict: Verdict, context: ChangeEntryContext): boolean {
  if (context.detail !== 'BRIEF' || context.force || verdict.unfrozen) return false;
  const isUnaffected =
    verdict.result === 'UNCHANGED' && verdict.previousProfile === undefined && isUpToDate(record.assessment);
  const needsAttention = Boolean(record.installation?.modifiedCount) || hasServiceFinding(record);
  return isUnaffected && !needsAttention;
}
