// Diagnoses a node. Every view of a node's health presents this result.

import { pausedAdvice } from '../../../../shared/grpc/obstacle.ts';
import { renderAdvice, type Step, stepsOf } from '../../../../shared/model/advice.ts';
import { contentFailureOf } from '../../model/content-failure.ts';
import type { Diagnosis, Finding, Health } from '../../model/finding.ts';
import { conditionOf } from '../../model/node-condition.ts';
import { type Assessment, isUpToDate, type NodeRecord } from '../../model/node-record.ts';
import { circumstancesOf } from './circumstances.ts';
import { describeConflict, replacementOf } from './machines.ts';
import { type FindingCode, findingCodes, rules } from './rules.ts';
import type { Occurrence, SiteState, Subject } from './subject.ts';

export type NodeDiagnosis = Diagnosis<FindingCode> & Pick<SiteState, 'traits' | 'failedProfiles'>;

/** Diagnoses records with the site's state at one moment. */
export type Diagnose = (record: NodeRecord) => NodeDiagnosis;

type Found = Occurrence & { readonly code: FindingCode };

const failingHelperAdvice =
  'The helper fails for every node, so fix it first; "slipway status" shows the error';

const contentFailureCodes: readonly FindingCode[] = [
  'ROLLBACK_FAILED',
  'UPDATE_UNANSWERED',
  'PROVISIONING_FAILED',
  'UPDATE_FAILED',
  'AGENT_FELL_BACK',
];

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
  const found: Found[] = [];
  let health: Health = 'WELL';
  for (const [code, rule] of orderedRules) {
    if (record.state !== 'CONFIRMED' && !rule.inAnyState) continue;
    const detected = rule.detect(subject);
    if (detected === undefined) continue;
    for (const occurrence of 'cause' in detected ? [detected] : detected) {
      found.push({ ...occurrence, code });
      if (health === 'WELL') health = occurrence.health ?? rule.health;
    }
  }
  const findings = found.map((each) => findingOf(each, found, subject));
  return { health, findings, condition, traits: site.traits, failedProfiles: site.failedProfiles };
}

function findingOf(own: Found, all: readonly Found[], subject: Subject): Finding<FindingCode> {
  const { code, cause, reason = '', since, nodeKey } = own;
  const root = rootOf(own, all);
  const details = [own.details];
  // A view that shows only the most urgent finding must still show why its advice applies.
  if (all.indexOf(root) > all.indexOf(own)) details.push(`It ${root.cause}.`, root.details);
  if (own === all[0]) details.push(describeConflict(subject));
  return {
    code,
    severity: rules[code].severity,
    cause,
    details: details.filter(Boolean).join('\n'),
    reason,
    since,
    nodeKey,
    secondary: all.find((each) => rootOf(each, all) === root) === own ? undefined : true,
    origin: root.origin,
    advice: adviceOf(root, all, subject),
  };
}

/** Returns the finding whose advice applies, which is another one if this one only follows from it. */
function rootOf(own: Found, all: readonly Found[]): Found {
  const { yields, follows } = rules[own.code];
  const other = yields ? all[0] : all.find(({ code }) => follows?.includes(code));
  return other === undefined || other === own ? own : rootOf(other, all);
}

/** The advice starts with whatever would make one of its steps fail now. */
function adviceOf(own: Found, all: readonly Found[], { record, site }: Subject): string {
  const { code, remedy = [], advice = rules[code].advice, nodeKey } = own;
  const known = { ...circumstancesOf(site.traits, record), identity: record.identity, nodeKey };
  const steps = stepsOf([remedy, advice], known);
  const caution = obstacleTo(steps, all, site) ?? failureElsewhere(steps, record, site);
  return renderAdvice([riskToNewMachines(own, record, site) ?? [], caution ?? [], steps], known);
}

/** Returns a warning if the finding is about content that has failed on the node, and that its profile still has. */
function riskToNewMachines(
  { code }: Found,
  record: NodeRecord,
  { failedProfiles }: SiteState,
): string | undefined {
  const profile = record.assessment?.inputs?.profile ?? record.profile ?? '';
  if (!contentFailureCodes.includes(code) || !failedProfiles?.has(profile)) return undefined;
  return contentFailureOf(record) && 'New machines of its profile still receive the failed content';
}

function failureElsewhere(
  steps: readonly Step[],
  { identity, profile, assessment }: NodeRecord,
  { failedProfiles }: SiteState,
): string | undefined {
  if (isUpToDate(assessment) || !steps.some(({ kind }) => kind === 'UPDATE')) return undefined;
  const other = failedProfiles
    ?.get(assessment?.inputs?.profile ?? profile ?? '')
    ?.find((each) => each !== identity);
  if (other === undefined) return undefined;
  return `The new content of its profile has failed on ${other}, so see "slipway why ${other}" first`;
}

function obstacleTo(steps: readonly Step[], all: readonly Found[], site: SiteState): string | undefined {
  const updates = steps.some(({ kind }) => kind === 'UPDATE');
  if (!updates && !steps.some(({ kind }) => kind === 'RUN')) return undefined;
  if (site.isPaused) return pausedAdvice;
  if (site.lacksRevision) return 'No profiles are in use, so run "slipway apply" first';
  // Updates bypass the breaker.
  if (!updates) return site.isHelperFailing ? failingHelperAdvice : undefined;
  if (site.areProfilesInvalid)
    return 'Correct the invalid profiles first; "slipway profiles check" shows the error';
  const isBlocked = all.some(({ code }) => rules[code].blocksUpdates);
  return isBlocked ? 'First correct what blocks its updates; "slipway plan NAME" shows the cause' : undefined;
}
