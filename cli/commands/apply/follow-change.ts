// Starts a reviewed change, and shows its rollout, its waiting machines and any automatic undo.

import {
  Change,
  type ChangeOptions,
  ChangeServiceService,
  type LeftOutCounts,
  type NodeNames,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { Rollout, RolloutOperation } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, exitCodes, SilentExitError } from '../../command-error.ts';
import { extra } from '../../connection/extra.ts';
import { printableLines } from '../../presentation/text/multiline.ts';
import { wrap } from '../../presentation/text/wrap.ts';
import {
  detachedDocument,
  endErrorOf,
  followAdvice,
  interruptOf,
  type RolloutDocument,
  showProgress,
  showSummary,
  textOutput,
} from '../../rollout/follow.ts';
import { leftOutText, noUpdateText } from '../../rollout/left-out.ts';
import { undoCommand, undoLines } from '../../rollout/report.ts';
import { startedText, unstartedDocument, waitMsOf } from '../../rollout/start.ts';
import type { Flags } from './flags.ts';
import type { Review } from './review.ts';
import { revertAdvice, withdrawnLines } from './review-text.ts';
import { type Context, hasSelected } from './runner.ts';

export interface Outcome {
  readonly document: RolloutDocument;
  /** Ends the command once the document is printed. */
  readonly error?: CommandError | undefined;
  /** True if the change has skipped nodes because their secret was missing. */
  readonly skipped?: boolean;
}

/** An outcome, with the last state of its change. */
interface Ending extends Outcome {
  readonly change: Change;
}

/** @throws CommandError if the change is refused, or its result is unknown */
export async function followChange(
  review: Review,
  options: ChangeOptions,
  context: Context,
): Promise<Outcome> {
  const { flags, terminal, runner } = context;
  const interrupt = interruptOf(terminal);
  const { proposal, selected, booting, plannedAt } = review;
  const reviewed = { identities: [...selected, ...booting], plannedAt };
  const started = await runner.start({ proposal, options, reviewed }, interrupt, (change) =>
    say(startLines(change, flags), context),
  );
  const leftOut = leftOutOf(started, review, options);
  // The machines that the change configures get lines of their own.
  const unconfirmed = leftOut.unconfirmed - (started.machines ? review.admitted.length : 0);
  if (started.stopReason === '' && review.plan.updatesEnabled)
    terminal.err(leftOutText({ ...leftOut, unconfirmed }));
  if (started.undoes !== '') say(freezeLines(started), context);

  const isDetached = flags.detach && !interrupt.aborted;
  const { change, ...outcome } = isDetached
    ? detach(started, review, context)
    : await followToEnd(started, review, interrupt, context);
  const document = {
    ...(!(isDetached && change.rollout !== '') && { leftOut }),
    ...outcome.document,
    change: change.id,
    published: change.published,
    machines: change.machines,
  };
  const error = outcome.error ?? resultError(change, interrupt, flags);
  if (isDetached || change.undoneBy === '') return { document, error };

  say([`Change ${shortChange(change.undoneBy)} undoes change ${shortChange(change.id)}.`], context);
  if (!change.undoOnFailure) return { document, error };
  try {
    const undo = await followUndo(change.undoneBy, interrupt, context);
    return { document: { ...document, undo }, error: new SilentExitError(exitCodes.failed) };
  } catch (cause) {
    if (!(cause instanceof CommandError)) throw cause;
    return { document, error: new CommandError(cause.message, { cause }) };
  }
}

function detach(change: Change, review: Review, context: Context): Ending {
  const { flags, terminal } = context;
  if (change.rollout === '') {
    say(machineLines(change), context);
    return withoutRollout(change, review, context);
  }
  if (!flags.json) terminal.out(`${change.rollout}\n`);
  terminal.err(followAdvice(adviceIdOf(change, flags)));
  return { change, document: detachedDocument(rolloutOf(change, flags)) };
}

