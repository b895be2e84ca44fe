// The `slipway apply` command: reviews a revision of the profiles, publishes it, and updates the nodes.

import type { Command } from 'commander';
import {
  type Bundle,
  columnName,
  columnProblem,
  loadBundle,
  type ProfileSet,
  rowMatcherOf,
} from '../../../services/provisioner/offline/profiles.js';
import { expandHome } from '../../../shared/files/home.js';
import { NodeFilter } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { Identity } from '../../../shared/model/identity.js';
import { shortRevision, withoutSecrets } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count, quote } from '../../../shared/text.js';
import { CommandError, exitCodes, SilentExitError, UsageError } from '../../command-error.js';
import { confirm } from '../../confirm.js';
import { warnAboutObstacle } from '../../connection/obstacle.js';
import { addConnectionOptions } from '../../connection/options.js';
import { fetchBundle, findRevision, revisionTimeout, withRevisions } from '../../connection/revisions.js';
import { filterOf, hasFilter } from '../../options/node-filter.js';
import { jsonDocument } from '../../presentation/json/print.js';
import { withNodeProgress } from '../../presentation/text/progress.js';
import { textOutput } from '../../rollout/follow.js';
import type { MatchedNode } from '../../rollout/matched-node.js';
import { selectUpdates } from '../../rollout/select-updates.js';
import {
  addRolloutOptions,
  addUpdateOptions,
  findNodes,
  type Provisioner,
  paceOf,
  type RolloutFlags,
  roll,
} from '../../rollout/start.js';
import { warnAboutNodes } from '../../rollout/update-warnings.js';
import { readCheckout } from '../../site/checkout.js';
import { defaultProfilesFile } from '../../site/profiles.js';
import type { Terminal } from '../../terminal.js';
import { compareWithCurrent } from './changes.js';
import { commitOf } from './git-commit.js';
import { Proposal } from './proposal.js';
import { type Review, reviewText } from './review.js';

interface Flags extends RolloutFlags {
  readonly revision?: string;
  readonly allowBreaking?: true;
  readonly full?: true;
}

interface Candidate {
  readonly bundle: Bundle;
  readonly set: ProfileSet;
  readonly commit: string;
}

interface Context {
  readonly flags: Flags;
  readonly args: readonly string[];
  readonly provisioner: Provisioner;
  readonly terminal: Terminal;
}

const notes = `
PATH is a profiles file or its directory (default: profiles.yaml, or that of the site in this directory). The command
shows the text diff and the plan, asks, publishes the revision, and updates the nodes that would change. Filters limit
only that update, and --dry-run stops before the question. It needs the admin role, and a provisioner with
"publish: true".`;

export function defineApply(command: Command, terminal: Terminal, args: readonly string[]): void {
  command
    .option(
      '--revision <ID>',
      'go back to a revision from "slipway profiles history", instead of sending PATH',
    )
    .option(
      '--allow-breaking',
      'publish even if configured nodes would be refused, fail or lose their profile',
    )
    .option('--full', 'list every file, group, node and path')
    .addHelpText('after', notes);
  addConnectionOptions(addRolloutOptions(addUpdateOptions(command)), 'provisioner', revisionTimeout).action(
    async (path: string | undefined, flags: Flags) => {
      if (path !== undefined && flags.revision !== undefined)
        throw new UsageError('pass either PATH or --revision, not both');
      if (path === '') throw new UsageError('PATH is empty. Pass "." for the current directory.');
      const local = flags.revision === undefined ? await readLocal(path, terminal) : undefined;
      await withRevisions(flags, terminal, async (provisioner) => {
        const candidate = local ?? (await readStored(provisioner, flags.revision));
        const context = {
          flags,
          args,
          provisioner,
          terminal: { ...terminal, shownWarnings: new Set<string>() },
        };
        const matching = await findMatching(candidate.set, context);
        const matchesNone = matching.length === 0 && hasFilter(flags);
        if (matchesNone) terminal.err('warning: no node matches the filters, so none will be updated\n');
        await apply(candidate, matching, context);
        if (matchesNone) throw new SilentExitError(exitCodes.notFound);
      });
    },
  );
}

