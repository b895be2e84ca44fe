// Formats what an admin reads before a change is applied.

import { isDeepStrictEqual } from 'node:util';
import { formatDuration } from '../../../shared/config/durations.ts';
import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { examples } from '../../presentation/describe/attention.ts';
import { changeAuthor, changeTitle } from '../../presentation/describe/changes.ts';
import { shortCommit } from '../../presentation/describe/revisions.ts';
import { PlanDiffs } from '../../presentation/plan/diffs.ts';
import { grouped, isListed } from '../../presentation/plan/groups.ts';
import { groupLines, totalsLine } from '../../presentation/plan/lines.ts';
import { colourise, type Style } from '../../presentation/text/style.ts';
import type { View } from '../../presentation/text/view.ts';
import { indented, wrap } from '../../presentation/text/wrap.ts';
import { waitMsOf } from '../../rollout/start.ts';
import { isDirty } from './commit-order.ts';
import { type Flags, titleOf } from './flags.ts';
import type { Review } from './review.ts';

interface Layout {
  readonly isFull: boolean;
  readonly view: View;
}

interface NodeList {
  readonly title: string;
  readonly style: Style;
  readonly paths?: readonly string[];
  readonly names: readonly string[];
}

export const revertAdvice = 'Revert the commit or the edit too, or the next apply brings the change back.';

const limits = { nodes: 10, paths: 10, files: 20 };

export function reviewText(review: Review, flags: Flags, view: View): string {
  const layout = { isFull: flags.full === true, view };
  const wrapped = (lines: readonly string[]) => lines.flatMap((line) => wrap(line, view.columns));
  const { undo, publishes } = review.proposal;
  const lists = [
    ...earlierLists(review),
    ...admittedLists(review),
    ...bootingLists(review),
    ...unfrozenLists(review),
    ...brokenLists(review),
  ];
  const diffs = new PlanDiffs(review.nodeDiff, layout.isFull);
  const nodes = nodeLines(review, diffs, layout);
  // The name of a single file adds nothing to the diff that it causes.
  const listsFiles = flags.verbose || flags.full || review.files.length > 1 || !diffs.hasShownAny;
  const sections = [
    [
      ...wrapped([siteLine(review), ...titleLines(review, flags), ...revisionLines(review, flags)]),
      ...(listsFiles ? fileLines(review, layout) : []),
    ],
    undo
      ? withdrawnLines(undo.withdrawn, publishes ? 'withdraws' : 'has already withdrawn', flags, view)
      : [],
    nodes,
    diffs.hasShownAny ? [] : newMachineLines(review, layout),
    ...lists.filter(({ names }) => names.length > 0).map((list) => listLines(list, layout)),
    wrapped([...summaryLines(review, flags), ...consequences(review, flags)]),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => `${lines.join('\n')}\n`)
    .join('\n');
}

/** Names the changes that an undo takes back. @param verb such as `withdraws` */
export function withdrawnLines(
  changes: readonly Change[],
  verb: string,
  { verbose }: Flags,
  view: View,
): string[] {
  if (changes.length === 0) return ['The undo withdraws no change.'];
  const lines = changes.flatMap((change) => {
    const { id, revision, commit } = change;
    const details = [
      ...(verbose ? [`revision ${shortRevision(revision)}`] : []),
      ...(commit ? [`commit ${shortCommit(commit)}`] : []),
      `by ${changeAuthor(change)}`,
    ];
    const text = `${shortChange(id)} ${changeTitle(change)}, ${details.join(', ')}`;
    return indented(printable(text), 2, view.columns);
  });
  return [`The undo ${verb} ${count(changes.length, 'change')}:`, ...lines];
}

function siteLine({ status, addresses, contextName }: Review): string {
  const context = contextName === undefined ? '' : ` (context ${contextName})`;
  return printable(`Site ${status.site} at ${addresses.join(', ')}${context}`);
}

function titleLines(review: Review, flags: Flags): string[] {
  const { proposal, selected, booting } = review;
  if (!proposal.publishes && selected.length + booting.length === 0) return [];
  const { commit, author } = proposal.candidate;
  const title = titleOf(proposal, flags) ?? defaultTitle(review);
  const origin = [...(commit ? [`commit ${shortCommit(commit)}`] : []), ...(author ? [`by ${author}`] : [])];
  // The commit of an undo is the one to which it goes back.
  const suffix = origin.length > 0 && proposal.undo === undefined ? ` (${origin.join(', ')})` : '';
  return [printable(`Change: ${title}${suffix}`)];
}

function defaultTitle({ proposal: { undo, candidate, replaces } }: Review): string {
  if (undo !== undefined) return `Undo "${changeTitle(undo.change)}"`;
  if (!replaces) return 'Update nodes';
  if (candidate.directory === undefined) return 'Go back to earlier profiles';
  return isDirty(candidate.commit) ? 'Uncommitted edits' : 'Edit the profiles';
}

