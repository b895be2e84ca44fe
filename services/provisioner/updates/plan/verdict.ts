// Defines the result of planning one node, and derives from it the node's assessment and its entry in a plan.

import { isDeepStrictEqual } from 'node:util';
import { type Advice, renderAdvice } from '../../../../shared/model/advice.ts';
import { causes, findCause } from '../../../../shared/model/causes.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import { type LeftOutReason, whyLeftOut } from '../../../../shared/model/plan-selection.ts';
import { currentFallback } from '../../model/agent-upgrade.ts';
import { contentFailureOf } from '../../model/content-failure.ts';
import { configurationIdOf, type Delivery } from '../../model/delivery.ts';
import { reportedFiles } from '../../model/delivery-match.ts';
import {
  hasUncertainFiles,
  lastFailedUpdate,
  unansweredUpdate,
  uncertainFilesMessage,
} from '../../model/failed-update.ts';
import type { Finding } from '../../model/finding.ts';
import { type Fingerprint, isPlanned, parseFingerprint } from '../../model/fingerprint.ts';
import { conditionOf, runningClone } from '../../model/node-condition.ts';
import {
  type Assessment,
  installedRun,
  isOpen,
  isUpToDate,
  type NodeRecord,
  type RecordedUpdate,
} from '../../model/node-record.ts';
import { hasUnknownContent } from '../../model/unknown-content.ts';
import {
  type Authorities,
  changedPaths,
  hasOtherAuthority,
  type PathChanges,
} from '../../model/update-changes.ts';
import { circumstancesOf, plannedCause } from '../../monitoring/diagnosis/circumstances.ts';
import type { Diagnose } from '../../monitoring/diagnosis/diagnose.ts';
import { rules } from '../../monitoring/diagnosis/rules.ts';
import type { SiteTraits } from '../../monitoring/diagnosis/subject.ts';
import type { Effects } from './effects.ts';
import type { PredictedFailure } from './predict-failure.ts';

/** The predicted result of one node's update. */
export type Verdict = Partial<PathChanges> & {
  readonly result: PredictedFailure['result'] | 'UNCHANGED' | 'CHANGED' | 'UNKNOWN';
  readonly reason?: string;
  readonly message?: string;
  readonly profile?: string | undefined;
  readonly fingerprint?: Fingerprint;
  readonly effects?: Effects;
  /** The secrets that the node's templates use. If they cannot be rendered: all that its profile lists. */
  readonly secrets?: readonly string[] | undefined;
  readonly refusedPaths?: string[];
  readonly previousProfile?: string | undefined;
  /** For a node that cannot be compared: the reason with which its update would fail all the same. */
  readonly hiddenFailure?: string | undefined;
  /** The node's failed update, if the site would now deliver other content. */
  readonly supersedes?: RunId | undefined;
  /** Set if the node's profile defers it. */
  readonly isFrozen?: true;
  /** Set if the node's agent is too old for any configuration but its own upgrade. */
  readonly hasOldAgent?: true;
  /** Unless the verdict is for a plan: true if the node has confirmed exactly this content. */
  readonly isInstalled?: boolean;
  /** For a candidate: the reason with which it breaks the node. */
  readonly brokenBy?: string | undefined;
  /** For a candidate: the paths that the revision in use would change too. */
  readonly earlierPaths?: string[] | undefined;
  /** For a candidate: true unless the revision in use gives the node the same content. */
  readonly hasNewContent?: boolean;
  /** For a candidate: true if it ends the node's freeze. */
  readonly unfrozen?: boolean;
};

/** A node's entry in a plan. */
export type NodePlan = Verdict & {
  readonly identity: Identity;
  readonly modifiedPaths?: readonly string[];
  readonly modifiedCount?: number;
  readonly clone?: NodeRecord['conflict'];
  /** Undefined if the node is selected. */
  readonly leftOutReason: LeftOutReason | undefined;
  readonly advice: string;
  readonly findings: readonly Finding[];
  readonly repeatsFailure: boolean;
  readonly notSeenSinceRestore?: true | undefined;
  readonly contentUnknown?: true | undefined;
  /** Other machines on which the content of the node's profile has failed. */
  readonly failedOn?: readonly string[] | undefined;
  /** For a machine that is not confirmed: the reason with which its content has failed, if it has. */
  readonly earlierFailure?: string | undefined;
  /** Only in the plan of a change. Undefined for the confirmed nodes that its review lists. */
  readonly stage?: Stage | undefined;
};

/**
 * CURRENT: confirmed, and unaffected by the revision. BOOTING: in a first configuration that may lack the revision.
 * ADMITTED: kept waiting by the profiles, and no longer by the revision. HELPER: served by the helper before and after.
 */
export type Stage = 'CURRENT' | 'BOOTING' | 'ADMITTED' | 'HELPER' | 'UNCONFIRMED' | 'RETIRED';

