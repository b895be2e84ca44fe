// Formats a finished plan, and selects the nodes of its rollout.

import { NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import type { Plan } from '../../connection/plan.js';
import { editedPaths } from '../../presentation/describe/installation.js';
import {
  advice,
  cloneAdvice,
  editNotes,
  effectNotes,
  grouped,
  isListed,
  pathChanges,
  sectionOf,
  sections,
} from '../../presentation/plan/groups.js';
import { joinLines } from '../../presentation/text/multiline.js';
import { sentence } from '../../presentation/text/sentence.js';
import { formatClock } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { PlanGroup, PlanView, TonedText } from '../protocol.js';
import { capitalise, toned } from './tones.js';

const limits = { groups: 50, nodes: 30, paths: 100 };
const tones: Readonly<Record<string, TonedText['tone']>> = { added: 'good', removed: 'bad', refused: 'bad' };

export function planView(id: string, plan: Plan, at: Date, view: View): PlanView {
  const results = sections.map(([result, title, style]) => ({
    label: toned({ text: capitalise(title), style }),
    nodes: plan.nodes.filter((node) => sectionOf(node) === result),
  }));
  const groups = results.map(({ label, nodes }) => ({ label, all: grouped(nodes.filter(isListed)) }));
  const revision = plan.revision && ` against revision ${printable(plan.revision)}`;
  return {
    state: 'done',
    id,
    summary: `Planned ${counted(plan.nodes.length, 'confirmed node')}${revision} at ${formatClock(at, view)}.`,
    totals: results.flatMap(({ label, nodes }) =>
      nodes.length > 0 ? { ...label, count: nodes.length } : [],
    ),
    groups: groups
      .flatMap(({ label, all }) => all.slice(0, limits.groups).map((nodes) => groupOf(label, nodes)))
      .concat(cloneGroup(plan)),
    moreGroups: groups.reduce((sum, { all }) => sum + Math.max(all.length - limits.groups, 0), 0),
    selected: nodesToApply(plan).length,
    operation: plan.updatesEnabled ? 'update' : 'reprovision',
    obstacle: planObstacle(plan),
  };
}

/** An update of an unknown node sends nothing if nothing has changed, but reprovisioning always does. */
export function nodesToApply({ nodes, updatesEnabled }: Plan): string[] {
  return nodes
    .filter(
      ({ result }) => result === PlanResult.CHANGED || (updatesEnabled && result === PlanResult.UNKNOWN),
    )
    .map(({ identity }) => identity);
}

/** Returns why the plan cannot be applied, or an empty string. */
export function planObstacle({ revisionChanged, profilesProblem }: Plan): string {
  if (revisionChanged) return 'The profiles changed during the plan. Plan again.';
  return (
    profilesProblem &&
    sentence(`The edited profiles are invalid and not in use: ${joinLines(profilesProblem)}`)
  );
}

function cloneGroup(plan: Plan): PlanGroup[] {
  const nodes = plan.nodes.filter(({ clone }) => clone !== undefined);
  const group = groupOf({ text: 'Running clone', tone: 'bad' }, nodes);
  return nodes.length === 0 ? [] : [{ ...group, paths: [], morePaths: 0, messages: [cloneAdvice] }];
}

function groupOf(result: TonedText, nodes: readonly NodePlan[]): PlanGroup {
  const [first = NodePlan.create()] = nodes;
  const { reason, message } = first;
  const edits = editedPaths(first).map((path) => ['edited', printable(path)] as const);
  const paths = [...pathChanges(first), ...edits].map(([change, path]) => ({
    change: { text: capitalise(change), tone: tones[change] ?? 'warning' },
    path,
  }));
  const cause = `${capitalise(joinLines(message))} (${printable(reason)}).`;
  return {
    result,
    count: nodes.length,
    identities: nodes.slice(0, limits.nodes).map(({ identity }) => printable(identity)),
    profiles: [...new Set(nodes.map(({ profile }) => printable(profile)))].filter(Boolean),
    paths: paths.slice(0, limits.paths),
    morePaths: Math.max(paths.length - limits.paths, 0),
    messages: (reason === '' ? [] : [cause]).concat(
      advice.get(reason) ?? [],
      editNotes(first),
      effectNotes(first),
    ),
  };
}
