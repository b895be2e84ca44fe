// Keeps an older commit from replacing a newer one by accident.
//
// The site's commit is that of the current revision or, if that has none, the latest one in the history that has not
// been undone. After an undo, it is therefore the earlier revision's again. A checkout with the files of the current
// revision is never refused. With --yes or at a terminal, its commit becomes the site's if it is newer.

import { RevisionServiceService as revisions } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { consentSource } from '../../confirm.ts';
import { shortCommit } from '../../presentation/describe/revisions.ts';
import { type Ancestry, ancestryOf } from '../../site/git/ancestry.ts';
import { Git, GitError } from '../../site/git/run.ts';
import type { Flags } from './flags.ts';
import type { Proposal } from './proposal.ts';
import type { Context } from './runner.ts';

export interface CommitOrder {
  readonly siteCommit: string;
  /** NO_COMMIT means that git names no commit for the checkout, or cannot read its history. */
  readonly order: Ancestry | 'NO_COMMIT';
  /** Set if the order is OLDER only relative to this commit, whose change has been undone. */
  readonly undoneCommit?: string;
}

const dirtySuffix = /-dirty$/;

/**
 * Returns undefined if the site has no commit, or if the candidate is a stored revision. A publication after the proposal
 * makes the proposal's base outdated, so the result holds for the revision that is actually replaced.
 *
 * @throws CommandError
 */
export async function findCommitOrder(
  { candidate: { directory, commit }, response }: Proposal,
  { provisioner, terminal }: Context,
): Promise<CommitOrder | undefined> {
  if (directory === undefined || response.currentId === '') return undefined;
  const { revisions: history } = await provisioner.call(revisions.listRevisions, {});
  // A revision without a commit must not open the way for an older one.
  const latest = commit === '' ? history[0] : history.find((each) => each.commit !== '' && !each.undoneBy);
  const siteCommit = latest?.commit ?? '';
  if (siteCommit === '') return undefined;
  if (commit === '') return { siteCommit, order: 'NO_COMMIT' };
  try {
    const git = new Git(directory, terminal.env);
    const orderTo = (other: string) => ancestryOf(git, hashOf(commit), hashOf(other));
    const order = orderTo(siteCommit);
    // An undo turns the site's commit back, but the job of a commit in between is still late.
    const undone = order === 'NEWER' ? history.filter((each) => each.undoneBy && each.commit !== '') : [];
    const undoneCommit = undone.find((each) => orderTo(each.commit) === 'OLDER')?.commit;
    return undoneCommit === undefined ? { siteCommit, order } : { siteCommit, order: 'OLDER', undoneCommit };
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    terminal.err(`warning: ${printable(error.message)}\n`);
    return { siteCommit, order: 'NO_COMMIT' };
  }
}

/** Returns the warning about the order, if there is one. With --allow-older, it needs no remedy. */
export function commitWarning(
  proposal: Proposal,
  commits: CommitOrder | undefined,
  { allowOlder }: Flags,
): string | undefined {
  if (commits === undefined) return undefined;
  const { commit } = proposal.candidate;
  const { siteCommit, undoneCommit } = commits;
  const own = `commit ${shortHash(commit)}`;
  const site = `the site's commit ${shortHash(siteCommit)}`;
  const withRemedy = (fact: string, remedy: string) => (allowOlder ? fact : `${fact}; ${remedy}`);
  const ifReplaced = 'If a squash or a rebase has replaced it, apply once with --allow-older';
  switch (commits.order) {
    case 'SAME':
    case 'NEWER': {
      const losesEdits = isDirty(siteCommit) && !isDirty(commit);
      if (!losesEdits || !proposal.replaces) return undefined;
      return `the site's files differ from ${site}, and edits that were not committed since are lost; "slipway profiles export DIR" saves them`;
    }
    case 'OLDER': {
      const newer = undoneCommit ? `commit ${shortHash(undoneCommit)}, which was applied and undone` : site;
      return withRemedy(
        `${own} is older than ${newer}`,
        'apply the newest commit instead, or use --undo to go back',
      );
    }
    case 'DIVERGED':
      return withRemedy(
        `${own} does not contain ${site}, because their histories have diverged`,
        `merge that commit. ${ifReplaced}`,
      );
    case 'UNKNOWN':
      return withRemedy(
        `this clone does not have ${site}, which may be newer or not pushed`,
        `run "git pull". ${ifReplaced}`,
      );
    case 'SHALLOW':
      return withRemedy(
        `this shallow clone cannot tell whether ${own} contains ${site}`,
        'run "git fetch --unshallow"',
      );
    case 'NO_COMMIT':
      return withRemedy(`the files cannot be compared with ${site}, and may be older`, 'apply from a clone');
  }
}

/** Returns an error if the site does not let the proposal replace its revision without a question. */
export function commitRefusal(
  proposal: Proposal,
  commits: CommitOrder | undefined,
  { flags, terminal }: Context,
): CommandError | undefined {
  const isGuarded = proposal.response.requireNewerCommit === true && consentSource(terminal) === 'FLAG';
  if (!isGuarded || !proposal.replaces || isAccepted(proposal, commits, flags)) return undefined;
  return new CommandError(
    "nothing was published, because the checkout may be older than the site's revision, and the site has require_newer_commit; follow the warning above, or pass --allow-older to replace that revision on purpose",
  );
}

/**
 * Makes the candidate's commit the site's, if its files are those of the current revision. Otherwise the late job of a
 * commit that has been reverted would count as newer.
 *
 * @throws CommandError
 */
export async function recordCommit(
  proposal: Proposal,
  commits: CommitOrder | undefined,
  { flags, provisioner, terminal }: Context,
): Promise<void> {
  const { directory, commit } = proposal.candidate;
  const { id, base } = proposal.response;
  if (proposal.publishes || directory === undefined || commit === '') return;
  if (commit === commits?.siteCommit || !isAccepted(proposal, commits, flags)) return;
  const request = { id, base, commit, commitOnly: true, isUndo: false, stopRollouts: [] };
  await provisioner.call(revisions.publishRevision, request);
  terminal.err(`The site's commit is now ${shortCommit(commit)}. Other checkouts must contain it.\n`);
}

function isAccepted(
  { candidate }: Proposal,
  commits: CommitOrder | undefined,
  { allowOlder }: Flags,
): boolean {
  if (allowOlder) return true;
  if (candidate.mayBeStale) return false;
  return commits === undefined || ['SAME', 'NEWER'].includes(commits.order);
}

/** Returns true if the files differ from their commit. */
export function isDirty(commit: string): boolean {
  return dirtySuffix.test(commit);
}

function hashOf(commit: string): string {
  return commit.replace(dirtySuffix, '');
}

function shortHash(commit: string): string {
  return printable(shortCommit(hashOf(commit)));
}
