// The `slipway rollout` commands: list, show, stop and resume.

import type { Command } from 'commander';
import { ChangeApi } from '../../../client/change-api.ts';
import {
  type Change,
  ChangeServiceService as changes,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  ListRolloutsResponse,
  Rollout,
  RolloutServiceService as rollouts,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { CommandError, exitCodes, SilentExitError } from '../../command-error.ts';
import type { Call } from '../../connection/call.ts';
import { listChanges, type Resolved, resolveId } from '../../connection/changes.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { changeName } from '../../presentation/describe/changes.ts';
import { jsonDocument, printJson } from '../../presentation/json/print.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import { viewOf } from '../../presentation/text/view.ts';
import {
  allowAbsentHelp,
  checkEnd,
  type EndFlags,
  type FollowOptions,
  interruptOf,
  printDetached,
  showProgress,
  showSummary,
  textOutput,
} from '../../rollout/follow.ts';
import type { Terminal } from '../../terminal.ts';
import { headingLines, listItems, listLines, resultLines } from './lines.ts';

interface Options extends ConnectionOptions, EndFlags {
  readonly json?: true;
  readonly verbose?: true;
  readonly follow?: true;
  readonly detach?: true;
  readonly abandon?: true;
}

type Action = (call: Call, id: string, options: Options, terminal: Terminal) => Promise<void>;

/** The provisioner may restart while the command waits for a change. */
const maxOutageMs = 600_000;

const verboseHelp = 'also show the IDs of revisions, commits and rollouts';
const idHelp = `
ID is that of a change, a rollout, a revision or a commit. Its first four
characters are enough if they are unique.

The JSON is that of a rolling operation. For a change, it also has "change",
"title", "author", "result", and the "machines", "frozen" and "unfrozen" of its
Change. Without a rollout, it has no "id", "state" or "absent".`;

const resultsHelp = `
A rollout that a change has started shows the result of that change. It is
"running" while it updates nodes or waits for new machines, and "failed" if it
has failed on one. It is "incomplete" if it stopped early, or if nodes were
absent, busy, late or not reviewed. Otherwise it has "succeeded", or shows
"no updates" if no node needed one.`;

const waitHelp = `
When it waits for a change, it also waits for the change's new machines. It
exits with 1 if one has failed, or is unfinished without --allow-absent.`;

export function defineRollout(command: Command, terminal: Terminal): void {
  const define = (signature: string, description: string, action: Action) => {
    const subcommand = command.command(signature, { isDefault: action === list }).description(description);
    if (action !== list) subcommand.addHelpText('after', idHelp);
    return addConnectionOptions(subcommand.option('--json', 'print JSON'), 'provisioner').action(() => {
      const options = subcommand.opts<Options>();
      return withProvisioner(options, terminal, ({ call }) =>
        action(call, subcommand.args[0] ?? '', options, terminal),
      );
    });
  };
  define('list', 'List running and recent rollouts (the default)', list)
    .option('-v, --verbose', verboseHelp)
    .addHelpText('after', resultsHelp);
  define('show <ID>', 'Show the progress of a change or a rollout, and the nodes that did not succeed', show)
    .option('-v, --verbose', verboseHelp)
    .option('-f, --follow', 'wait until it ends; Ctrl-C leaves it running')
    .option('--allow-absent', allowAbsentHelp)
    .addHelpText('after', waitHelp);
  define(
    'stop <ID>',
    'Stop a change or a rollout, or cancel the updates that its absent nodes have missed',
    stop,
  ).option('--abandon', 'leave its remaining nodes as they are, so that it no longer needs attention');
  define('resume <ID>', 'Continue a stopped rollout with its untouched nodes', resume)
    .option('--detach', 'return at once')
    .option('--allow-absent', allowAbsentHelp)
    .addHelpText('after', waitHelp);
}

const list: Action = async (call, _id, { json, verbose }, terminal) => {
  const response = await call(rollouts.listRollouts, {});
  if (json)
    return printJson('slipway.provisioner.v1.ListRolloutsResponse', ListRolloutsResponse, response, terminal);
  const items = listItems(response.rollouts, (await listChanges({ call }))?.changes ?? []);
  if (items.length === 0) return terminal.err('no rollouts are stored\n');
  terminal.out(`${listLines(items, viewOf(terminal), verbose).join('\n')}\n`);
};

const show: Action = async (call, id, options, terminal) => {
  const item = await resolveId({ call }, id);
  const { write, view } = textOutput(terminal, options.json === true);
  write(`${headingLines(item, view, options.verbose).join('\n')}\n`);
  const ended = await report(
    call,
    item,
    { json: options.json, once: !options.follow, connection: options },
    terminal,
  );
  if (options.follow) checkResult(ended, options);
};

const stop: Action = async (call, id, options, terminal) => {
  const item = await resolveId({ call }, id);
  // A change that runs may have no rollout yet, or may wait for machines after it.
  if (item.change?.active) await call(changes.stopChange, { id: item.change.id });
  else if (item.rollout) await call(rollouts.stopRollout, { id: item.rollout.id });
  if (options.abandon && item.rollout)
    await call(rollouts.stopRollout, { id: item.rollout.id, abandon: true });
  await report(call, item, { json: options.json, connection: options }, terminal);
};

const resume: Action = async (call, id, options, terminal) => {
  const { json, detach } = options;
  const { rollout: stopped, change } = await resolveId({ call }, id);
  if (stopped === undefined)
    throw new CommandError(
      `change ${changeName(change)} has no rollout to resume; to update the outdated nodes, run "slipway apply"`,
    );
  const interrupt = interruptOf(terminal);
  const { rollout = Rollout.create() } = await call(rollouts.resumeRollout, { id: stopped.id });
  if (detach && !interrupt.aborted) return printDetached(rollout, json, terminal);
  checkResult(
    await report(call, { rollout, change }, { json, interrupt, connection: options }, terminal),
    options,
  );
};

/** Prints the progress and the result. Unless `options.once` is set, it waits until the rollout and its change have ended. */
async function report(
  call: Call,
  first: Resolved,
  options: FollowOptions,
  terminal: Terminal,
): Promise<Resolved> {
  const { write, view } = textOutput(terminal, options.json === true);
  const until = async (change: Change, isDone: (change: Change) => boolean) => {
    if (options.once) return change;
    const { interrupt } = options;
    return await new ChangeApi(call).until(change.id, isDone, {
      maxOutageMs,
      ...(interrupt && { interrupt }),
    });
  };
  let item = first;
  if (item.rollout === undefined && item.change.active) {
    await until(item.change, ({ active, rollout }) => !active || rollout !== '');
    item = await resolveId({ call }, item.change.id);
  }
  let document: object;
  if (item.rollout === undefined) document = documentWithoutRollout(item.change);
  else {
    const adviceId = item.change?.rollout === item.rollout.id ? shortChange(item.change.id) : item.rollout.id;
    const named = { ...options, adviceId };
    const progress = await showProgress(call, item.rollout, named, terminal);
    const change = item.change && (await until(item.change, ({ active }) => !active));
    // JSON has the rollout's own properties, whatever has become of its change.
    const isUndone = Boolean(change?.undoneBy) && !options.json;
    const decision = { isUndone, undoDeclined: change?.undoDeclined ?? '' };
    item = { rollout: progress.rollout, change };
    document = await showSummary(call, progress, named, decision);
  }
  write(`${resultLines(item, options.connection, view).join('\n')}\n`);
  if (options.json) terminal.out(jsonDocument({ ...document, ...changeProperties(item.change) }));
  return item;
}

function documentWithoutRollout({ stopMessage: stopped }: Change): object {
  return { operation: 'update', dryRun: false, results: [], untouched: [], stopped, continueCommand: '' };
}

function changeProperties(change: Change | undefined): object {
  if (change === undefined) return {};
  const { id, title, author, result, machines, frozen, unfrozen } = change;
  return { change: id, title, author, result: enumName(ChangeResult, result), machines, frozen, unfrozen };
}

/** @throws SilentExitError unless the rollout and the change's waiting machines have succeeded */
function checkResult({ rollout, change }: Resolved, flags: EndFlags): void {
  if (rollout !== undefined) checkEnd(rollout, flags);
  if (change === undefined) return;
  const { result, stopReason, machines, leftOut } = change;
  const failure = new SilentExitError(exitCodes.failed);
  if (result === ChangeResult.FAILED || machines?.failed || leftOut?.unreviewed) throw failure;
  if (machines?.unfinished && !flags.allowAbsent) throw failure;
  if (rollout !== undefined) return;
  // Once its rollout has been deleted, only the change's result is known.
  if (stopReason !== '' || (change.rollout !== '' && result === ChangeResult.INCOMPLETE)) throw failure;
}