async function followToEnd(
  started: Change,
  review: Review,
  interrupt: AbortSignal,
  context: Context,
): Promise<Ending> {
  const { flags, args, provisioner, terminal, runner } = context;
  const { call } = provisioner;
  const write = (lines: readonly string[]) => say(lines, context);
  const hasRolloutOrEnd = ({ rollout, active }: Change) => rollout !== '' || !active;
  const selected = hasRolloutOrEnd(started)
    ? started
    : await awaitMachines(started, hasRolloutOrEnd, write, interrupt, context);
  if (selected.rollout === '') {
    write(machineLines(selected));
    return withUndoAdvice(withoutRollout(selected, review, context), context);
  }

  if (flags.verbose) writerOf(context)(startedText(selected.rollout));
  const options = {
    json: flags.json,
    interrupt,
    stop: () => runner.stop(selected),
    connection: flags,
    // The revision is current by then, and only a change that publishes is undone automatically.
    args: args.filter((arg) => arg !== '--undo-on-failure'),
    adviceId: adviceIdOf(selected, flags),
  };
  const report = await showProgress(call, rolloutOf(selected, flags), options, terminal);
  const show = (lines: readonly string[]) => report.show(lines);
  const change = await awaitMachines(selected, ({ active }) => !active, show, interrupt, context);
  show(machineLines(change));
  const isUndone = change.undoneBy !== '';
  const document = await showSummary(call, report, options, { isUndone, undoDeclined: change.undoDeclined });
  if (report.isInterrupted && !isUndone && report.rollout.failed === 0) write(currentNote(change, flags));
  if (flags.allowAbsent && isUntried(report.rollout) && !change.machines?.configured)
    terminal.err(
      'warning: no node has tried this change, and it is not undone if an absent node fails later\n',
    );
  const error =
    change.undoDeclined === '' ? endErrorOf(report.rollout, flags) : new SilentExitError(exitCodes.failed);
  return withUndoAdvice({ change, document, error }, context);
}

/** Polls the change until it is done, and says once that it waits for machines. */
async function awaitMachines(
  first: Change,
  isDone: (change: Change) => boolean,
  write: (lines: readonly string[]) => void,
  interrupt: AbortSignal,
  { runner }: Context,
): Promise<Change> {
  let isAnnounced = false;
  const check = (change: Change) => {
    if (isDone(change)) return true;
    const awaited = change.machines?.awaited ?? 0;
    if (awaited > 0 && !isAnnounced)
      write([`Waiting for the first configuration of ${count(awaited, 'machine')}.`]);
    isAnnounced ||= awaited > 0;
    return false;
  };
  return await runner.until(first, check, { interrupt });
}

function withoutRollout(change: Change, review: Review, context: Context): Ending {
  const { flags } = context;
  const { stopReason, stopMessage, machines, leftOut = review.leftOut } = change;
  const document = unstartedDocument('update', flags, []);
  if (stopReason === '') {
    const hasOtherResult = machines !== undefined || leftOut.unreviewed;
    if (review.plan.updatesEnabled && !hasOtherResult) writerOf(context)(noUpdateText(leftOut));
    return { change, document };
  }
  const stopped = { ...document, untouched: review.selected, stopped: stopMessage };
  // The machines' own lines have the cause.
  if (stopReason === 'FIRST_CONFIGURATION_FAILED')
    return { change, document: stopped, error: new SilentExitError(exitCodes.failed) };
  const notes = stopReason === 'OPERATOR' ? currentNote(change, flags) : [];
  return {
    change,
    document: stopped,
    error: new CommandError([printable(stopMessage), ...notes].join('\n')),
  };
}