/** Returns the entry of a node that needs no diagnosis. */
export function briefPlanOf({ identity }: NodeRecord, verdict: Verdict, stage: Stage): NodePlan {
  const reason = stage === 'HELPER' ? stage : 'UNCHANGED';
  const leftOutReason = stage === 'BOOTING' ? undefined : reason;
  return { ...verdict, identity, stage, leftOutReason, advice: '', findings: [], repeatsFailure: false };
}

/** Returns an UNKNOWN verdict with the message for its reason. */
export function unknown(reason: keyof typeof causes): Verdict {
  return { result: 'UNKNOWN', reason, message: causes[reason].meaning };
}

/** Returns a verdict if the node may have either the old or the new files. Its reason is the code of the node's finding. */
export function uncertainVerdict(record: NodeRecord): Verdict | undefined {
  if (!hasUncertainFiles(record)) return undefined;
  const reason = unansweredUpdate(record) === undefined ? 'UPDATE_UNCONFIRMED' : 'UPDATE_UNANSWERED';
  return { result: 'UNKNOWN', reason, message: uncertainFilesMessage };
}

/**
 * Returns the ID of the node's failed or unconfirmed update, unless the verdict's content still has all its changes.
 *
 * @param installed the digests of the node's own content
 * @param digests those of the verdict's content, if there was a reply
 */
export function supersededUpdate(
  record: NodeRecord,
  stored: readonly Delivery[],
  { result, profile, fingerprint }: Verdict,
  installed: Delivery['digests'] | undefined,
  digests: Delivery['digests'] | undefined,
): RunId | undefined {
  const failure: Pick<RecordedUpdate, 'runId' | 'fingerprint'> | undefined =
    lastFailedUpdate(record) ?? currentFallback(record) ?? sentUpdate(record);
  if (failure === undefined) return undefined;
  // The other views cannot see that a helper was reverted, so only an update ends that finding.
  const planned = parseFingerprint(failure.fingerprint);
  const wasFromProfile = planned !== undefined && planned.source !== 'helper';
  if (result === 'UNCHANGED' && profile === undefined && !wasFromProfile) return undefined;

  if (repeatsUnconfirmed(stored, installed, digests)) return undefined;
  const sent = stored.find((each) => configurationIdOf(each) === failure.runId);
  if (sent && digests) return keepsChanges(installed, sent.digests, digests) ? undefined : failure.runId;
  // Without the digests of both sides, compare the fingerprints.
  if (planned === undefined || fingerprint === undefined) return undefined;
  return isPlanned(planned, fingerprint) ? undefined : failure.runId;
}

/** Returns true if `next` was sent after the installed content. Only the deliveries show the first of two failures in a row. */
function repeatsUnconfirmed(
  stored: readonly Delivery[],
  installed: Delivery['digests'] | undefined,
  next: Delivery['digests'] | undefined,
): boolean {
  const last = stored.findLastIndex(({ digests }) => isDeepStrictEqual(digests, installed));
  return last >= 0 && stored.slice(last + 1).some(({ digests }) => isDeepStrictEqual(digests, next));
}

function sentUpdate({ update }: NodeRecord): RecordedUpdate | undefined {
  return update?.state === 'SENT' ? update : undefined;
}

/** Returns true if `next` has every change that `sent` made, so that an edit of another file is not taken for a fix. */
function keepsChanges(
  installed: Delivery['digests'] | undefined,
  sent: Delivery['digests'],
  next: Delivery['digests'],
): boolean {
  const changed = Object.keys({ ...installed, ...sent }).filter((part) => installed?.[part] !== sent[part]);
  if (installed === undefined || changed.length === 0) return isDeepStrictEqual(sent, next);
  return changed.every((part) => next[part] === sent[part]);
}

/** Condenses a verdict for the node's record. */
export function assessmentOf(record: NodeRecord, verdict: Verdict, authorities: Authorities): Assessment {
  const { supersedes, hasOldAgent } = verdict;
  const assessment = conditionFor(record, verdict, authorities);
  return { ...assessment, ...(supersedes && { supersedes }), ...(hasOldAgent && { hasOldAgent }) };
}

/**
 * Returns the verdict that a valid assessment implies, without a fingerprint. That is known only for a node that is current
 * with its own profile, because an assessment does not call the helper or list the changes.
 */
export function storedVerdict(record: NodeRecord, now: number): Verdict | undefined {
  const { profile, assessment, update } = record;
  if (profile === undefined) return undefined;
  if (assessment?.inputs?.profile !== profile) return undefined;
  if (isOpen(update)) return undefined;
  if (!isUpToDate(conditionOf(record, now))) return undefined;
  const { supersedes, hasOldAgent } = assessment;
  return { result: 'UNCHANGED', profile, supersedes, ...(hasOldAgent && { hasOldAgent }) };
}