async function readLocal(path: string | undefined, terminal: Terminal): Promise<Candidate> {
  const checkout = await readCheckout(expandHome(path ?? (await defaultProfilesFile()), terminal.env));
  return { ...checkout, commit: commitOf(checkout, terminal) };
}

async function readStored(provisioner: Provisioner, typed: string | undefined): Promise<Candidate> {
  const { id, commit } = await findRevision(provisioner, typed);
  const bundle = await fetchBundle(provisioner, id);
  return { bundle, set: (await loadBundle(bundle)).set, commit };
}

/** @param matching the nodes that the filters select */
async function apply(
  candidate: Candidate,
  matching: readonly MatchedNode[],
  context: Context,
): Promise<void> {
  const { flags, provisioner, terminal } = context;
  const { write, view } = textOutput(terminal, (flags.json ?? flags.detach) === true);
  const proposal = await Proposal.open(provisioner.call, candidate.bundle);
  const { id, currentId, needsPublishing, warnings } = proposal.response;
  for (const warning of warnings) terminal.err(`warning: ${printable(warning)}\n`);
  if (id === currentId && !needsPublishing) {
    write(`Revision ${shortRevision(id)} is already current.\n`);
    if (candidate.set.secrets.size > 0) write('A changed secret needs no new revision, only an update.\n');
    return await update(matching, { revision: id, previousRevision: id, published: false }, context);
  }

  const { site, profiles } = await provisioner.call(provisioner.client.getStatus, {});
  const planned = await withNodeProgress(terminal, 'Planning', (report) => proposal.plan(flags, report));
  const names = new Set(matching.map(({ identity }) => identity));
  const updates = planned.plan.nodes.filter(({ identity, selected }) => selected && names.has(identity));
  const review: Review = {
    ...planned,
    ...(await compareWithCurrent(
      provisioner,
      currentId,
      { ...candidate, plans: planned.plan.nodes },
      terminal,
    )),
    proposal: proposal.response,
    commit: candidate.commit,
    hasFilter: hasFilter(flags),
    publication: profiles?.publication,
    selected: planned.plan.updatesEnabled ? updates.map(({ identity }) => identity) : [],
  };
  write(reviewText(review, flags.full === true, view));
  warnAboutUpdate(review, matching, terminal);
  const action = describeAction(review, site, flags);
  if (review.selected.length > 0 && !profiles?.publication?.whyNone)
    await warnAboutObstacle(provisioner, terminal, true);
  if (review.broken.length > 0 && !flags.allowBreaking) {
    if (flags.json) printWithoutRollout(review, context);
    throw new CommandError(
      `nothing was published, because the revision breaks ${count(review.broken.length, 'configured node')}; correct it, or pass --allow-breaking`,
    );
  }
  if (flags.dryRun) {
    write(`Dry run: the command would ${action}.\n`);
    return flags.json && printWithoutRollout(review, context);
  }
  if (!flags.yes) await confirm(action, terminal);

  const { lateMembers } = await proposal.publish({
    commit: candidate.commit,
    isUndo: flags.revision !== undefined,
  });
  write(`Published revision ${shortRevision(id)}.\n`);
  if (lateMembers.length > 0)
    throw new CommandError(
      `no rollout was started, because these members have not loaded the revision, or have other values of its secrets: ${printable(lateMembers.join(', '))}; check "slipway status", and run the command again`,
    );
  if (!review.plan.updatesEnabled) return flags.json && printWithoutRollout(review, context, true);
  // Nodes may have been provisioned or updated with the previous revision since the plan.
  const current = await findNodes(provisioner, filterOf({}), flags, { ...terminal, err: () => {} });
  const nodes = hasFilter(flags) ? current.filter(({ identity }) => names.has(identity)) : current;
  // If a secret appears after the review, the plans of its nodes still need approval.
  const waiting = review.plan.nodes.filter(({ leftOutReason }) => leftOutReason === 'SECRET_MISSING');
  const unreviewed = new Set(waiting.map(({ identity }) => identity));
  await update(
    nodes,
    { ...summaryOf(review), published: true },
    context,
    ({ identity }) => !unreviewed.has(identity),
  );
}

