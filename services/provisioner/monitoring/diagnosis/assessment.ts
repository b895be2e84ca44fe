// Detects the findings that come from a confirmed node's assessment, which is the stored summary of its plan.

import { findCause } from '../../../../shared/model/causes.ts';
import { oldestRelease } from '../../../../shared/model/oldest-release.ts';
import { hasUncertainFiles } from '../../model/failed-update.ts';
import type { Assessment } from '../../model/node-record.ts';
import { refusalReason } from '../../model/outcome.ts';
import { hasUnknownContent } from '../../model/unknown-content.ts';
import { explain, plannedCause } from './circumstances.ts';
import { replacementOf } from './machines.ts';
import type { Detected, Subject } from './subject.ts';

/** A record lacks the plan's message, because viewers may not see it. */
export const showMessage = 'Run "slipway plan NAME", which shows the message';

/** Returns the stored assessment if it is why the node's condition is unknown. */
function obstacleOf({ record, condition }: Subject): Assessment | undefined {
  return condition?.condition === 'UNKNOWN' && condition === record.assessment ? condition : undefined;
}

/** A refusal stops renewals whatever else is known about the node. */
export function nodeRefused(subject: Subject): Detected {
  if (subject.record.assessment?.reason !== refusalReason) return undefined;
  const { cause } = explain(subject, 'gets no renewals', refusalReason);
  return { cause, reason: refusalReason };
}

export function profileLost(subject: Subject): Detected {
  const obstacle = obstacleOf(subject);
  if (!obstacle?.isProfileLost) return undefined;
  return { cause: 'has lost its profile', details: obstacle.message, reason: 'PROFILE_LOST' };
}

export function secretMissing(subject: Subject): Detected {
  const { reason, message } = obstacleOf(subject) ?? {};
  if (reason !== 'SECRET_MISSING') return undefined;
  return { cause: 'cannot be updated, because a secret is missing', details: message, reason };
}

export function frozen({ record: { assessment } }: Subject): Detected {
  if (!assessment?.isFrozen) return undefined;
  return { cause: 'is frozen by its profile', details: assessment.message, reason: 'FROZEN' };
}

export function agentTooOld({ record: { assessment } }: Subject): Detected {
  if (!assessment?.hasOldAgent) return undefined;
  return { cause: `has an agent older than ${oldestRelease}, which gets only renewals and its own upgrade` };
}

/** The reasons that have a finding of their own. */
const ownFindings: readonly (string | undefined)[] = [refusalReason, 'SECRET_MISSING', 'AGENT_TOO_OLD'];

export function updateBlocked(subject: Subject): Detected {
  const { isBlocked, isProfileLost, isFrozen, reason, inputs } = obstacleOf(subject) ?? {};
  if (!isBlocked || isProfileLost || isFrozen || ownFindings.includes(reason)) return undefined;
  const code = plannedCause(reason, inputs?.profile, subject.site.traits);
  const { cause, remedy = [] } = explain(subject, 'cannot be updated', code);
  return { cause, reason, advice: code === 'NO_PROFILE' ? remedy : [showMessage, remedy] };
}

export function contentUnknown({ record }: Subject): Detected {
  if (!hasUnknownContent(record)) return undefined;
  return { cause: 'has content that is newer than the store, so only an update by its name replaces it' };
}

export function conditionUnknown(subject: Subject): Detected {
  const obstacle = obstacleOf(subject);
  if (obstacle === undefined || obstacle.isBlocked || obstacle.isProfileLost) return undefined;
  const { message, reason } = obstacle;
  const cause = 'cannot be compared with what the site would deliver';
  return {
    cause,
    details: message,
    reason,
    advice: findCause(reason)?.remedy,
    origin: findCause(reason)?.origin,
  };
}

export function beingChecked(subject: Subject): Detected {
  const { record, condition, site, now } = subject;
  const whyStale = site.whyStale?.(record);
  if (whyStale !== undefined)
    return {
      cause: 'has a record that may be out of date',
      details: whyStale,
      advice: 'Run "slipway cluster" to check the members',
    };
  if (condition === undefined) return undefined;
  if (hasUncertainFiles(record) || replacementOf(record, site, now) !== undefined) return undefined;
  const cause = 'is being compared with what the site would deliver';
  if (condition.condition === 'UNKNOWN' && obstacleOf(subject) === undefined)
    return { cause, details: condition.message, advice: "Wait for the node's next check-in" };
  if (!site.awaitsAssessment?.(record)) return undefined;
  return { cause };
}

export function outdated({ condition }: Subject): Detected {
  if (condition?.condition !== 'OUTDATED') return undefined;
  return { cause: 'differs from what the site would deliver', details: condition.message };
}

export function filesModified({ record: { installation }, condition }: Subject): Detected {
  if (condition?.condition !== 'MODIFIED') return undefined;
  return {
    cause: 'has delivered files that were edited or deleted',
    details: installation?.modifiedPaths.join('\n'),
  };
}
