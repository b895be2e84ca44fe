// Shows a rollout that runs in the provisioner, until it ends.

import { setTimeout } from 'node:timers/promises';
import {
  type GetRolloutResponse,
  Rollout,
  RolloutState,
  RolloutServiceService as rollouts,
} from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { fromDuration } from '../../shared/grpc/time.ts';
import { CommandError, exitCodes, SilentExitError } from '../command-error.ts';
import type { Call } from '../connection/call.ts';
import type { ConnectionOptions } from '../connection/options.ts';
import { operationOf, stateOf } from '../presentation/describe/rollouts.ts';
import { jsonDocument } from '../presentation/json/print.ts';
import { type View, viewOf } from '../presentation/text/view.ts';
import type { Terminal } from '../terminal.ts';
import { commandFrom, RolloutReport, undoCommand } from './report.ts';

export interface FollowOptions {
  readonly json?: true | undefined;
  /** Stops the rollout when it is aborted. */
  readonly interrupt?: AbortSignal;
  /** Replaces StopRollout as the effect of `interrupt`. */
  readonly stop?: () => Promise<unknown>;
  /** Ends the following when it is aborted, and leaves the rollout running. */
  readonly leave?: AbortSignal;
  /** Shows the rollout as it is now, without waiting for its end. */
  readonly once?: boolean;
  /** The command line that started the rollout. */
  readonly args?: readonly string[];
  /** Selects the same site in the command that undoes a failed update. */
  readonly connection: ConnectionOptions;
  /** Replaces the rollout's ID in advice, such as with the ID of its change. */
  readonly adviceId?: string;
  /** Further properties of the JSON document. */
  readonly extra?: object;
}

export interface EndFlags {
  readonly allowAbsent?: true;
}

interface UndoDecision {
  /** Omits the advice, which applies only while the rollout's content is served. */
  readonly isUndone?: boolean;
  /** As in Change. */
  readonly undoDeclined?: string;
}

/** The result of --json. */
export type RolloutDocument = Readonly<Record<string, unknown>> & { readonly results?: readonly object[] };

export const allowAbsentHelp = 'exit with 0 even if nodes are absent, such as those that are switched off';
const pollIntervalMs = 200;
/** After this long without progress, the report prints the reason for the wait. */
const stalledMs = 5_000;
const unreachableReasons = ['STOPPING', 'NO_OWNER'];

/** Returns where text goes. With --json, standard output has only the document. */
export function textOutput(terminal: Terminal, isReserved: boolean): { write: Terminal['out']; view: View } {
  const view = viewOf(terminal);
  if (!isReserved) return { write: terminal.out, view };
  return { write: terminal.err, view: { ...view, columns: undefined, colour: false } };
}

/** Returns a signal that Ctrl-C aborts, instead of ending the process. */
export function interruptOf(terminal: Terminal): AbortSignal {
  const interrupt = new AbortController();
  terminal.onStop(() => interrupt.abort());
  return interrupt.signal;
}

/** Prints the ID of a rollout that the command does not follow. */
export function printDetached(rollout: Rollout, json: true | undefined, terminal: Terminal): void {
  terminal.out(json ? jsonDocument(detachedDocument(rollout)) : `${rollout.id}\n`);
  terminal.err(followAdvice(rollout.id));
}

/** Returns the JSON document of a rollout that the command does not follow. */
export function detachedDocument(rollout: Rollout): RolloutDocument {
  return { operation: operationOf(rollout), dryRun: false, id: rollout.id, state: 'RUNNING' };
}

/** Returns the line with the command that follows a rollout. */
export function followAdvice(id: string): string {
  return `To follow it, run: slipway rollout show ${id} --follow\n`;
}

/** Prints the progress and the summary, and returns the report. @throws CommandError */
export async function follow(
  call: Call,
  first: Rollout,
  options: FollowOptions,
  terminal: Terminal,
): Promise<RolloutReport> {
  const report = await showProgress(call, first, options, terminal);
  const document = await showSummary(call, report, options);
  if (options.json) terminal.out(jsonDocument({ ...document, ...options.extra }));
  return report;
}