/** Without --verbose, it names no revision, and returns nothing for an ordinary change. */
function revisionLines(review: Review, { verbose }: Flags): string[] {
  const { proposal, status } = review;
  const { id, currentId } = proposal.response;
  const name = verbose ? `Revision ${shortRevision(id)}` : 'This version of the profiles';
  if (!proposal.publishes) {
    const mayHaveNewSecret = proposal.candidate.set.secrets.size > 0 && review.selected.length > 0;
    const note = mayHaveNewSecret ? ['A changed secret needs only an update.'] : [];
    return [`${name} is already current.`, ...note];
  }
  if (currentId === '') return [`${name} is the site's first.`];
  if (currentId !== id) return verbose ? [`${name} replaces ${printable(shortRevision(currentId))}.`] : [];
  const publication = status.profiles?.publication;
  return publication?.isRestored
    ? [`${name} is the one that was restored. Publish it only if it is your latest.`]
    : [`${name} is current, but is not in use: ${printable(publication?.whyNone ?? '')}`];
}

function fileLines({ files }: Review, { isFull }: Layout): string[] {
  const shown = isFull ? files : files.slice(0, limits.files);
  const hidden = files.length - shown.length;
  return [
    ...shown.map(({ change, path }) => `  ${change.toLowerCase().padEnd(7)}  ${printable(path)}`),
    ...(hidden > 0 ? [`  … and ${count(hidden, 'more file')} (--full lists all)`] : []),
  ];
}

/** Shows the nodes in scope, and then those that only a later update would change. */
function nodeLines(review: Review, diffs: PlanDiffs, { isFull, view }: Layout): string[] {
  const linesOf = (nodes: readonly NodePlan[]) => groupLines(nodes, isFull, view, (group) => diffs.of(group));
  const outOfScope = new Set(review.outOfScope);
  const nodes = shownPlans(review);
  const now = linesOf(nodes.filter(({ identity }) => !outOfScope.has(identity)));
  const later = linesOf(nodes.filter(({ identity }) => outOfScope.has(identity)));
  const lines = later.length > 0 ? [...now, 'Left out now, but changed by a later update:', ...later] : now;
  return lines.at(-1) === '' ? lines.slice(0, -1) : lines;
}

/** Shows an edit that only new machines notice, such as the repair of a change that the nodes have rolled back. */
function newMachineLines({ diff, plan }: Review, { isFull }: Layout): string[] {
  const unchanged = plan.nodes.filter(({ result }) => result === PlanResult.UNCHANGED);
  const { lines } = new PlanDiffs(diff, isFull).of(unchanged);
  return lines.length > 0 ? ['For new machines, compared with the previous profiles:', ...lines] : [];
}

/** The differences of the nodes that an undo leaves out come from other changes. */
function shownPlans({ plan, outOfScope, proposal }: Review): NodePlan[] {
  const hidden = new Set(proposal.undo === undefined ? [] : outOfScope);
  return plan.nodes.filter(({ identity }) => !hidden.has(identity));
}

/** Sums up the groups, unless a single one has exactly the selected nodes. */
function summaryLines(review: Review, { verbose }: Flags): string[] {
  const nodes = shownPlans(review);
  const listed = nodes.filter(isListed);
  const names = listed.map(({ identity }) => identity);
  const isOneGroup = grouped(listed).length === 1 && isDeepStrictEqual(names, review.selected);
  if (nodes.length + review.omitted === 0 || (isOneGroup && !verbose)) return [];
  return [totalsLine({ nodes, revision: '' }, review.omitted), ...hookNotes(review)];
}

function earlierLists(review: Review): NodeList[] {
  // Without a publication, the plan shows nothing but earlier changes.
  if (!review.proposal.publishes) return [];
  const nodes = selectedPlans(review).filter(({ earlierPaths }) => earlierPaths.length > 0);
  const title = `${count(nodes.length, 'node')} would also receive what remains of an earlier change, in:`;
  return [listOf(title, nodes, ({ earlierPaths }) => earlierPaths)];
}

function admittedLists({ admitted }: Review): NodeList[] {
  const profiles = [...new Set(admitted.map(({ profile }) => profile))];
  return ['would', 'may'].flatMap((verb) =>
    profiles.map((name) => {
      const nodes = admitted.filter(
        ({ result, profile }) => profile === name && (result === PlanResult.UNKNOWN) === (verb === 'may'),
      );
      const source = name && ` (profile ${printable(name)})`;
      const title = `${count(nodes.length, 'waiting machine')} ${verb} be configured${source}:`;
      return listOf(title, nodes, ({ added, changed }) => [...added, ...changed]);
    }),
  );
}

function bootingLists({ booting }: Review): NodeList[] {
  const title = `${count(booting.length, 'machine')} would be updated after the first configuration:`;
  return [{ title, style: 'busy', names: booting }];
}

function unfrozenLists({ plan }: Review): NodeList[] {
  const names = plan.nodes.filter(({ unfrozen }) => unfrozen).map(({ identity }) => identity);
  return [{ title: `${count(names.length, 'node')} would no longer be frozen:`, style: 'bad', names }];
}

