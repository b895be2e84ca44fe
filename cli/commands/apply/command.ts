// The `slipway apply` command: reviews a change of the profiles, asks the provisioner to apply it, and follows it.

import { type Command, InvalidArgumentError, Option } from 'commander';
import { expandHome } from '../../../shared/files/home.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { exitCodes, SilentExitError, UsageError } from '../../command-error.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions } from '../../connection/options.ts';
import { findRevision, revisionTimeout } from '../../connection/revisions.ts';
import { hasFilter } from '../../options/node-filter.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { checkLeftOutNodes, failingLeftOut } from '../../rollout/service-findings.ts';
import { addRolloutOptions, addUpdateOptions, waitMsOf } from '../../rollout/start.ts';
import { readCheckedCheckout } from '../../site/git/checked-checkout.ts';
import { describeCommit } from '../../site/git/commit.ts';
import { Git } from '../../site/git/run.ts';
import { defaultProfilesFile } from '../../site/profiles.ts';
import type { Terminal } from '../../terminal.ts';
import { askAboutSkipped, askAndApply, earlierFailure } from './approval.ts';
import { isDirty } from './commit-order.ts';
import { type Flags, optionsOf, withUndoDefaults } from './flags.ts';
import { type Candidate, type Proposal, proposeCandidate, proposeUndo, readStored } from './proposal.ts';
import { plansWithFindings, prepareReview, type Review } from './review.ts';
import { ChangeRunner, type Context } from './runner.ts';

const maxTitleLength = 200;

const notes = `
PATH is a profiles file or its directory (default: profiles.yaml, or that of the site in this directory). The command
shows how the nodes would change, and asks. The provisioner then publishes the profiles, and updates those
nodes. Filters limit only that update, and --dry-run stops before the question. It needs the admin role, and a
provisioner with "publish: true".`;

export function defineApply(command: Command, terminal: Terminal, args: readonly string[]): void {
  command
    .option(
      '-m, --message <TEXT>',
      `the change's title, of up to ${maxTitleLength} characters (default: the commit's subject)`,
      parseMessage,
    )
    .option(
      '--revision <ID>',
      'go back to the profiles of a change, commit or revision from "slipway profiles history", instead of sending PATH',
    )
    .addOption(
      new Option(
        '--undo <CHANGE>',
        'withdraw a change, and update only the nodes that have received it, by default at the pace of that change',
      ).conflicts(['revision', 'undoOnFailure']),
    )
    .option('--undo-on-failure', 'let the provisioner undo the change if its failures stop the rollout')
    .option(
      '--allow-breaking',
      'publish even if configured nodes would be refused, fail or lose their profile',
    )
    .option('--allow-deferred', 'publish even if a profile defers configured nodes, which freezes them')
    .option('--allow-older', "publish with --yes even if the checkout does not contain the site's commit")
    .option('--full', 'list every file, group, node and path')
    .option('-v, --verbose', 'also show the revision and the rollout, with their IDs')
    .addHelpText('after', notes);
  addConnectionOptions(addRolloutOptions(addUpdateOptions(command)), 'provisioner', revisionTimeout).action(
    async (path: string | undefined, flags: Flags) => {
      if (path !== undefined && flags.revision !== undefined)
        throw new UsageError('pass either PATH or --revision, not both');
      if (path !== undefined && flags.undo !== undefined)
        throw new UsageError('pass either PATH or --undo, not both');
      if (path === '') throw new UsageError('PATH is empty. Pass "." for the current directory.');
      if (flags.undo?.trim() === '')
        throw new UsageError('--undo needs the ID of a change; "slipway profiles history" lists them');
      const local =
        (flags.revision ?? flags.undo) === undefined ? await readLocal(path, terminal) : undefined;
      await withProvisioner({ ...flags, recordsWaitMs: waitMsOf(flags) }, terminal, (provisioner) =>
        run(local, { flags, args, provisioner, terminal: { ...terminal, shownWarnings: new Set() } }),
      );
    },
  );
}

function parseMessage(text: string): string {
  const title = text.trim();
  if (title === '' || /[\r\n]/.test(title) || [...title].length > maxTitleLength)
    throw new InvalidArgumentError(`Expected one line of 1 to ${maxTitleLength} characters.`);
  return title;
}

async function readLocal(path: string | undefined, terminal: Terminal): Promise<Candidate> {
  const { env } = terminal;
  const checkout = await readCheckedCheckout(expandHome(path ?? (await defaultProfilesFile()), env), env);
  for (const warning of checkout.warnings) terminal.err(`warning: ${printable(warning)}\n`);
  // The subject of a dirty checkout's commit does not describe the edit.
  if (checkout.commit === '' || isDirty(checkout.commit)) return checkout;
  return { ...checkout, ...describeCommit(new Git(checkout.directory, env), checkout.commit) };
}

async function run(local: Candidate | undefined, given: Omit<Context, 'runner'>): Promise<void> {
  const { flags, provisioner, terminal } = given;
  const status = await provisioner.call(provisioner.client.getStatus, {});
  const runner = new ChangeRunner(provisioner.call, flags, terminal);
  const proposal = await propose(local, given);
  const context = { ...given, runner, flags: withUndoDefaults(flags, proposal) };
  const review = await prepareReview(proposal, optionsOf(context.flags, proposal), status, context);
  const matchesNone = review.matching === 0 && hasFilter(flags);
  if (matchesNone) terminal.err('warning: no node matches the filters, so none will be updated\n');

  const leftOutFailing = failingLeftOut(plansWithFindings(review), review.selected);
  let outcome = await askAndApply(review, context);
  try {
    if (outcome.error === undefined && outcome.skipped)
      outcome = await askAboutSkipped(review, outcome, context);
  } finally {
    if (flags.json) terminal.out(jsonDocument({ ...outcome.document, ...summaryOf(review), leftOutFailing }));
  }
  const error = outcome.error ?? (await earlierFailure(review, context));
  if (error !== undefined) throw error;
  checkLeftOutNodes(leftOutFailing, flags, terminal);
  if (matchesNone) throw new SilentExitError(exitCodes.notFound);
}

async function propose(
  local: Candidate | undefined,
  { flags, provisioner }: Omit<Context, 'runner'>,
): Promise<Proposal> {
  const { call } = provisioner;
  if (flags.undo !== undefined) return await proposeUndo(call, flags.undo.trim());
  if (local !== undefined) return await proposeCandidate(call, local);
  const { id, commit } = await findRevision(provisioner, flags.revision);
  return await proposeCandidate(call, await readStored(call, id, commit));
}

/** Returns the properties that the review adds to the JSON document. */
function summaryOf({ proposal, commits, files, diff, broken }: Review): object {
  const { id: revision, currentId: previousRevision, outdatedRollouts } = proposal.response;
  const ids = {
    revision,
    previousRevision,
    commit: proposal.candidate.commit || undefined,
    previousCommit: commits?.siteCommit,
    commitOrder: commits?.order,
  };
  if (!proposal.publishes) return ids;
  return { ...ids, files, diff, broken, outdatedRollouts };
}
