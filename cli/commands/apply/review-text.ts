// Formats what an admin reads before a change is applied.

import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { examples } from '../../presentation/describe/attention.js';
import { shortCommit } from '../../presentation/describe/revisions.js';
import { changeLines } from '../../presentation/plan/lines.js';
import { colourise, type Style } from '../../presentation/text/style.js';
import type { View } from '../../presentation/text/view.js';
import { indented, wrap } from '../../presentation/text/wrap.js';
import { diffLines, fileLines } from './comparison.js';
import type { Review } from './review.js';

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

export const revertAdvice = 'Revert the commit too, or the next apply brings the change back.';

const limits = { nodes: 10, paths: 10 };

export function reviewText(review: Review, isFull: boolean, view: View): string {
  const layout = { isFull, view };
  const wrapped = (lines: readonly string[]) => lines.flatMap((line) => wrap(line, view.columns));
  const lists = [
    ...earlierLists(review),
    ...admittedLists(review),
    ...bootingLists(review),
    ...unfrozenLists(review),
    ...brokenLists(review),
  ];
  const sections = [
    [...wrapped([siteLine(review), ...headlines(review)]), ...fileLines(review.files, isFull)],
    withdrawnLines(review),
    titled('Compared with the current revision:', diffLines(review.diff, isFull)),
    titled('Compared with what the nodes have:', nodeLines(review, layout)),
    ...lists.filter(({ names }) => names.length > 0).map((list) => listLines(list, layout)),
    wrapped(consequences(review)),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => `${lines.join('\n')}\n`)
    .join('\n');
}

function titled(title: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? [title, ...lines] : [];
}

function siteLine({ status, addresses, contextName }: Review): string {
  const context = contextName === undefined ? '' : ` (context ${contextName})`;
  return printable(`Site ${status.site} at ${addresses.join(', ')}${context}`);
}

function headlines(review: Review): string[] {
  const { proposal, status } = review;
  const { id, currentId } = proposal.response;
  const { commit, set } = proposal.candidate;
  if (!proposal.publishes) {
    const mayHaveNewSecret = set.secrets.size > 0 && selectedPlans(review).length > 0;
    const note = mayHaveNewSecret ? ['A changed secret needs no new revision, only an update.'] : [];
    return [`Revision ${shortRevision(id)} is already current.`, ...note];
  }
  const name = `Revision ${shortRevision(id)}${commit && ` (commit ${printable(shortCommit(commit))})`}`;
  if (currentId === '') return [`${name} is the site's first:`];
  if (currentId !== id) return [`${name} replaces ${printable(shortRevision(currentId))}:`];
  const publication = status.profiles?.publication;
  return publication?.isRestored
    ? [`${name} is the one that was restored. Publish it only if it is your latest revision.`]
    : [`${name} is current, but is not in use: ${printable(publication?.whyNone ?? '')}`];
}

function withdrawnLines({ proposal: { undo, publishes } }: Review): string[] {
  if (undo === undefined) return [];
  if (undo.withdrawn.length === 0) return ['The undo withdraws no change.'];
  return [
    `The undo ${publishes ? 'withdraws' : 'has already withdrawn'} ${count(undo.withdrawn.length, 'change')}:`,
    ...undo.withdrawn.map(withdrawnLine),
  ];
}

function withdrawnLine({ id, revision, commit, startedBy }: Change): string {
  const origin = `${commit && `, commit ${shortCommit(commit)}`}, by ${startedBy}`;
  return printable(`  ${shortChange(id)}  revision ${shortRevision(revision)}${origin}`);
}

function nodeLines({ plan, omitted, outOfScope, proposal }: Review, { isFull, view }: Layout): string[] {
  // The differences of the nodes that an undo leaves out come from other changes.
  const hidden = new Set(proposal.undo === undefined ? [] : outOfScope);
  const nodes = plan.nodes.filter(({ identity }) => !hidden.has(identity));
  return nodes.length + omitted > 0 ? changeLines({ ...plan, nodes }, isFull, view, omitted) : [];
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
  const subject = proposal.undo === undefined ? 'The revision breaks' : 'The earlier revision does not cover';
  return [...new Set(broken.map(({ reason }) => reason))].map((reason) => {
    const names = broken.filter((node) => node.reason === reason).map(({ identity }) => identity);
    const nodes = count(names.length, 'configured node');
    const title = names.every((name) => frozen.has(name))
      ? `The revision freezes ${nodes}:`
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

function consequences(review: Review): string[] {
  const { proposal, plan, hasFilter } = review;
  const forNewMachines = `New, waiting and reprovisioned machines receive the revision at once${hasFilter ? ', whatever the filters are' : ''}.`;
  return [
    ...hookNotes(review),
    ...(proposal.publishes ? [forNewMachines] : []),
    ...(proposal.publishes ? proposal.response.outdatedRollouts : []).map(
      (id) => `Rollout ${printable(id)} will stop, because the revision changes its remaining nodes.`,
    ),
    ...(plan.updatesEnabled
      ? scopeNotes(review)
      : ['Updates need node_keys, which is off. Use "slipway reprovision" afterwards.']),
    ...(review.options.undoOnFailure ? [undoNote(review)] : []),
    ...(proposal.undo && proposal.publishes ? [revertAdvice] : []),
  ];
}

/** Sums up the selected nodes, because the plan also lists other nodes, and may hide some groups. */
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
  if (currentId === '') return 'A failure cannot be undone, because this is the first revision.';
  if (currentId === id)
    return 'A failure is not undone automatically, because this change publishes nothing new.';
  return `If the new content fails and stops the rollout, the site goes back to revision ${printable(shortRevision(currentId))}, provided that this is safe.`;
}

function selectedPlans({ plan, selected }: Review): NodePlan[] {
  const names = new Set(selected);
  return plan.nodes.filter(({ identity }) => names.has(identity));
}