/** Adds the decision about an undo, and advises one if the change has failed outside its rollout. */
function withUndoAdvice(ending: Ending, context: Context): Ending {
  const { id, rollout, undoneBy, undoDeclined, undoRevision, undoFailedOn } = ending.change;
  const decision = { undoneBy: undoneBy || undefined, undoDeclined: undoDeclined || undefined };
  const needsAdvice = undoRevision !== '' && undoneBy === '' && !ending.document.undoRevision;
  const target = needsAdvice ? { undoChange: id, undoRevision, undoFailedOn: undoFailedOn || undefined } : {};
  const undo = undoCommand(target, context.flags);
  // A rollout's summary has already said why an undo was declined.
  const advice = { undo, undoFailedOn, undoDeclined: rollout === '' ? undoDeclined : '' };
  for (const line of undoLines(advice, outputOf(context).view)) writerOf(context)(`${line}\n`);
  return { ...ending, document: { ...ending.document, ...decision, ...target } };
}

/** Returns the error for a result that the rollout does not show. */
function resultError(
  change: Change,
  interrupt: AbortSignal,
  { allowAbsent }: Flags,
): CommandError | undefined {
  const { result, machines, leftOut, undoDeclined } = change;
  if (machines?.failed || undoDeclined !== '') return new SilentExitError(exitCodes.failed);
  if (result === ChangeResult.FAILED)
    return new CommandError(`change ${shortChange(change.id)} has failed; "slipway status" names the nodes`);
  if (leftOut?.unreviewed)
    return new CommandError(
      `the change is incomplete, because ${count(leftOut.unreviewed, 'node')} became outdated after its review; apply again`,
    );
  const isCutShort = interrupt.aborted && result === ChangeResult.INCOMPLETE;
  if (isCutShort || (machines?.unfinished && !allowAbsent)) return new SilentExitError(exitCodes.failed);
  return undefined;
}

/** Returns the JSON document of the undo. Ctrl-C leaves it running, so that no node keeps the failed content. */
async function followUndo(id: string, leave: AbortSignal, context: Context): Promise<RolloutDocument> {
  const { flags, provisioner, terminal, runner } = context;
  const { call } = provisioner;
  const write = (lines: readonly string[]) => say(lines, context);
  const undo = await runner.until(Change.create({ id }), hasSelected, { leave });
  const withdrawn = await showWithdrawn(id, context);
  const { revision, frozen, unfrozen } = undo;
  const summary = { change: id, revision, withdrawn, frozen, unfrozen };
  write(freezeLines(undo));
  if (flags.verbose) write([`Revision ${shortRevision(revision)} is current again.`]);
  write([revertAdvice]);
  if (undo.rollout === '') {
    if (undo.active) write(['The undo continues. To see its result, run "slipway profiles history".']);
    else if (undo.stopReason === '') writerOf(context)(noUpdateText(undo.leftOut));
    else write([`The undo has stopped: ${printable(undo.stopMessage)}`]);
    return { ...unstartedDocument('update', flags, []), stopped: undo.stopMessage, ...summary };
  }
  write([
    `Following the undo${flags.verbose ? `'s rollout ${undo.rollout}` : ''}. Ctrl-C leaves it running.`,
  ]);
  const options = { json: flags.json, leave, connection: flags, adviceId: adviceIdOf(undo, flags) };
  const report = await showProgress(call, rolloutOf(undo, flags), options, terminal);
  const document = await showSummary(call, report, options);
  if (report.rollout.endedAt === undefined)
    writerOf(context)(`The undo continues. ${followAdvice(options.adviceId)}`);
  return { ...document, ...summary };
}

/** Names the changes that an undo takes back, and returns their IDs. A failed lookup must not end the following. */
async function showWithdrawn(undo: string, context: Context): Promise<string[] | undefined> {
  const { flags, provisioner, terminal } = context;
  const response = await extra(provisioner.call(ChangeServiceService.listChanges, {}));
  if (response instanceof CommandError) {
    terminal.err(
      'warning: cannot list the changes that the undo withdraws; see "slipway profiles history"\n',
    );
    return undefined;
  }
  const withdrawn = response.changes.filter(({ undoneBy, published }) => undoneBy === undo && published);
  const { write, view } = outputOf(context);
  write(`${withdrawnLines(withdrawn, 'withdraws', flags, view).join('\n')}\n`);
  return withdrawn.map(({ id }) => id);
}

