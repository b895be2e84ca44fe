// Formats a plan for the terminal.

import {
  type NodePlan,
  type PlanNodesResponse,
  PlanResult,
} from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { pausedAdvice } from '../../../shared/grpc/obstacle.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { joinWords } from '../../../shared/process/shell-words.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { examples } from '../describe/attention.ts';
import { adviceLine, describeFinding } from '../describe/findings.ts';
import { editedPaths } from '../describe/installation.ts';
import { joinLines, printableLines } from '../text/multiline.ts';
import { colourise, type Style } from '../text/style.ts';
import type { View } from '../text/view.ts';
import { indented, wrap } from '../text/wrap.ts';
import {
  blockedPortWarnings,
  editNotes,
  effectNotes,
  groupAdvice,
  grouped,
  isListed,
  movesToHelperWithoutDryRun,
  pathChanges,
  planFindings,
  planWarning,
  type Section,
  sectionOf,
  sections,
} from './groups.ts';

export interface PlanLayout {
  /** Lists everything instead of the first items of each list. */
  readonly full: boolean;
  /** The arguments of the command that applies the plan. */
  readonly selection: readonly string[];
  /** Nodes outside the plan whose update of one of its profiles has failed. */
  readonly failedElsewhere?: readonly string[];
  readonly isPaused?: boolean | undefined;
  readonly isPublishing?: boolean;
}

/** The text that a group of nodes would receive. */
export interface GroupDiff {
  readonly lines: readonly string[];
  /** Returns true if the lines show this for every node of the group, such as `changed` for a path. */
  shows(change: string, path: string): boolean;
}

/** The lengths of shortened lists. */
const limits = { groups: 10, nodes: 10, paths: 20 };

const reprovisionSingly =
  'To apply the changes, set node_keys for updates in place, or reprovision only the nodes that would change, by their IDs. The others could stay in provisioning mode.';

export function planLines(plan: PlanNodesResponse, layout: PlanLayout, view: View): string[] {
  if (plan.profilesProblem !== '') return invalidProfilesLines(plan.profilesProblem, view);
  if (plan.nodes.length === 0) return ['No confirmed node matches, so nothing would change.'];
  const mustWait = layout.isPaused && plan.nodes.some(({ selected }) => selected);
  return [
    ...groupLines(plan.nodes, layout.full, view),
    totalsLine(plan),
    ...notSeenLines(plan.nodes),
    ...blockedPortWarnings(plan.nodes).flatMap((text) => wrap(`Warning: ${text}.`, view.columns)),
    nextStep(plan, layout),
    ...(mustWait ? [`${pausedAdvice}.`] : []),
  ];
}

/**
 * Returns the groups of nodes and their findings, each followed by an empty line.
 *
 * @param diffOf puts a diff into each group, and the names before it
 */
export function groupLines(
  nodes: readonly NodePlan[],
  isFull: boolean,
  view: View,
  diffOf?: (group: readonly NodePlan[]) => GroupDiff,
): string[] {
  const shorten = <T>(items: readonly T[], kind: keyof typeof limits, format: (item: T) => string[]) => {
    const shown = isFull ? items : items.slice(0, limits[kind]);
    const hidden = items.length - shown.length;
    const more = `… and ${count(hidden, `more ${kind.slice(0, -1)}`)} (--full lists all)`;
    return [...shown.flatMap(format), ...(hidden > 0 ? [more] : [])];
  };
  const linesOf = (group: readonly NodePlan[], title: string, style: Style) => {
    const profiles = [...new Set(group.map(({ profile }) => printable(profile)))].filter(Boolean);
    const source = profiles.length > 0 ? ` (profile ${profiles.join(', ')})` : '';
    const heading = `${count(group.length, 'node')} ${title}${source}:`;
    const names = shorten(group, 'nodes', ({ identity }) => [printable(identity)]).join(', ');
    const diff = diffOf?.(group);
    const first = group.slice(0, 1);
    const details = [
      ...shorten(
        first.flatMap((node) => detailsOf(node, diff)),
        'paths',
        (line) => [line],
      ),
      ...first.flatMap(noteLines),
      ...groupAdvice(group),
    ].map((line) => `  ${line}`);
    const styled = (text: string) => colourise({ text, style }, view);
    if (diff === undefined) return [styled(heading), ...details, ...indented(names, 4, view.columns), ''];
    return [...wrap(`${heading} ${names}`, view.columns).map(styled), ...diff.lines, ...details, ''];
  };
  const body = sections.flatMap(([result, title, style]) =>
    shorten(grouped(inSection(nodes, result).filter(isListed)), 'groups', (group) =>
      linesOf(group, title, style),
    ),
  );
  const findings = planFindings(nodes).flatMap(({ first, identities }) => [
    colourise(
      { text: `${count(identities.length, 'node')} with ${printable(first.code)}:`, style: 'bad' },
      view,
    ),
    ...[describeFinding(identities[0] ?? '', first), adviceLine(first.advice)].flatMap((line) =>
      indented(line, 2, view.columns),
    ),
    ...indented(
      shorten(identities, 'nodes', (identity) => [printable(identity)]).join(', '),
      4,
      view.columns,
    ),
    '',
  ]);
  return [...body, ...findings];
}