function warnAboutUpdate({ plan }: Review, matching: readonly MatchedNode[], terminal: Terminal): void {
  if (!plan.updatesEnabled) return;
  const plans = new Map(plan.nodes.map((node) => [node.identity, node]));
  const selected = matching.filter(({ identity }) => plans.get(identity)?.selected);
  warnAboutNodes(selected, matching, plans, terminal);
}

/** Returns the nodes that the filters select. Those on the data file apply to the candidate's. */
async function findMatching(
  { data }: ProfileSet,
  { flags, provisioner, terminal }: Context,
): Promise<MatchedNode[]> {
  const filter = filterOf(flags);
  for (const { column } of filter.data) {
    const problem = columnProblem(columnName(column), data?.columns);
    if (problem !== undefined)
      throw new UsageError(`cannot filter by the column ${quote(column)}: ${problem}`);
  }
  const matchesRow = rowMatcherOf(filter.data, data);
  const found = await findNodes(provisioner, { ...filter, data: [] }, flags, terminal);
  return found.filter(({ identity }) => matchesRow(identity as Identity));
}

/**
 * Updates the nodes with the current revision, as `slipway update` does.
 *
 * @param extra is added to the JSON document
 * @param isApproved returns true if the admin has already agreed to update the node
 */
async function update(
  matching: readonly MatchedNode[],
  extra: { readonly revision: string; readonly previousRevision: string; readonly published: boolean },
  { flags, args, provisioner, terminal }: Context,
  isApproved: (node: MatchedNode) => boolean = () => false,
): Promise<void> {
  const { force = false, allowRemoval, match = '' } = flags;
  // Publishing changes the result of the other filters.
  const filter = NodeFilter.create({ match });
  const options = { filter, matching, isOneUpdate: false, isPartial: hasFilter(flags), force, allowRemoval };
  const selection = await selectUpdates(provisioner, { ...options, reuseAssessments: true }, terminal);
  if (withoutSecrets(selection.revision) !== extra.revision)
    throw new CommandError('no rollout was started, because someone else has published another revision');
  const rollFlags: Flags = selection.selected.every(isApproved) ? { ...flags, yes: true } : flags;
  if (extra.published && !rollFlags.yes)
    terminal.err(
      'Some nodes that the plan left out can be updated, because their secret is now available.\n',
    );
  const outcomeIfDeclined = extra.published ? 'the revision is current, but no node was updated' : undefined;
  await roll(
    { name: 'update', identity: undefined, flags: rollFlags, args, extra, outcomeIfDeclined },
    selection,
    provisioner,
    terminal,
  );
}

/** Names the site, because the current context may not be the intended one. */
function describeAction({ proposal, selected: { length } }: Review, site: string, flags: Flags): string {
  const rollout = length > 0 ? ` and update ${count(length, 'node')}${paceOf(flags, length)}` : '';
  return `publish revision ${shortRevision(proposal.id)} at site ${printable(site)}${rollout}`;
}

function summaryOf({ proposal, files, diff, broken }: Review) {
  const { id: revision, currentId: previousRevision, outdatedRollouts } = proposal;
  return { revision, previousRevision, files, diff, broken, outdatedRollouts };
}

/** Prints the JSON document of a command that starts no rollout. */
function printWithoutRollout(review: Review, { flags, terminal }: Context, published = false): undefined {
  const rollout = { results: [], untouched: review.selected, stopped: '', continueCommand: '' };
  const dryRun = flags.dryRun ?? false;
  terminal.out(jsonDocument({ operation: 'update', dryRun, ...rollout, ...summaryOf(review), published }));
}