function startLines(change: Change, flags: Flags): string[] {
  const { id, revision, published } = change;
  const lines = published && flags.verbose ? [`Published revision ${shortRevision(revision)}.`] : [];
  const hint = flags.detach || flags.verbose ? '' : ' It continues without this terminal; Ctrl-C stops it.';
  return [...lines, `Change ${shortChange(id)} started.${hint}`];
}

function machineLines({ machines }: Change): string[] {
  if (machines === undefined) return [];
  const { configured, failed, unfinished, awaited, skipped, failures } = machines;
  const others = Object.entries({ failed, unfinished, 'in progress': awaited, skipped })
    .filter(([, number]) => number > 0)
    .map(([word, number]) => `, ${number} ${word}`);
  const total = configured + failed + unfinished + awaited + skipped;
  return [
    ...failures.flatMap(({ identity, reason, message }) => {
      const [summary = '', ...output] = printableLines(message);
      return [
        `${printable(identity)} failed: ${printable(reason)}: ${summary}`,
        ...output.map((line) => `  ${line}`),
      ];
    }),
    `${count(total, 'waiting machine')}: ${configured} configured${others.join('')}`,
  ];
}

function freezeLines({ frozen, unfrozen }: Change): string[] {
  const line = (action: string, nodes: NodeNames | undefined) =>
    nodes?.count ? [`The undo ${action} ${count(nodes.count, 'node')}: ${namesText(nodes)}.`] : [];
  return [...line('ends the freeze of', unfrozen), ...line('freezes', frozen)];
}

function namesText({ first, count: total }: NodeNames): string {
  return printable(first.join(', ')) + (total > first.length ? ` and ${total - first.length} more` : '');
}

/** New machines receive a published revision even if its change was stopped. */
function currentNote(change: Change, flags: Flags): string[] {
  const { id, published, revision, previousRevision, undoes } = change;
  if (!published || ['', revision].includes(previousRevision) || undoes !== '') return [];
  return [
    'New machines still receive the change. To undo it, run:',
    `  ${undoCommand({ undoChange: id }, flags)}`,
  ];
}

function isUntried({ absent = 0, succeeded, failed }: Rollout): boolean {
  return absent > 0 && succeeded + failed === 0;
}

/** The provisioner does not count the skipped nodes, because they are outside the change's scope. */
function leftOutOf({ leftOut }: Change, review: Review, { skipped }: ChangeOptions): LeftOutCounts {
  if (leftOut === undefined) return review.leftOut;
  if (skipped.length === 0) return leftOut;
  const secretMissing = Math.max(leftOut.secretMissing, review.leftOut.secretMissing);
  return { ...leftOut, secretMissing };
}

function adviceIdOf(change: Change, flags: Flags): string {
  return flags.verbose ? change.rollout : shortChange(change.id);
}

function rolloutOf({ rollout }: Change, flags: Flags): Rollout {
  return Rollout.create({
    id: rollout,
    operation: RolloutOperation.UPDATE,
    wait: toDuration(waitMsOf(flags)),
  });
}

/** Wraps prose, but not an indented line, which is a command or a hook's output. */
function say(lines: readonly string[], context: Context): void {
  const { write, view } = outputOf(context);
  for (const line of lines)
    write(`${wrap(line, line.startsWith(' ') ? undefined : view.columns).join('\n')}\n`);
}

function writerOf(context: Context): (text: string) => void {
  return outputOf(context).write;
}

function outputOf({ flags, terminal }: Context): ReturnType<typeof textOutput> {
  return textOutput(terminal, (flags.json ?? flags.detach) === true);
}