function conditionFor({ installation }: NodeRecord, verdict: Verdict, authorities: Authorities): Assessment {
  const { result, reason, message = '' } = verdict;
  switch (result) {
    case 'UNCHANGED':
      return { condition: installation?.modifiedCount ? 'MODIFIED' : 'CURRENT', message };
    case 'CHANGED': {
      const [first, ...others] = changedPaths(verdict);
      const more = others.length > 0 ? ` and ${others.length} more` : '';
      const hasOldCa = installation?.credentials.some((each) => hasOtherAuthority(each, authorities));
      const cause = hasOldCa ? 'the CAs have changed; ' : '';
      return { condition: 'OUTDATED', message: `${cause}an update would change ${first}${more}` };
    }
    case 'UNKNOWN':
      return { condition: 'UNKNOWN', message, reason };
    default:
      if (verdict.isFrozen) return { condition: 'UNKNOWN', isBlocked: true, isFrozen: true, message, reason };
      if (reason === 'PROFILE_LOST') return { condition: 'UNKNOWN', isProfileLost: true, message, reason };
      if (reason === 'SECRET_MISSING') return { condition: 'UNKNOWN', isBlocked: true, message, reason };
      // Viewers can read records, but only operators may see a plan's messages.
      return { condition: 'UNKNOWN', isBlocked: true, message: `an update would end with ${reason}`, reason };
  }
}

/** The state of the site and the request that {@link nodePlanOf} needs. */
export interface PlanContext {
  readonly diagnose: Diagnose;
  readonly authorities: Authorities;
  readonly force: boolean | undefined;
  readonly updatesEnabled: boolean;
  /** Unix milliseconds. */
  readonly now: number;
}

const failedUpdateCodes: readonly string[] = ['UPDATE_FAILED', 'UPDATE_UNANSWERED', 'AGENT_FELL_BACK'];

/** Returns a node's entry in a plan. */
export function nodePlanOf(record: NodeRecord, compared: Verdict, context: PlanContext): NodePlan {
  const files = reportedFiles(record, installedRun(record));
  const { modifiedPaths = [], modifiedCount = 0 } = files ?? {};
  const modifiedFields = modifiedCount > 0 ? { modifiedPaths, modifiedCount } : {};
  const clone = runningClone(record, context.now);
  const cloneField = clone ? { clone } : {};

  // The stored assessment can predate the edit that this plan shows.
  const assessment = assessmentOf(record, compared, context.authorities);
  const diagnosis = context.diagnose({ ...record, assessment });
  const findings = diagnosis.findings.filter(({ code }) => !rules[code].isPlanResult);
  const verdict = { ...compared, ...overridingVerdict(record, compared, findings) };
  const wasOutage =
    lastFailedUpdate(record)?.failureCause === 'DISCOVERY_DOWN' && contentFailureOf(record) === undefined;
  const hasFailed = !wasOutage && findings.some(({ code }) => failedUpdateCodes.includes(code));
  const wouldSendSameContent =
    compared.supersedes === undefined && compared.result !== 'UNCHANGED' && !compared.isFrozen;
  const mayRepeatOthers = compared.result === 'CHANGED' && !compared.hasNewContent;
  const failed = mayRepeatOthers ? diagnosis.failedProfiles?.get(compared.profile ?? '') : undefined;
  const notSeenSinceRestore = diagnosis.findings.some(({ code }) => code === 'NOT_SEEN_SINCE_RESTORE');
  const contentUnknown = hasUnknownContent(record);
  const isOnlyUnknown = contentUnknown && verdict.result === 'UNKNOWN';
  const advice = isOnlyUnknown
    ? causes.CONTENT_UNKNOWN.remedy
    : adviceOf(verdict, modifiedCount, diagnosis.traits);
  return {
    identity: record.identity,
    ...verdict,
    ...(notSeenSinceRestore && { notSeenSinceRestore }),
    ...(contentUnknown && { contentUnknown }),
    ...modifiedFields,
    ...cloneField,
    leftOutReason: whyLeftOut({ ...verdict, modifiedCount }, context),
    advice: renderAdvice(advice, {
      ...circumstancesOf(diagnosis.traits, record),
      ...(verdict.profile && { source: 'PROFILE' }),
    }),
    findings,
    repeatsFailure: hasFailed && wouldSendSameContent,
    failedOn: failed?.filter((each) => each !== record.identity),
  };
}

/** Returns the verdict to show instead of the comparison, if the node has an unconfirmed update or may have been replaced. */
function overridingVerdict(
  record: NodeRecord,
  { result }: Verdict,
  findings: readonly Finding[],
): Verdict | undefined {
  // Clients check for UPDATE_UNCONFIRMED before they advise another update, so it takes precedence.
  if (result === 'UNKNOWN') return uncertainVerdict(record);
  if (result !== 'UNCHANGED') return undefined;
  const mayBeReplaced = findings.some(({ code }) => code === 'REPLACEMENT_PENDING');
  return mayBeReplaced ? unknown('REPLACEMENT_PENDING') : undefined;
}

function adviceOf(
  { result, reason, profile, isFrozen }: Verdict,
  modifiedCount: number,
  traits?: SiteTraits,
): Advice {
  if (isFrozen) return rules.FROZEN.advice;
  if (result !== 'UNCHANGED') return findCause(plannedCause(reason, profile, traits))?.remedy ?? [];
  return modifiedCount > 0 ? rules.FILES_MODIFIED.advice : [];
}