/** @param omitted the number of unchanged nodes that the plan does not list */
export function totalsLine(
  { nodes, revision }: Pick<PlanNodesResponse, 'nodes' | 'revision'>,
  omitted = 0,
): string {
  const totals = sections.flatMap(([result, title]) => {
    const length = inSection(nodes, result).length + (result === PlanResult.UNCHANGED ? omitted : 0);
    return length > 0 ? [`${length} ${title}`] : [];
  });
  const source = revision && ` at revision ${printable(shortRevision(revision))}`;
  return `Planned ${count(nodes.length + omitted, 'node')}${source}: ${totals.join(', ')}.`;
}

function notSeenLines(nodes: readonly NodePlan[]): string[] {
  const names = nodes
    .filter(({ notSeenSinceRestore }) => notSeenSinceRestore)
    .map(({ identity }) => identity);
  if (names.length === 0) return [];
  return [
    `The plan may be out of date for ${count(names.length, 'node')} without a check-in since a restore or a failover: ${examples(names, names.length)}.`,
  ];
}

function inSection(nodes: readonly NodePlan[], section: Section): NodePlan[] {
  return nodes.filter((node) => sectionOf(node) === section);
}

/** Omits the plan, because it was made from the previous profiles and ignores the edit. */
function invalidProfilesLines(problem: string, view: View): string[] {
  return [
    colourise({ text: 'There is no plan, because the edited profiles are invalid:', style: 'bad' }, view),
    ...printableLines(problem).map((line) => `  ${line}`),
    'The provisioner still uses the previous ones. Correct the files, and plan again.',
  ];
}

function nextStep(
  { nodes, updatesEnabled }: PlanNodesResponse,
  { selection, failedElsewhere = [], isPublishing }: PlanLayout,
): string {
  const has = (section: Section) => nodes.some((node) => sectionOf(node) === section);
  const hasChanges = has(PlanResult.CHANGED);
  const hasUnknown = nodes.some(
    ({ result, leftOutReason }) => result === PlanResult.UNKNOWN && leftOutReason !== 'UNCHANGED',
  );
  // Unlike an update, a reprovisioning that fails leaves its node in provisioning mode.
  const isSafe =
    updatesEnabled ||
    nodes.every(({ result }) => result === PlanResult.CHANGED || result === PlanResult.UNCHANGED);
  if (!isSafe && (hasChanges || hasUnknown)) return hasChanges ? reprovisionSingly : 'No change is known.';
  const unseen = nodes.filter(movesToHelperWithoutDryRun).length;
  if (unseen > 0)
    return `${count(unseen, 'node')} can lose all files and certificates. Check the helper's reply with "slipway helper test ID" before you update.`;
  const warning = planWarning(nodes, failedElsewhere, isPublishing);
  if (warning !== '') return warning;

  const command = printable(joinWords(['slipway', updatesEnabled ? 'update' : 'reprovision', ...selection]));
  const how = updatesEnabled ? `run: ${command}` : `set node_keys for updates in place, or run: ${command}`;
  if (hasChanges)
    return `To apply the changes${hasUnknown ? ' and bring the unknown nodes up to date' : ''}, ${how}`;
  if (hasUnknown) return `No change is known. To bring the unknown nodes up to date, ${how}`;
  if (
    has('PROFILE_LOST') ||
    has('SECRET_MISSING') ||
    has(PlanResult.REFUSED) ||
    planFindings(nodes).length > 0
  )
    return 'No node would change, but those listed above need attention.';
  return `Nothing would change${has('MODIFIED') ? ' without --force' : ''}.`;
}

function noteLines(node: NodePlan): string[] {
  const edits = editedPaths(node).map((path) => `edited   ${path}`);
  return [edits, editNotes(node), effectNotes(node)].flat();
}

function detailsOf(node: NodePlan, diff: GroupDiff | undefined): string[] {
  const { reason, message } = node;
  if (sectionOf(node) === 'FROZEN') return [`Reason: ${joinLines(message)}`];
  const changes = pathChanges(node).filter(([change, path]) => !diff?.shows(change, path));
  const width = Math.max('changed'.length, ...changes.map(([change]) => change.length));
  const paths = changes.map(([change, path]) => `${change.padEnd(width)}  ${path}`);
  return reason === '' ? paths : [`${printable(reason)}: ${joinLines(message)}`, ...paths];
}