function brokenLists({ broken, proposal, plan }: Review): NodeList[] {
  const frozen = new Set(
    plan.nodes.filter(({ leftOutReason }) => leftOutReason === 'FROZEN').map(({ identity }) => identity),
  );
  const subject = proposal.undo === undefined ? 'The change breaks' : 'The earlier profiles do not cover';
  return [...new Set(broken.map(({ reason }) => reason))].map((reason) => {
    const names = broken.filter((node) => node.reason === reason).map(({ identity }) => identity);
    const nodes = count(names.length, 'configured node');
    const title = names.every((name) => frozen.has(name))
      ? `The ${proposal.undo === undefined ? 'change' : 'undo'} freezes ${nodes}:`
      : `${subject} ${nodes} (${printable(reason)}):`;
    return { title, style: 'bad', names };
  });
}

function listOf(
  title: string,
  nodes: readonly NodePlan[],
  pathsOf: (node: NodePlan) => readonly string[],
): NodeList {
  const paths = [...new Set(nodes.flatMap(pathsOf))].sort();
  return { title, style: 'busy', paths, names: nodes.map(({ identity }) => identity) };
}

function listLines({ title, style, paths = [], names }: NodeList, { isFull, view }: Layout): string[] {
  const shortened = (items: readonly string[], limit: number) => {
    const shown = (isFull ? items : items.slice(0, limit)).map((item) => printable(item));
    return items.length > shown.length ? [...shown, '… (--full lists all)'] : shown;
  };
  return [
    colourise({ text: title, style }, view),
    ...shortened(paths, limits.paths).map((path) => `  ${path}`),
    ...indented(shortened(names, limits.nodes).join(', '), 4, view.columns),
  ];
}

function consequences(review: Review, flags: Flags): string[] {
  const { proposal, plan, hasFilter, leftOut } = review;
  const forNewMachines = `New, waiting and reprovisioned machines receive the change at once${hasFilter ? ', whatever the filters are' : ''}.`;
  const helperNodes = `The change leaves out ${count(leftOut.helper ?? 0, 'node')} that the helper configures. Use "slipway update" for them.`;
  return [
    ...(proposal.publishes ? [forNewMachines, ...stopNotes(review, flags)] : []),
    ...(leftOut.helper ? [helperNodes] : []),
    ...(plan.updatesEnabled
      ? scopeNotes(review)
      : ['Updates need node_keys, which is off. Use "slipway reprovision" afterwards.']),
    ...restoreNotes(review, flags),
    ...(review.options.undoOnFailure ? [undoNote(review)] : []),
    ...(proposal.undo && proposal.publishes ? [revertAdvice] : []),
  ];
}

function restoreNotes(review: Review, flags: Flags): string[] {
  const { nodeKeys } = review.status;
  const notSeen = selectedPlans(review).filter(({ notSeenSinceRestore }) => notSeenSinceRestore);
  if (notSeen.length === 0 || !nodeKeys?.enrolmentClosed) return [];
  return [
    `The store was restored, so the change waits up to ${formatDuration(waitMsOf(flags))} for ${count(notSeen.length, 'node')} to check in, and fails on any that does not. After "slipway identity open", such nodes count as absent.`,
  ];
}

function stopNotes({ proposal }: Review, { verbose }: Flags): string[] {
  const ids = proposal.response.outdatedRollouts;
  if (ids.length === 0) return [];
  const names = verbose ? ` (rollout ${printable(ids.join(', '))})` : '';
  return [
    `${count(ids.length, 'update')} in progress${names} will stop, because this change affects the remaining nodes.`,
  ];
}

function hookNotes(review: Review): string[] {
  const nodesByHook = new Map<string, number>();
  for (const { effects } of selectedPlans(review)) {
    const hooks = [...(effects?.nodeHooks ? ['the node'] : []), ...(effects?.services ?? [])];
    for (const hook of hooks) nodesByHook.set(hook, (nodesByHook.get(hook) ?? 0) + 1);
  }
  const hooks = [...nodesByHook].map(([hook, nodes]) => `${printable(hook)} (${count(nodes, 'node')})`);
  return hooks.length > 0 ? [`The update runs the hooks of: ${hooks.join(', ')}.`] : [];
}

function scopeNotes({ outOfScope, options, proposal, hasFilter }: Review): string[] {
  const skipped = new Set(options.skipped);
  const names = outOfScope.filter((identity) => !skipped.has(identity));
  if (names.length === 0) return [];
  const nodes = `${count(names.length, 'node')} (${examples(names, names.length)})`;
  if (proposal.undo !== undefined)
    return [`The undo leaves out ${nodes} that an ordinary apply would update.`];
  return [
    `${hasFilter ? 'The filters leave' : '--from leaves'} out ${nodes}. To complete the change, apply again without that limit.`,
  ];
}

function undoNote({ proposal }: Review): string {
  const { id, currentId } = proposal.response;
  if (currentId === '') return 'A failure cannot be undone, because this is the first change.';
  if (currentId === id)
    return 'A failure is not undone automatically, because this change publishes nothing new.';
  return 'If the new content fails, the site undoes the change, provided that is safe.';
}

function selectedPlans({ plan, selected }: Review): NodePlan[] {
  const names = new Set(selected);
  return plan.nodes.filter(({ identity }) => names.has(identity));
}
