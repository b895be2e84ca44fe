// Describes the problems of the site's services, with one entry for each cause.

import type { SiteReport } from '../../../shared/attention/attention.ts';
import { allKinds, type KindOfProblem } from '../../../shared/attention/kinds.ts';
import type { ServiceCause } from '../../../shared/attention/service-causes.ts';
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
import { breakerLine, logLines, profilesLines, queueLine, webhookLines } from './dependencies.ts';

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

/** A later release's provisioner may list kinds that this table lacks. */
const kinds: Readonly<Record<string, KindOfProblem>> = allKinds;

/** These warnings do not stop the site, but its changes or its events do not arrive. */
const severeWarnings: readonly string[] = ['PROFILES_INVALID', 'WEBHOOK_FAILING'];

/** Returns true if the entry is a step of a new site's set-up, and not a fault. */
export function isFirstStep({ code, isSevere }: Entry): boolean {
  return !isSevere && kinds[code]?.firstStepTitle !== undefined;
}

export function serviceEntry(cause: ServiceCause, report: SiteReport, view: View): Entry {
  const [problem] = cause.problems;
  return {
    topic: 'SERVICE',
    code: printable(cause.code),
    isSevere: isSevereCause(cause, report.status),
    title: titleOf(problem),
    details: detailsOf(cause, report, view),
    advice: printable(problem.advice),
  };
}

/** Returns true for a line in the style of a fault or a warning. */
export function isHighlighted(line: StyledText): line is Exclude<StyledText, string> {
  return typeof line !== 'string' && (line.style === 'bad' || line.style === 'busy');
}

function isSevereCause({ code, problems }: ServiceCause, { cluster }: GetStatusResponse): boolean {
  if (problems.some(({ severity }) => severity !== 'WARNING')) return true;
  // A member's problem is only a warning while every node has an owner.
  if (code === 'MEMBER_DOWN') return Boolean(cluster?.unownedPartitions);
  return severeWarnings.includes(code);
}

function titleOf({ kind, severity }: SiteProblem): string {
  const texts = kinds[kind];
  if (texts === undefined) return 'The site has a problem.';
  if (severity === 'CRITICAL') return texts.expiredTitle ?? texts.title;
  if (severity === 'WARNING') return texts.firstStepTitle ?? texts.title;
  return texts.title;
}

/** A component's lines replace the messages, which omit errors because they also reach chat rooms and /readyz. */
function detailsOf({ code, problems }: ServiceCause, report: SiteReport, view: View): string[] {
  const messages = problems.map(describeProblem);
  const lines = componentLines(code, report, view)
    .filter(isHighlighted)
    .map((line) => sentence(plainText(line)));
  // The event log is only one of the stores.
  if (code === 'STORE_UNWRITABLE') return [...messages, ...lines];
  return lines.length > 0 ? lines : messages;
}

function describeProblem({ message, members }: SiteProblem): string {
  const reporters = members.length > 0 ? ` (reported by ${printable(members.join(', '))})` : '';
  return sentence(summariseLines(message) + reporters);
}

/** Returns the lines of the problem's component, of which the highlighted ones describe the problem. */
function componentLines(kind: string, { status, webhooks }: SiteReport, view: View): StyledText[] {
  switch (kind) {
    case 'PAUSED':
      return pauseLines(status.pause, view);
    case 'NOT_READY':
      return [{ text: printable(status.notReadyBecause), style: 'bad' }];
    case 'MEMBER_DOWN':
      return memberLines(status);
    case 'PROFILES_INVALID':
      return profilesLines(status.profiles, view);
    case 'HELPER_FAILING':
      return [breakerLine(status.breaker, view)];
    case 'STORE_UNWRITABLE':
    case 'EVENTS_LOST':
      return logLines(status.log);
    case 'QUEUE_FULL':
      return [queueLine(status.queue)];
    case 'WEBHOOK_FAILING':
      return webhookLines(webhooks);
    default:
      return [];
  }
}

function memberLines({ cluster }: GetStatusResponse): StyledText[] {
  if (cluster === undefined) return [];
  const members = cluster.members.flatMap((member) => {
    // The site's problems include those of each member that has answered.
    const cause = member.status ? undefined : problemOf(member);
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
