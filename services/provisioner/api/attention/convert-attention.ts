// Converts the causes that need an operator to the problems that announce them. These reach chat rooms, so they have
// only fixed text, codes, IDs and names: no hook's output, no error message and no title of a change.

import { findAttention, type SiteReport } from '../../../../shared/attention/attention.ts';
import type { FaultKind } from '../../../../shared/attention/faults.ts';
import type { ServiceCause } from '../../../../shared/attention/service-causes.ts';
import type { SiteAttention, UnlistedFault } from '../../model/attention.ts';
import { problemKey, type SiteProblem } from '../../model/problem.ts';
import { toFleetView } from './convert-fleet.ts';

const seeStatus = '`slipway status` has the cause and the next step.';

/** The severity applies if the fault is severe. It is that of the listed problem, if the kind has one. */
const faultTexts: Readonly<Record<FaultKind, readonly [SiteProblem['severity'], string]>> = {
  PAUSED: ['WARNING', 'provisioning is paused'],
  NOT_READY: ['CRITICAL', 'the provisioner is not ready'],
  MEMBER_DOWN: ['WARNING', 'a member does not answer, or some nodes have no owner'],
  ENROLMENT_CLOSED: ['CRITICAL', 'no new machine can enrol'],
  PROFILES_INVALID: ['WARNING', 'the changed profiles are invalid'],
  NO_REVISION: ['CRITICAL', 'no profiles are in use'],
  HELPER_FAILING: ['CRITICAL', 'the helper fails for every node'],
  DISCOVERY_UNREACHABLE: ['WARNING', 'a discovery instance is not watched'],
  EVENTS_LOST: ['CRITICAL', 'events could not be written, and are lost'],
  QUEUE_FULL: ['CRITICAL', 'the queue is full'],
  WEBHOOK_FAILING: ['WARNING', 'a webhook fails'],
  CREDENTIAL_EXPIRY: ['CRITICAL', 'a credential expires soon, or has expired'],
  SIGNER_UNAVAILABLE: ['CRITICAL', 'a credential is unusable'],
  FILE_INVALID: ['WARNING', 'a credential file is invalid'],
};

/** @param now Unix milliseconds */
export function toSiteAttention(report: SiteReport, now: number): SiteAttention {
  const { causes } = findAttention(report, now);
  return {
    faults: causes.filter((cause) => cause.topic === 'SERVICE').flatMap(unlistedFaults),
    fleet: toFleetView(report, causes),
  };
}

function unlistedFaults({ problems, faults }: ServiceCause): UnlistedFault[] {
  const listed = problems.map(problemKey);
  const isExplained = problems.length > 0;
  return faults
    .filter((fault) => !listed.includes(problemKey(fault)))
    .map(({ kind, subject, isSevere }) => {
      const [severity, message] = faultTexts[kind];
      return {
        kind,
        subject,
        severity: isSevere && !isExplained ? severity : 'WARNING',
        message,
        advice: seeStatus,
        isExplained,
      };
    });
}
