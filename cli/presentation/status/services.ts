// Describes the faults of the site's services, with one entry for each.

import type { SiteProblem } from '../../../shared/gen/slipway/provisioner/v1/problems.js';
import type {
  GetStatusResponse,
  PauseStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { summariseLines } from '../text/multiline.js';
import { sentence } from '../text/sentence.js';
import { plainText, type StyledText } from '../text/style.js';
import { formatSince } from '../text/time.js';
import type { View } from '../text/view.js';
import { problemOf, unownedNote } from './cluster.js';
import {
  breakerLine,
  credentialLine,
  discoveryLines,
  logLines,
  nodeKeysLine,
  profilesLines,
  queueLine,
  webhookLines,
} from './dependencies.js';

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

/** The lines of a component, whose highlighted ones are a fault. */
interface Component {
  /** The first one names the fault. */
  readonly kinds: readonly [string, ...string[]];
  readonly lines: readonly StyledText[];
  /** Whether the lines replace or follow the message of a listed problem. By default, they are omitted. */
  readonly effect?: 'REPLACE' | 'ADD';
  /** Applies if the provisioner lists no such problem. */
  readonly advice?: string;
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

const checkLog = "Check the provisioner's log.";
const credentialKinds = ['CREDENTIAL_EXPIRY', 'SIGNER_UNAVAILABLE', 'FILE_INVALID'];

/** A provisioner older than 0.4.0 lists no problems, so only its components show its faults. */
export function serviceEntries(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  view: View,
): Entry[] {
  const { problems = [] } = status.siteProblems ?? {};
  const entries = [...pauseEntry(status.pause, view), ...problemEntries(problems)];
  // A halted copy's other faults follow from that.
  if (problems.some(({ kind }) => kind === 'ORIGINAL_RUNNING')) return entries;
  for (const { kinds, lines, effect, advice = checkLog } of componentsOf(status, webhooks, view)) {
    const faults = lines.filter(isHighlighted);
    const isListed = problems.some(({ kind }) => kinds.includes(kind));
    if (faults.length === 0 || (isListed && effect === undefined)) continue;
    const details = faults.map((line) => sentence(plainText(line)));
    const isSevere = faults.some(({ style }) => style === 'bad');
    const problem = entries.find(({ code }) => kinds.includes(code));
    if (problem === undefined) {
      const [code] = kinds;
      entries.push({ topic: 'SERVICE', code, isSevere, title: titles[code] ?? '', details, advice });
    } else {
      entries[entries.indexOf(problem)] = {
        ...problem,
        isSevere: problem.isSevere || isSevere,
        details: effect === 'REPLACE' ? details : [...problem.details, ...details],
      };
    }
  }
  // A provisioner that is not ready usually has a problem that says why.
  if (status.ready || entries.some(({ code, isSevere }) => isSevere && code !== 'WEBHOOK_FAILING'))
    return entries;
  const details = [sentence(printable(status.notReadyBecause))];
  const title = 'The provisioner is not ready.';
  return [
    { topic: 'SERVICE', code: 'NOT_READY', isSevere: true, title, details, advice: checkLog },
    ...entries,
  ];
}

/** Returns true for a line in the style of a fault or a warning. */
export function isHighlighted(line: StyledText): line is Exclude<StyledText, string> {
  return typeof line !== 'string' && (line.style === 'bad' || line.style === 'busy');
}

function componentsOf(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  view: View,
): Component[] {
  const { profiles, breaker, discoveries, credentials, log, queue } = status;
  const profileLines = profilesLines(profiles, view);
  return [
    {
      kinds: ['MEMBER_DOWN'],
      lines: clusterFaults(status),
      effect: 'REPLACE',
      advice: 'Start the member or check its log. `slipway cluster` has the details.',
    },
    {
      kinds: ['ENROLMENT_CLOSED'],
      lines: [nodeKeysLine(status)],
      advice: 'Check the bindings, then run `slipway identity open`.',
    },
    profiles?.problem
      ? { kinds: ['PROFILES_INVALID'], lines: profileLines, effect: 'REPLACE' }
      : { kinds: ['NO_REVISION'], lines: profileLines },
    { kinds: ['HELPER_FAILING'], lines: [breakerLine(breaker, view)], effect: 'REPLACE' },
    { kinds: ['DISCOVERY_UNREACHABLE'], lines: discoveries.flatMap((each) => discoveryLines(each, view)) },
    { kinds: ['EVENTS_LOST', 'STORE_UNWRITABLE'], lines: logLines(log), effect: 'ADD' },
    { kinds: ['QUEUE_FULL'], lines: [queueLine(queue)], advice: 'Increase queue_limit or workers.' },
    {
      kinds: ['WEBHOOK_FAILING'],
      lines: webhookLines(webhooks),
      effect: 'REPLACE',
      advice: 'Fix the receiver. If it rejects one event, run `slipway webhooks skip NAME`.',
    },
    ...credentials.map((each): Component => {
      const ifUsable = each.message === '' ? 'CREDENTIAL_EXPIRY' : 'FILE_INVALID';
      const kind = each.usable ? ifUsable : 'SIGNER_UNAVAILABLE';
      return { kinds: [kind, ...credentialKinds], lines: [credentialLine(each, view)] };
    }),
  ];
}

/** A member's problem is only a warning while every node has an owner. */
function clusterFaults({ cluster, siteProblems }: GetStatusResponse): StyledText[] {
  if (cluster === undefined) return [];
  const members = cluster.members.flatMap((member): StyledText[] => {
    // The site's problems include those of each member that has answered.
    const cause = siteProblems && member.status ? undefined : problemOf(member);
    return cause === undefined ? [] : [{ text: `${printable(member.name)}: ${cause}`, style: 'busy' }];
  });
  return [...members, ...unownedNote(cluster).map((text): StyledText => ({ text, style: 'bad' }))];
}

/** Problems of one kind with one remedy share an entry, such as the secrets of a missing directory. */
function problemEntries(mostSevereFirst: readonly SiteProblem[]): Entry[] {
  const entries = new Map<string, Entry>();
  for (const { kind, severity, message, members, advice } of mostSevereFirst) {
    const expiredTitle = severity === 'CRITICAL' ? expiredTitles[kind] : undefined;
    const firstStepTitle = severity === 'WARNING' ? firstStepTitles[kind] : undefined;
    const reporters = members.length > 0 ? ` (reported by ${printable(members.join(', '))})` : '';
    const entry = entries.get(kind + advice) ?? {
      topic: 'SERVICE',
      code: printable(kind),
      isSevere: severity !== 'WARNING',
      title: expiredTitle ?? firstStepTitle ?? titles[kind] ?? 'The site has a problem.',
      details: [],
      advice: printable(advice),
    };
    const details = [...entry.details, sentence(summariseLines(message) + reporters)];
    entries.set(kind + advice, { ...entry, details });
  }
  return [...entries.values()];
}

function pauseEntry(pause: PauseStatus | undefined, view: View): Entry[] {
  if (pause?.paused !== true) return [];
  const by = pause.by === '' ? '' : ` by ${printable(pause.by)}`;
  const message = pause.message === '' ? '' : `: ${printable(pause.message)}`;
  const details = [sentence(`Paused${by} ${formatSince(pause.since, view)}${message}`)];
  const advice = 'To continue, run `slipway resume`.';
  return [
    { topic: 'SERVICE', code: 'PAUSED', isSevere: false, title: 'Provisioning is paused.', details, advice },
  ];
}
