// Formats a plan for the terminal.

import {
  type NodePlan,
  type PlanNodesResponse,
  PlanResult,
} from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { editedPaths } from '../describe/installation.js';
import { joinLines } from '../text/multiline.js';
import { colourise, type Style } from '../text/style.js';
import type { View } from '../text/view.js';
import { indented } from '../text/wrap.js';
import {
  advice,
  cloneAdvice,
  editNotes,
  effectNotes,
  grouped,
  isListed,
  movesToHelperWithoutDryRun,
  pathChanges,
  type Section,
  sectionOf,
  sections,
} from './groups.js';

export interface PlanLayout {
  /** Lists everything instead of the first items of each list. */
  readonly full: boolean;
  /** The arguments of the command that applies the plan. */
  readonly selection: readonly string[];
}

/** The lengths of shortened lists. */
const limits = { groups: 10, nodes: 10, paths: 20 };

const reprovisionSingly =
  'To apply the changes, set node_keys for updates in place, or reprovision only the nodes that would change, by their IDs. The others could stay in provisioning mode.';

export function planLines(plan: PlanNodesResponse, { full, selection }: PlanLayout, view: View): string[] {
  if (plan.nodes.length === 0) return ['No confirmed node matches, so nothing would change.'];
  const shorten = <T>(items: readonly T[], kind: keyof typeof limits, format: (item: T) => string[]) => {
    const shown = full ? items : items.slice(0, limits[kind]);
    const hidden = items.length - shown.length;
    const more = `… and ${count(hidden, `more ${kind.slice(0, -1)}`)} (--full lists all)`;
    return [...shown.flatMap(format), ...(hidden > 0 ? [more] : [])];
  };
  const groupLines = (group: readonly NodePlan[], title: string, style: Style) => {
    const profiles = [...new Set(group.map(({ profile }) => printable(profile)))].filter(Boolean);
    const source = profiles.length > 0 ? ` (profile ${profiles.join(', ')})` : '';
    const identities = shorten(group, 'nodes', ({ identity }) => [printable(identity)]);
    return [
      colourise({ text: `${count(group.length, 'node')} ${title}${source}:`, style }, view),
      ...shorten(group.slice(0, 1).flatMap(detailsOf), 'paths', (line) => [line]).map((line) => `  ${line}`),
      ...group
        .slice(0, 1)
        .flatMap(noteLines)
        .map((line) => `  ${line}`),
      ...indented(identities.join(', '), 4, view.columns),
      '',
    ];
  };
  const withResult = (wanted: Section) => plan.nodes.filter((node) => sectionOf(node) === wanted);
  const body = sections.flatMap(([result, title, style]) =>
    shorten(grouped(withResult(result).filter(isListed)), 'groups', (group) =>
      groupLines(group, title, style),
    ),
  );
  const cloned = plan.nodes.filter(({ clone }) => clone !== undefined);
  if (cloned.length > 0) {
    const title = colourise(
      { text: `${count(cloned.length, 'node')} with a running clone:`, style: 'bad' },
      view,
    );
    const names = shorten(cloned, 'nodes', ({ identity }) => [printable(identity)]).join(', ');
    body.push(title, `  ${cloneAdvice}`, ...indented(names, 4, view.columns), '');
  }

  const totals = sections.flatMap(([result, title]) => {
    const { length } = withResult(result);
    return length > 0 ? [`${length} ${title}`] : [];
  });
  const revision = plan.revision && ` at revision ${printable(plan.revision)}`;
  const summary = `Planned ${count(plan.nodes.length, 'node')}${revision}: ${totals.join(', ')}.`;
  const words = selection.map((word) => printable(/^[\w.,:=/@-]+$/.test(word) ? word : quoteWord(word)));
  const command = `slipway ${plan.updatesEnabled ? 'update' : 'reprovision'} ${words.join(' ')}`;
  const how = plan.updatesEnabled
    ? `run: ${command}`
    : `set node_keys for updates in place, or run: ${command}`;
  const hasUnknown = withResult(PlanResult.UNKNOWN).length > 0;
  const repair = hasUnknown ? ' and bring the unknown nodes up to date' : '';
  const unforced = withResult('MODIFIED').length > 0 ? ' without --force' : '';
  const hasChanges = withResult(PlanResult.CHANGED).length > 0;
  // Unlike an update, a reprovisioning that fails leaves its node in provisioning mode.
  const isSafe =
    plan.updatesEnabled ||
    plan.nodes.every(({ result }) => result === PlanResult.CHANGED || result === PlanResult.UNCHANGED);
  if (!isSafe && (hasChanges || hasUnknown))
    return [...body, summary, hasChanges ? reprovisionSingly : 'No change is known.'];
  const unseen = plan.nodes.filter(movesToHelperWithoutDryRun).length;
  if (unseen > 0)
    return [
      ...body,
      summary,
      `${count(unseen, 'node')} can lose all files and certificates. Check the helper's reply with "slipway helper test ID" before you update.`,
    ];
  if (hasChanges) return [...body, summary, `To apply the changes${repair}, ${how}`];
  if (!hasUnknown) return [...body, summary, `Nothing would change${unforced}.`];
  return [...body, summary, `No change is known. To bring the unknown nodes up to date, ${how}`];
}

function noteLines(node: NodePlan): string[] {
  const edits = editedPaths(node).map((path) => `edited   ${path}`);
  return [advice.get(node.reason) ?? [], edits, editNotes(node), effectNotes(node)].flat();
}

function detailsOf(node: NodePlan): string[] {
  const { reason, message } = node;
  const changes = pathChanges(node);
  const width = Math.max('changed'.length, ...changes.map(([change]) => change.length));
  const paths = changes.map(([change, path]) => `${change.padEnd(width)}  ${path}`);
  return reason === '' ? paths : [`${printable(reason)}: ${joinLines(message)}`, ...paths];
}
