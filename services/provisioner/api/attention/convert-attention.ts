// Converts the causes that need an operator to the problems that announce them. These reach chat rooms, so they have
// only fixed text, codes, IDs and names: no hook's output, no error message and no title of a change.

import { findAttention, type SiteReport } from '../../../../shared/attention/attention.ts';
import { statusProblems } from '../../../../shared/attention/status-problems.ts';
import type { SiteAttention } from '../../model/attention.ts';
import { toFleetView } from './convert-fleet.ts';

/** @param now Unix milliseconds */
export function toSiteAttention(report: SiteReport, now: number): SiteAttention {
  return {
    statusProblems: statusProblems(report.status, report.webhooks, now),
    fleet: toFleetView(report, findAttention(report, now).causes),
  };
}
