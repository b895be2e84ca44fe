// Describes the faults of the site's services, with one entry for each.

import type { SiteReport } from '../../../shared/attention/attention.ts';
import type { Fault, FaultKind } from '../../../shared/attention/faults.ts';
import {
  informativeFaults,
  isSevereCause,
  type ServiceCause,
} from '../../../shared/attention/service-causes.ts';
import type { SiteProblem } from '../../../shared/gen/slipway/provisioner/v1/problems.ts';
import type {
  GetStatusResponse,
  PauseStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { summariseLines } from '../text/multiline.ts';
import { sentence } from '../text/sentence.ts';
import { plainText, type StyledText } from '../text/style.ts';
import { formatSince } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { problemOf, unownedNote } from './cluster.ts';
import {
  breakerLine,
  credentialLine,
  discoveryLines,
  logLines,
  nodeKeysLine,
  profilesLines,
  queueLine,
  webhookLines,
} from './dependencies.ts';

/** One cause that needs an operator. All text is safe for a terminal. */
export interface Entry {
  readonly topic: 'SERVICE' | 'NODES' | 'ROLLOUT' | 'CHANGE' | 'MACHINES';
  /** The kind of the problem, the code of the finding or the ID of the rollout. A CHANGE needs no rollout, and has its own ID. */
  readonly code: string;
  /** The reason of the nodes' failure, if they have one. */
  readonly reason?: string | undefined;
  readonly isSevere: boolean;
  readonly title: string;
  readonly details: readonly string[];
  /** The lines of a hook's output or of another message, which follow the details. */
  readonly output?: readonly string[];
  readonly advice: string;
}

/** By the kind of a problem, or of a fault that only a component's state shows. */
const titles: Readonly<Record<string, string>> = {
  CREDENTIAL_EXPIRY: 'A credential expires soon.',
  OPERATOR_EXPIRY: "An operator's certificate expires soon.",
  NODE_CREDENTIALS: "Nodes' credentials are overdue.",
  STORE_UNWRITABLE: 'The store cannot be written.',
  SIGNER_UNAVAILABLE: 'A credential is unusable.',
  FILE_INVALID: 'A credential file is invalid.',
  PROFILES_INVALID: 'The profiles are invalid.',
  SECRET_MISSING: 'A secret is missing or unusable.',
  SECRETS_KEY: 'The key of the secrets is missing or different.',
  NO_REVISION: 'No profiles are in use.',
  HELPER_FAILING: 'The helper fails for every node.',
  DISCOVERY_UNREACHABLE: 'Discovery is unreachable.',
  ENROLMENT_CLOSED: 'No new machine can enrol.',
  NODES_UNKNOWN: 'The store lacks nodes that are enrolled.',
  CONTENT_UNKNOWN: 'Nodes have content that is newer than the store.',
  NOT_SEEN_SINCE_RESTORE: 'Nodes have not checked in since the restore.',
  ORIGINAL_RUNNING: 'This provisioner is a copy, and has halted.',
  BACKUP_OVERDUE: 'A backup is overdue.',
  MEMBER_DOWN: 'A cluster member has a problem.',
  MEMBERS_DIFFER: "The members' settings differ.",
  JOIN_RULES_DIFFER: "The members' join rules differ.",
  LEASE_LAPSED: 'A cluster member has lost its lease.',
  SIZE_LIMIT: 'The site is close to a limit on its size.',
  WEBHOOK_FAILING: 'A webhook is failing.',
  EVENTS_LOST: 'Events are not being stored.',
  QUEUE_FULL: 'The queue is full.',
  PAUSED: 'Provisioning is paused.',
  NOT_READY: 'The provisioner is not ready.',
};

/** Replaces the title if the problem is critical. */
const expiredTitles: Readonly<Record<string, string>> = {
  CREDENTIAL_EXPIRY: 'A credential has expired.',
  OPERATOR_EXPIRY: "An operator's certificate has expired.",
};

/** Replaces the title if the problem is only a warning, as it is on a new site. */
const firstStepTitles: Readonly<Record<string, string>> = {
  ENROLMENT_CLOSED: 'The store is not open yet.',
  NO_REVISION: 'No profiles are published yet.',
};

/** Returns true if the entry is a step of a new site's set-up, and not a fault. */
export function isFirstStep({ code, isSevere }: Entry): boolean {
  return !isSevere && code in firstStepTitles;
}

/** Applies if the provisioner lists no problem for the fault. */
const faultAdvice: Readonly<Record<string, string>> = {
  PAUSED: 'To continue, run `slipway resume`.',
  MEMBER_DOWN: 'Start the member or check its log. `slipway cluster` has the details.',
  ENROLMENT_CLOSED: 'Check the bindings, then run `slipway identity open`.',
  QUEUE_FULL: 'Increase queue_limit or workers.',
  WEBHOOK_FAILING: 'Fix the receiver. If it rejects one event, run `slipway webhooks skip NAME`.',
} satisfies Partial<Record<FaultKind, string>>;

export function serviceEntry(cause: ServiceCause, report: SiteReport, view: View): Entry {
  const { code, problems } = cause;
  const [problem] = problems;
  const faults = informativeFaults(cause);
  // The faults of one component have the same lines.
  const faultDetails = new Set(faults.flatMap((fault) => describeFault(fault, report, view)));
  // A component's lines replace the message of its own problem.
  const shownProblems = faults.some(({ kind }) => kind === code) ? [] : problems;
  return {
    topic: 'SERVICE',
    code: printable(code),
    isSevere: isSevereCause(cause),
    title: titleOf(code, problem?.severity),
    details: [...shownProblems.map(describeProblem), ...faultDetails],
    advice: printable(problem?.advice ?? faultAdvice[code] ?? "Check the provisioner's log."),
  };
}

/** Returns true for a line in the style of a fault or a warning. */
export function isHighlighted(line: StyledText): line is Exclude<StyledText, string> {
  return typeof line !== 'string' && (line.style === 'bad' || line.style === 'busy');
}

/** @param severity undefined if the provisioner lists no problem */
function titleOf(kind: string, severity: string | undefined): string {
  const expiredTitle = severity === 'CRITICAL' ? expiredTitles[kind] : undefined;
  const firstStepTitle = severity === 'WARNING' ? firstStepTitles[kind] : undefined;
  return expiredTitle ?? firstStepTitle ?? titles[kind] ?? 'The site has a problem.';
}

function describeProblem({ message, members }: SiteProblem): string {
  const reporters = members.length > 0 ? ` (reported by ${printable(members.join(', '))})` : '';
  return sentence(summariseLines(message) + reporters);
}

function describeFault(fault: Fault, report: SiteReport, view: View): string[] {
  return componentLines(fault, report, view)
    .filter(isHighlighted)
    .map((line) => sentence(plainText(line)));
}

/** Returns the lines of the fault's component, of which the highlighted ones describe the fault. */
function componentLines(
  { kind, subject }: Fault,
  { status, webhooks }: SiteReport,
  view: View,
): StyledText[] {
  switch (kind) {
    case 'PAUSED':
      return pauseLines(status.pause, view);
    case 'NOT_READY':
      return [{ text: printable(status.notReadyBecause), style: 'bad' }];
    case 'MEMBER_DOWN':
      return memberLines(status);
    case 'ENROLMENT_CLOSED':
      return [nodeKeysLine(status)];
    case 'PROFILES_INVALID':
    case 'NO_REVISION':
      return profilesLines(status.profiles, view);
    case 'HELPER_FAILING':
      return [breakerLine(status.breaker, view)];
    case 'DISCOVERY_UNREACHABLE':
      return status.discoveries.flatMap((each) => discoveryLines(each, view));
    case 'EVENTS_LOST':
      return logLines(status.log);
    case 'QUEUE_FULL':
      return [queueLine(status.queue)];
    case 'WEBHOOK_FAILING':
      return webhookLines(webhooks);
    case 'CREDENTIAL_EXPIRY':
    case 'SIGNER_UNAVAILABLE':
    case 'FILE_INVALID':
      return status.credentials
        .filter(({ name }) => name === subject)
        .map((each) => credentialLine(each, view));
  }
}

function memberLines({ cluster, siteProblems }: GetStatusResponse): StyledText[] {
  if (cluster === undefined) return [];
  const members = cluster.members.flatMap((member) => {
    // The site's problems include those of each member that has answered.
    const cause = siteProblems && member.status ? undefined : problemOf(member);
    return cause === undefined ? [] : [`${printable(member.name)}: ${cause}`];
  });
  return [...members, ...unownedNote(cluster)].map((text) => ({ text, style: 'bad' }));
}

function pauseLines(pause: PauseStatus | undefined, view: View): StyledText[] {
  if (pause === undefined) return [];
  const by = pause.by === '' ? '' : ` by ${printable(pause.by)}`;
  const message = pause.message === '' ? '' : `: ${printable(pause.message)}`;
  return [{ text: `Paused${by} ${formatSince(pause.since, view)}${message}`, style: 'busy' }];
}
