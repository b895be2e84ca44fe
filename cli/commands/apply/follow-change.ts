// Starts a reviewed change, and shows its rollout and any automatic undo.

import type { Change, ChangeOptions } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { Rollout, RolloutOperation } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { toDuration } from '../../../shared/grpc/time.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { CommandError, exitCodes, SilentExitError } from '../../command-error.js';
import {
  detachedDocument,
  endErrorOf,
  followAdvice,
  interruptOf,
  type RolloutDocument,
  showProgress,
  showSummary,
  textOutput,
} from '../../rollout/follow.js';
import { leftOutText, noUpdateText } from '../../rollout/left-out.js';
import { undoCommand } from '../../rollout/report.js';
import { startedText, unstartedDocument, waitMsOf } from '../../rollout/start.js';
import type { Review } from './review.js';
import { revertAdvice } from './review-text.js';
import type { Context, Flags } from './runner.js';
import { StoredRunner } from './stored-runner.js';

export interface Outcome {
  readonly document: RolloutDocument;
  /** Ends the command once the document is printed. */
  readonly error?: CommandError | undefined;
  /** True if the change has skipped nodes because their secret was missing. */
  readonly skipped?: boolean;
}

/** @throws CommandError if the change is refused, or its result is unknown */
export async function followChange(
  review: Review,
  options: ChangeOptions,
  context: Context,
): Promise<Outcome> {
  const { flags, terminal, runner } = context;
  const write = writerOf(context);
  const interrupt = interruptOf(terminal);
  const change = await runner.start(review.proposal, options, interrupt, (started) =>
    write(changeText(started)),
  );
  const leftOut = leftOutOf(change, review, options);
  const summary = { change: change.id || undefined, published: change.published };
  const unstarted = { ...unstartedDocument('update', flags, []), leftOut, ...summary };
  if (change.stopReason !== '') {
    const document = { ...unstarted, untouched: review.selected, stopped: change.stopMessage };
    const notes = change.stopReason === 'OPERATOR' ? currentNote(change, flags) : [];
    return { document, error: new CommandError([printable(change.stopMessage), ...notes].join('\n')) };
  }
  if (!review.plan.updatesEnabled) return { document: unstarted };
  terminal.err(leftOutText(leftOut));
  if (change.rollout === '') {
    write(noUpdateText(leftOut));
    return { document: unstarted };
  }
  if (flags.detach && !interrupt.aborted) {
    if (!flags.json) terminal.out(`${change.rollout}\n`);
    terminal.err(followAdvice(change.rollout));
    return { document: { ...detachedDocument(rolloutOf(change, flags)), ...summary } };
  }
  write(startedText(change.rollout));
  const { document, error } = await followRollout(change, interrupt, context);
  return { document: { ...document, leftOut, ...summary }, error };
}

function isUntried({ absent = 0, succeeded, failed }: Rollout): boolean {
  return absent > 0 && succeeded + failed === 0;
}

async function followRollout(change: Change, interrupt: AbortSignal, context: Context): Promise<Outcome> {
  const { flags, args, provisioner, terminal, runner } = context;
  const { call } = provisioner;
  const options = {
    json: flags.json,
    interrupt,
    stop: () => runner.stop(change),
    connection: flags,
    args,
  };
  const report = await showProgress(call, rolloutOf(change, flags), options, terminal);
  const { undoneBy, undoDeclined } = await runner.untilEnded(change, interrupt);
  const summary = await showSummary(call, report, options, { isUndone: undoneBy !== '', undoDeclined });
  if (report.isInterrupted && undoneBy === '' && report.rollout.failed === 0)
    for (const line of currentNote(change, flags)) writerOf(context)(`${line}\n`);
  if (flags.allowAbsent && isUntried(report.rollout))
    terminal.err(
      'warning: no node has tried this change, and it is not undone if an absent node fails later\n',
    );
  const document = { ...summary, undoneBy: undoneBy || undefined, undoDeclined: undoDeclined || undefined };
  if (undoneBy === '' && undoDeclined === '') return { document, error: endErrorOf(report.rollout, flags) };

  const error = new SilentExitError(exitCodes.failed);
  if (undoneBy === '') return { document, error };
  writerOf(context)(`Change ${shortChange(undoneBy)} undoes change ${shortChange(change.id)}.\n`);
  if (!change.undoOnFailure) return { document, error: endErrorOf(report.rollout, flags) };
  try {
    return { document: { ...document, undo: await followUndo(undoneBy, interrupt, context) }, error };
  } catch (cause) {
    if (!(cause instanceof CommandError)) throw cause;
    return { document, error: new CommandError(cause.message, { cause }) };
  }
}

/** Returns the JSON document of the undo. Ctrl-C leaves it running, so that no node keeps the failed content. */
async function followUndo(id: string, leave: AbortSignal, context: Context): Promise<RolloutDocument> {
  const { flags, provisioner, terminal } = context;
  const { call } = provisioner;
  const write = writerOf(context);
  const undo = await new StoredRunner(call, flags).untilSelected(id, leave);
  const summary = { change: id, revision: undo.revision };
  write(`Revision ${shortRevision(undo.revision)} is current again.\n${revertAdvice}\n`);
  if (undo.rollout === '') {
    if (undo.active) write('The undo continues. To see it, run: slipway rollout list\n');
    else if (undo.stopReason === '') write(noUpdateText(undo.leftOut));
    else write(`The undo has stopped: ${printable(undo.stopMessage)}\n`);
    return { ...unstartedDocument('update', flags, []), stopped: undo.stopMessage, ...summary };
  }
  write(`Following its rollout ${undo.rollout}. Ctrl-C leaves it running.\n`);
  const options = { json: flags.json, leave, connection: flags };
  const report = await showProgress(call, rolloutOf(undo, flags), options, terminal);
  const document = await showSummary(call, report, options);
  if (report.rollout.endedAt === undefined) write(`The undo continues. ${followAdvice(undo.rollout)}`);
  return { ...document, ...summary };
}

/** New machines receive a published revision even if its change was stopped. */
function currentNote(change: Change, flags: Flags): string[] {
  const { id, published, revision, previousRevision, undoes } = change;
  if (id === '' || !published || ['', revision].includes(previousRevision) || undoes !== '') return [];
  return ['The revision is current. To undo the change, run:', `  ${undoCommand({ undoChange: id }, flags)}`];
}

function changeText({ id, revision, published }: Change): string {
  const publication = published ? `Published revision ${shortRevision(revision)}.\n` : '';
  return id === '' ? publication : `${publication}Started change ${shortChange(id)}.\n`;
}

/** The provisioner does not count the skipped nodes, because they are outside the change's scope. */
function leftOutOf({ leftOut }: Change, review: Review, { skipped }: ChangeOptions) {
  if (leftOut === undefined) return review.leftOut;
  if (skipped.length === 0) return leftOut;
  return { ...leftOut, secretMissing: Math.max(leftOut.secretMissing, review.leftOut.secretMissing) };
}

function rolloutOf({ rollout }: Change, flags: Flags): Rollout {
  return Rollout.create({
    id: rollout,
    operation: RolloutOperation.UPDATE,
    wait: toDuration(waitMsOf(flags)),
  });
}

function writerOf({ flags, terminal }: Context): (text: string) => void {
  return textOutput(terminal, (flags.json ?? flags.detach) === true).write;
}
