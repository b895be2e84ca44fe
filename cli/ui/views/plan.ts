// Formats a finished plan.

import { NodePlan } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { counted } from '../../../shared/text.ts';
import type { Plan } from '../../connection/plan.ts';
import { adviceLine, describeFinding } from '../../presentation/describe/findings.ts';
import { editedPaths } from '../../presentation/describe/installation.ts';
import {
  blockedPortWarnings,
  editNotes,
  effectNotes,
  groupAdvice,
  grouped,
  isListed,
  type PlanFinding,
  pathChanges,
  planFindings,
  planWarning,
  sectionOf,
  sections,
} from '../../presentation/plan/groups.ts';
import { joinLines } from '../../presentation/text/multiline.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { formatClock } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { PlanGroup, PlanView, TonedText } from '../protocol.ts';
import { findingTone, labelOf, toned } from './tones.ts';

const limits = {
  /** The groups for each result on a plan's page in the dashboard. @limit commands The others are counted. */
  groups: 50,
  /** The node names in one group on a plan's page in the dashboard. @limit commands The others are counted. */
  nodes: 30,
  /** The paths in one group on a plan's page in the dashboard. @limit commands The others are counted. */
  paths: 100,
};
const tones: Readonly<Record<string, TonedText['tone']>> = { added: 'good', removed: 'bad', refused: 'bad' };

export interface ReviewedPlan extends Plan {
  /** Nodes outside the plan whose update of one of its profiles has failed. */
  readonly failedElsewhere: readonly string[];
  readonly filterWarnings: readonly string[];
}

export function planView(id: string, reviewed: ReviewedPlan, at: Date, view: View): PlanView {
  const obstacle = planObstacle(reviewed);
  // The results would describe the previous profiles, not those that the operator has edited.
  const plan = reviewed.profilesProblem === '' ? reviewed : { ...reviewed, nodes: [] };
  const results = sections.map(([result, title, style]) => ({
    label: toned({ text: capitalise(title), style }),
    nodes: plan.nodes.filter((node) => sectionOf(node) === result),
  }));
  const groups = results.map(({ label, nodes }) => ({ label, all: grouped(nodes.filter(isListed)) }));
  const revision = plan.revision && ` against revision ${printable(shortRevision(plan.revision))}`;
  return {
    state: 'done',
    id,
    summary: `Planned ${counted(plan.nodes.length, 'confirmed node')}${revision} at ${formatClock(at, view)}.`,
    totals: results.flatMap(({ label, nodes }) =>
      nodes.length > 0 ? { ...label, count: nodes.length } : [],
    ),
    groups: groups
      .flatMap(({ label, all }) => all.slice(0, limits.groups).map((nodes) => groupOf(label, nodes)))
      .concat(planFindings(plan.nodes).map(findingGroup)),
    moreGroups: groups.reduce((sum, { all }) => sum + Math.max(all.length - limits.groups, 0), 0),
    selected: nodesToApply(plan).length,
    operation: plan.updatesEnabled ? 'update' : 'reprovision',
    obstacle,
    warning: obstacle === '' ? warningOf(plan) : '',
  };
}

function warningOf({ nodes, failedElsewhere, filterWarnings }: ReviewedPlan): string {
  const sentences = [...filterWarnings, ...blockedPortWarnings(nodes)].map((text) =>
    sentence(capitalise(text)),
  );
  return [planWarning(nodes, failedElsewhere), ...sentences].join(' ').trim();
}

/** Returns the nodes that the provisioner has selected. */
export function nodesToApply({ nodes }: Plan): string[] {
  return nodes.filter(({ selected }) => selected).map(({ identity }) => identity);
}

/** Returns why the plan cannot be applied, or an empty string. */
export function planObstacle({ revisionChanged, profilesProblem }: Plan): string {
  if (revisionChanged) return 'The profiles changed during the plan. Plan again.';
  return (
    profilesProblem &&
    sentence(`The edited profiles are invalid and not in use: ${joinLines(profilesProblem)}`)
  );
}

function findingGroup({ first, identities }: PlanFinding): PlanGroup {
  return {
    result: { text: labelOf(printable(first.code)), tone: findingTone(first) },
    count: identities.length,
    identities: identities.slice(0, limits.nodes).map((identity) => printable(identity)),
    profiles: [],
    paths: [],
    morePaths: 0,
    messages: [describeFinding(identities[0] ?? '', first), adviceLine(first.advice)],
  };
}

function groupOf(result: TonedText, nodes: readonly NodePlan[]): PlanGroup {
  const [first = NodePlan.create()] = nodes;
  const edits = editedPaths(first).map((path) => ['edited', printable(path)] as const);
  const paths = [...pathChanges(first), ...edits].map(([change, path]) => ({
    change: { text: capitalise(change), tone: tones[change] ?? 'warning' },
    path,
  }));
  return {
    result,
    count: nodes.length,
    identities: nodes.slice(0, limits.nodes).map(({ identity }) => printable(identity)),
    profiles: [...new Set(nodes.map(({ profile }) => printable(profile)))].filter(Boolean),
    paths: paths.slice(0, limits.paths),
    morePaths: Math.max(paths.length - limits.paths, 0),
    messages: causeLines(first).concat(groupAdvice(nodes), editNotes(first), effectNotes(first)),
  };
}

function causeLines(node: NodePlan): string[] {
  const { reason, message } = node;
  if (sectionOf(node) === 'FROZEN') return [`Reason: ${joinLines(message)}`];
  return reason === '' ? [] : [`${capitalise(joinLines(message))} (${printable(reason)}).`];
}
