// Shows a change's review, and applies it if the admin agrees.

import { shortChange } from '../../../shared/model/change-id.ts';
import { count } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import { confirm, consentSource, describeQuestion, type Question } from '../../confirm.ts';
import { listChanges } from '../../connection/changes.ts';
import { labelSite } from '../../connection/site-label.ts';
import { examples, failedChangeAdvice } from '../../presentation/describe/attention.ts';
import { changeName } from '../../presentation/describe/changes.ts';
import { wrap } from '../../presentation/text/wrap.ts';
import { textOutput } from '../../rollout/follow.ts';
import { leftOutText, noUpdateText } from '../../rollout/left-out.ts';
import { paceOf, unstartedDocument } from '../../rollout/start.ts';
import { commitRefusal, recordCommit } from './commit-order.ts';
import type { Flags } from './flags.ts';
import { followChange, type Outcome } from './follow-change.ts';
import { proposeCandidate, proposeUndo } from './proposal.ts';
import { prepareReview, type Review, warnAboutReview } from './review.ts';
import { reviewText } from './review-text.ts';
import type { Context } from './runner.ts';

/** Shows the review, asks, and follows the change. @param outcomeIfDeclined as for `confirm` */
export async function askAndApply(
  review: Review,
  context: Context,
  outcomeIfDeclined?: string,
): Promise<Outcome> {
  const { flags, terminal } = context;
  const { proposal, commits, options, selected, booting, leftOut } = review;
  const { write, view } = textOutput(terminal, (flags.json ?? flags.detach) === true);
  if (!proposal.publishes && !review.plan.updatesEnabled)
    throw new CommandError('updates need node_keys, which is off; use slipway reprovision');
  write(reviewText(review, flags, view));
  await warnAboutReview(review, context);
  const document = { ...unstartedDocument('update', flags, selected), leftOut, published: false };
  const refusal = commitRefusal(proposal, commits, context) ?? breakageRefusal(review, flags);
  if (refusal !== undefined) return { document, error: refusal };
  if (!proposal.publishes && selected.length + booting.length === 0) {
    // Without a terminal, the command changes nothing unless a flag allows that.
    const mayRecord = flags.allowOlder ?? consentSource(terminal) !== undefined;
    if (mayRecord && !flags.dryRun) await recordCommit(proposal, commits, context);
    terminal.err(leftOutText(leftOut));
    write(noUpdateText(leftOut));
    return { document };
  }
  const question = questionOf(review, context);
  if (flags.dryRun) {
    const text = `Dry run: the command would ${describeQuestion(question)}.`;
    write(`${wrap(text, view.columns).join('\n')}\n`);
    return { document };
  }
  const source = await confirm(question, terminal, outcomeIfDeclined);
  await recordCommit(proposal, commits, context);
  if (source === 'FLAG') return await followChange(review, options, context);
  // If a secret appears after the review, the plans of its nodes still need approval.
  const skipped = review.withoutSecret;
  const outcome = await followChange(
    review,
    { ...options, skipped: [...options.skipped, ...skipped] },
    context,
  );
  return { ...outcome, skipped: skipped.length > 0 };
}

/** Reviews and asks again if a node whose secret was missing can now be updated. */
export async function askAboutSkipped(first: Review, outcome: Outcome, context: Context): Promise<Outcome> {
  const { call } = context.provisioner;
  const { undo, candidate } = first.proposal;
  const proposal = await (undo ? proposeUndo(call, undo.change.id) : proposeCandidate(call, candidate));
  if (proposal.publishes) return outcome;
  const options = { ...first.options, skipped: [...first.selected, ...first.booting], undoOnFailure: false };
  const review = await prepareReview(proposal, options, first.status, context);
  const waiting = new Set(first.withoutSecret);
  if (!review.selected.some((identity) => waiting.has(identity))) return outcome;

  context.terminal.err(
    'Some nodes that the plan left out can be updated, because their secret is now available.\n',
  );
  const { results = [], published, id } = outcome.document;
  const left = id === undefined ? 'no node was updated' : 'these nodes were not updated';
  const { document, error } = await askAndApply(review, context, `the change is applied, but ${left}`);
  const allResults = document.results && [...results, ...document.results];
  return { document: { ...document, ...(allResults && { results: allResults }), published }, error };
}

/** Keeps a repeated job from passing while its change still fails on a machine. The job of another commit only warns. */
export async function earlierFailure(
  { proposal }: Review,
  { flags, provisioner, terminal }: Context,
): Promise<CommandError | undefined> {
  if (proposal.publishes) return undefined;
  const listed = (await listChanges(provisioner))?.changes ?? [];
  const change = listed.find(({ machines }) => machines?.stillFailing.length);
  const names = change?.machines?.stillFailing ?? [];
  if (change === undefined) return undefined;
  const message = `change ${changeName(change)} still fails on ${examples(names, names.length)}. ${failedChangeAdvice(change)}`;
  const isRepeated = change.revision === proposal.response.id && change.commit === proposal.candidate.commit;
  if (isRepeated && !flags.dryRun) return new CommandError(message);
  terminal.err(`warning: ${message}\n`);
  return undefined;
}

function questionOf(
  { proposal, selected, awaited, booting, status }: Review,
  { flags, provisioner }: Context,
): Question {
  const nodes = selected.length - awaited.length + booting.length;
  const update = `update ${count(nodes, 'node')}`;
  const site = labelSite(status.site, provisioner);
  if (!proposal.publishes && nodes === 0)
    return { action: `wait for ${count(awaited.length, 'node')}`, site };
  if (!proposal.publishes) return { action: update, site, details: paceOf(flags, nodes) };
  const publish =
    proposal.undo === undefined ? 'apply the change' : `undo change ${shortChange(proposal.undo.change.id)}`;
  return { action: publish, site, details: nodes > 0 ? ` and ${update}${paceOf(flags, nodes)}` : '' };
}

function breakageRefusal({ proposal, broken }: Review, flags: Flags): CommandError | undefined {
  if (flags.allowBreaking || proposal.undo !== undefined) return undefined;
  const others = broken.filter(({ reason }) => reason !== 'DEFERRED');
  const refused = flags.allowDeferred ? others : broken;
  if (refused.length === 0) return undefined;
  const nodes = count(refused.length, 'configured node');
  const problem =
    others.length === 0
      ? `freezes ${nodes}; if you intend that, pass --allow-deferred`
      : `breaks ${nodes}; correct it, or pass --allow-breaking`;
  return new CommandError(`nothing was published, because the change ${problem}`);
}