/** Prints the progress until the rollout ends. @throws CommandError */
export async function showProgress(
  call: Call,
  first: Rollout,
  options: FollowOptions,
  terminal: Terminal,
): Promise<RolloutReport> {
  const { id } = first;
  const { adviceId = id, stop = () => call(rollouts.stopRollout, { id }) } = options;
  const { write, view } = textOutput(terminal, options.json === true);
  const report = new RolloutReport(write, view, first);
  let offset = 0;
  let answeredAt = performance.now();
  let progressAt = answeredAt;
  for (;;) {
    if (options.interrupt?.aborted && !report.isInterrupted) {
      await stop().catch((error: unknown) => leaveRunning(adviceId, error));
      report.isInterrupted = true;
    }
    const page: GetRolloutResponse | undefined = await call(rollouts.getRollout, { id, offset }).catch(
      (error: unknown) => {
        // The provisioner may be restarting.
        const mayRetry =
          error instanceof CommandError && error.exitCode === exitCodes.unreachable && !options.once;
        return mayRetry && performance.now() - answeredAt < fromDuration(first.wait)
          ? undefined
          : leaveRunning(adviceId, error);
      },
    );
    if (page?.rollout !== undefined) {
      answeredAt = performance.now();
      offset += page.entries.length;
      report.add(page.rollout, page.entries);
      if (offset < page.rollout.entries) continue;
      if (options.once || page.rollout.endedAt !== undefined) break;
      if (page.entries.length > 0) progressAt = answeredAt;
      else if (answeredAt - progressAt >= stalledMs) report.showWait();
    }
    if (options.leave?.aborted) break;
    await setTimeout(pollIntervalMs);
  }
  return report;
}

/**
 * Prints the summary, and returns the JSON document.
 *
 * @throws CommandError
 */
export async function showSummary(
  call: Call,
  report: RolloutReport,
  options: FollowOptions,
  { isUndone = false, undoDeclined }: UndoDecision = {},
): Promise<RolloutDocument> {
  const { rollout, results, isInterrupted } = report;
  const { id } = rollout;
  const { adviceId = id } = options;
  const untouched: string[] = [];
  while (untouched.length < (options.json ? rollout.untouched : Math.min(rollout.untouched, 1))) {
    const { identities } = await call(rollouts.listUntouchedNodes, { id, offset: untouched.length });
    if (identities.length === 0) break;
    untouched.push(...identities);
  }
  const stopped = isInterrupted && rollout.stopReason === 'OPERATOR' ? 'interrupted' : rollout.stopMessage;
  const mayContinue = rollout.state === RolloutState.STOPPED && rollout.stopReason !== 'PROFILES_CHANGED';
  const [next] = mayContinue && !isUndone ? untouched : [];
  // With --from, the command would repeat its operation on each node that has overtaken the first untouched one.
  const isInOrder = results.every(({ identity }) => identity < (next ?? ''));
  const commands =
    next === undefined
      ? []
      : [
          ...(options.args && isInOrder ? [commandFrom(options.args, next)] : []),
          ...(rollout.canResume === false ? [] : [`slipway rollout resume ${options.json ? id : adviceId}`]),
        ];
  const {
    undoRevision,
    undoChange,
    undoFailedOn,
    servesFailedProfile = false,
  } = isUndone ? Rollout.create() : rollout;
  const undo = undoCommand({ undoChange }, options.connection);
  report.end(stopped, { id: adviceId, commands, undo, undoDeclined, servesFailedProfile });
  return {
    operation: operationOf(rollout),
    dryRun: false,
    results,
    untouched,
    stopped,
    continueCommand: commands[0] ?? '',
    id,
    absent: results.filter(({ reason }) => reason === 'ABSENT').map(({ identity }) => identity),
    state: stateOf(rollout).toUpperCase(),
    undoRevision,
    undoChange,
    undoFailedOn,
  };
}

/** @throws SilentExitError if the rollout stopped, or a node has neither succeeded nor been skipped */
export function checkEnd(rollout: Rollout, flags: EndFlags): void {
  const error = endErrorOf(rollout, flags);
  if (error !== undefined) throw error;
}

/** Returns the error that {@link checkEnd} throws. */
export function endErrorOf(rollout: Rollout, { allowAbsent }: EndFlags): SilentExitError | undefined {
  const { stopReason, failed, unfinished, absent = 0, state } = rollout;
  if (unreachableReasons.includes(stopReason)) return new SilentExitError(exitCodes.unreachable);
  const hasFailures = failed > 0 || unfinished > (allowAbsent ? absent : 0);
  if (hasFailures || state === RolloutState.STOPPED) return new SilentExitError(exitCodes.failed);
  return undefined;
}

function leaveRunning(id: string, error: unknown): never {
  if (!(error instanceof CommandError)) throw error;
  const advice = `This does not stop the rollout. To see it, run: slipway rollout show ${id}`;
  throw new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
}
