// Detects the findings that come from a confirmed node's assessment, which is the stored summary of its plan.

import { hasUncertainFiles } from '../model/failed-update.js';
import type { Assessment } from '../model/node-record.js';
import { refusalReason } from '../model/outcome.js';
import { replacementOf } from './machines.js';
import { planAdvice } from './remediation.js';
import type { Detected, Subject } from './subject.js';

/** Returns the stored assessment if it is why the node's condition is unknown. */
function obstacleOf({ record, condition }: Subject): Assessment | undefined {
  return condition?.condition === 'UNKNOWN' && condition === record.assessment ? condition : undefined;
}

/** A refusal stops renewals whatever else is known about the node. */
export function nodeRefused({ record: { assessment } }: Subject): Detected {
  if (assessment?.reason !== refusalReason) return undefined;
  return {
    cause: 'is refused by its profile or the helper, so its renewals have stopped',
    reason: refusalReason,
  };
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

export function updateBlocked(subject: Subject): Detected {
  const { isBlocked, isProfileLost, reason } = obstacleOf(subject) ?? {};
  if (!isBlocked || isProfileLost || reason === refusalReason || reason === 'SECRET_MISSING')
    return undefined;
  return { cause: `cannot be updated, because an update would end with ${reason}`, reason };
}

export function conditionUnknown(subject: Subject): Detected {
  const obstacle = obstacleOf(subject);
  if (obstacle === undefined || obstacle.isBlocked || obstacle.isProfileLost) return undefined;
  const { message, reason } = obstacle;
  const cause = 'cannot be compared with what the site would deliver';
  return { cause, details: message, reason, advice: planAdvice.get(reason ?? '') };
}

export function beingChecked(subject: Subject): Detected {
  const { record, condition, site, now } = subject;
  if (condition === undefined) return undefined;
  if (hasUncertainFiles(record) || replacementOf(record, site, now) !== undefined) return undefined;
  const cause = 'is being checked';
  if (condition.condition === 'UNKNOWN' && obstacleOf(subject) === undefined)
    return { cause, details: condition.message, advice: "Wait for the node's next check-in" };
  if (!site.awaitsAssessment?.(record)) return undefined;
  return { cause, details: 'its condition dates from before the last change' };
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
