// Diagnoses a node. Every view of a node's health presents this result.

import { pausedAdvice } from '../../../shared/grpc/obstacle.js';
import type { Diagnosis, Finding, Health } from '../model/finding.js';
import { conditionOf } from '../model/node-condition.js';
import type { Assessment, NodeRecord } from '../model/node-record.js';
import { joinSentences } from './format.js';
import { replacementOf } from './machines.js';
import { type FindingCode, findingCodes, rules } from './rules.js';
import type { Occurrence, SiteState, Subject } from './subject.js';

export type NodeDiagnosis = Diagnosis<FindingCode>;

/** Diagnoses records with the site's state at one moment. */
export type Diagnose = (record: NodeRecord) => NodeDiagnosis;

const orderedRules = findingCodes.map((code) => [code, rules[code]] as const);

const possiblyReplaced: Assessment = {
  condition: 'UNKNOWN',
  message: 'another machine may have replaced the node',
};

/**
 * Applies every rule to a record. It is pure.
 *
 * @param now Unix milliseconds
 */
export function diagnose(record: NodeRecord, site: SiteState, now: number): NodeDiagnosis {
  const condition = replacementOf(record, site, now) ? possiblyReplaced : conditionOf(record, now);
  const subject: Subject = { record, condition, site, now };
  const findings: Finding<FindingCode>[] = [];
  let health: Health = 'WELL';
  for (const [code, rule] of orderedRules) {
    if (record.state !== 'CONFIRMED' && !rule.inAnyState) continue;
    const detected = rule.detect(subject);
    if (detected === undefined) continue;
    for (const occurrence of 'cause' in detected ? [detected] : detected) {
      findings.push(findingOf(code, occurrence, subject, findings[0]));
      if (health === 'WELL') health = occurrence.health ?? rule.health;
    }
  }
  return { health, findings: findings.map((each) => withObstacle(each, findings, site)), condition };
}

function findingOf(
  code: FindingCode,
  { cause, details = '', reason = '', since, remedy, advice }: Occurrence,
  { record, site }: Subject,
  mostUrgent: Finding | undefined,
): Finding<FindingCode> {
  const rule = rules[code];
  const steps =
    rule.yields && mostUrgent
      ? `Follow the advice for ${mostUrgent.code}`
      : joinSentences(remedy, advice ?? rule.advice);
  return {
    code,
    severity: rule.severity,
    cause,
    details,
    reason,
    since,
    advice: withPublishing(steps, site).replaceAll(/\bNAME\b/g, () => record.identity),
  };
}

/** Adds the step that publishes an edit. Without it, a retry would send the failed revision again. */
function withPublishing(advice: string, site: SiteState): string {
  if (!site.isPublishing || advice.includes('"slipway apply"')) return advice;
  const suggestsEdit = /\b(profiles?|template|agent_release)\b/.test(advice);
  if (!suggestsEdit) return advice;
  return joinSentences(advice, 'If you edit the profiles, publish them first with "slipway apply"');
}

/** Starts the advice with the step that must come first, if one of its commands would fail now. */
function withObstacle(
  finding: Finding<FindingCode>,
  all: readonly Finding<FindingCode>[],
  site: SiteState,
): Finding<FindingCode> {
  const obstacle = obstacleTo(finding.advice, all, site);
  return obstacle === undefined ? finding : { ...finding, advice: joinSentences(obstacle, finding.advice) };
}

function obstacleTo(
  advice: string,
  all: readonly Finding<FindingCode>[],
  site: SiteState,
): string | undefined {
  const updates = advice.includes('"slipway update ');
  const needsRun = updates || advice.includes('"slipway provision ');
  if (site.isPaused && needsRun) return pausedAdvice;
  if (site.lacksRevision && needsRun) return 'No profiles are in use, so run "slipway apply" first';
  if (!updates) return undefined;
  if (site.areProfilesInvalid)
    return 'Correct the invalid profiles first; "slipway profiles check" shows the error';
  const blocker = all.find(({ code }) => rules[code].blocksUpdates);
  return blocker === undefined ? undefined : `First follow the advice for ${blocker.code}`;
}
