// Groups the listed problems and the faults of the site's services by cause.

import type { SiteProblem } from '../gen/slipway/provisioner/v1/problems.ts';
import type { GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';
import type { ListWebhooksResponse } from '../gen/slipway/provisioner/v1/webhooks.ts';
import { type Fault, faultsOf } from './faults.ts';

/** It has at least one problem or one fault. */
export interface ServiceCause {
  /** The kind of its first problem, or else of its first fault. */
  readonly code: string;
  /** The most severe first. */
  readonly problems: SiteProblem[];
  readonly faults: Fault[];
}

/**
 * A provisioner older than 0.4.0 lists no problems, so only its components show its faults.
 *
 * @param now Unix milliseconds
 */
export function serviceCauses(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  now: number,
): ServiceCause[] {
  const { problems = [] } = status.siteProblems ?? {};
  const causes = byRemedy(problems);
  if (status.pause?.paused) causes.unshift(causeOf({ kind: 'PAUSED', subject: 'site', isSevere: false }));
  // A halted copy's other faults follow from that.
  if (problems.some(({ kind }) => kind === 'ORIGINAL_RUNNING')) return causes;
  for (const fault of faultsOf(status, webhooks, now)) {
    const cause = causes.find(({ code }) => code === fault.kind || fault.explainedBy?.includes(code));
    if (cause === undefined) causes.push(causeOf(fault));
    else cause.faults.push(fault);
  }
  // A provisioner that is not ready usually lists a problem with the reason.
  if (status.ready || causes.some(explainsUnreadiness)) return causes;
  return [causeOf({ kind: 'NOT_READY', subject: 'provisioner', isSevere: true }), ...causes];
}

/** For these kinds, a component's state is more detailed than the listed problem, and can make it severe. */
const detailedKinds: readonly Fault['kind'][] = [
  'MEMBER_DOWN',
  'PROFILES_INVALID',
  'HELPER_FAILING',
  'EVENTS_LOST',
  'WEBHOOK_FAILING',
];

/** Returns the faults that do not merely repeat a listed problem. */
export function informativeFaults({ problems, faults }: ServiceCause): Fault[] {
  return faults.filter(({ kind }) => problems.length === 0 || detailedKinds.includes(kind));
}

export function isSevereCause(cause: ServiceCause): boolean {
  if (cause.problems.some(({ severity }) => severity !== 'WARNING')) return true;
  return informativeFaults(cause).some(({ isSevere }) => isSevere);
}

function explainsUnreadiness(cause: ServiceCause): boolean {
  return isSevereCause(cause) && cause.code !== 'WEBHOOK_FAILING';
}

function causeOf(fault: Fault): ServiceCause {
  return { code: fault.kind, problems: [], faults: [fault] };
}

/** Problems of one kind with one remedy have one cause, such as the secrets of a missing directory. */
function byRemedy(problems: readonly SiteProblem[]): ServiceCause[] {
  const causes = new Map<string, ServiceCause>();
  for (const problem of problems) {
    const key = problem.kind + problem.advice;
    const cause = causes.getOrInsert(key, { code: problem.kind, problems: [], faults: [] });
    cause.problems.push(problem);
  }
  return [...causes.values()];
}
