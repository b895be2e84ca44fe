// Groups the problems of the site's services by cause.

import type { SiteProblem } from '../gen/slipway/provisioner/v1/problems.ts';
import type { GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';
import type { ListWebhooksResponse } from '../gen/slipway/provisioner/v1/webhooks.ts';
import { statusProblems } from './status-problems.ts';

export interface ServiceCause {
  /** The kind of its problems. */
  readonly code: string;
  /** At least one, the most severe first. */
  readonly problems: [SiteProblem, ...SiteProblem[]];
}

/**
 * Problems of one kind with one remedy have one cause, such as the secrets of a missing directory.
 *
 * @param now Unix milliseconds
 */
export function serviceCauses(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  now: number,
): ServiceCause[] {
  const problems = [
    ...(status.siteProblems?.problems ?? []),
    ...statusProblems(status, webhooks, now).map((problem) => ({ ...problem, members: [] })),
  ];
  const isStoreUnwritable = problems.some(({ kind }) => kind === 'STORE_UNWRITABLE');
  const causes = new Map<string, ServiceCause>();
  for (const problem of problems) {
    // The store's entry has the number of lost events.
    if (problem.kind === 'EVENTS_LOST' && isStoreUnwritable) continue;
    const key = problem.kind + problem.advice;
    const cause = causes.get(key);
    if (cause === undefined) causes.set(key, { code: problem.kind, problems: [problem] });
    else cause.problems.push(problem);
  }
  return [...causes.values()];
}
