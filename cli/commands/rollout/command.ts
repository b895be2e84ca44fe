// The `slipway rollout` commands: list, show, stop and resume.

import type { Command } from 'commander';
import {
  ListRolloutsResponse,
  Rollout,
  RolloutServiceService as rollouts,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.js';
import { operationOf, stateOf, totalsOf } from '../../presentation/describe/rollouts.js';
import { printJson } from '../../presentation/json/print.js';
import { table } from '../../presentation/text/table.js';
import { formatClock } from '../../presentation/text/time.js';
import { viewOf } from '../../presentation/text/view.js';
import {
  allowAbsentHelp,
  type Call,
  checkEnd,
  type EndFlags,
  follow,
  interruptOf,
  printDetached,
  textOutput,
  withRollouts,
} from '../../rollout/follow.js';
import type { Terminal } from '../../terminal.js';

interface Options extends ConnectionOptions, EndFlags {
  readonly json?: true;
  readonly follow?: true;
  readonly detach?: true;
}

type Action = (call: Call, id: string, options: Options, terminal: Terminal) => Promise<void>;

const columns = ['ID', 'OPERATION', 'STATE', 'STARTED', 'BY', 'NODES'].map(
  (title) => ({ title, noTruncate: true }) as const,
);

export function defineRollout(command: Command, terminal: Terminal): void {
  const define = (signature: string, description: string, action: Action) => {
    const subcommand = command.command(signature, { isDefault: action === list }).description(description);
    return addConnectionOptions(subcommand.option('--json', 'print JSON'), 'provisioner').action(() => {
      const options = subcommand.opts<Options>();
      return withRollouts(options, terminal, ({ call }) =>
        action(call, subcommand.args[0] ?? '', options, terminal),
      );
    });
  };
  define('list', 'List running and recent rollouts (the default)', list);
  define('show <ID>', "Show a rollout's progress, and the nodes that did not succeed", show)
    .option('-f, --follow', 'wait until the rollout ends; Ctrl-C leaves it running')
    .option('--allow-absent', allowAbsentHelp);
  define('stop <ID>', 'Stop a rollout, or cancel the updates that its absent nodes have missed', stop);
  define('resume <ID>', 'Continue a stopped rollout with its untouched nodes', resume)
    .option('--detach', 'return at once')
    .option('--allow-absent', allowAbsentHelp);
}

const list: Action = async (call, _id, { json }, terminal) => {
  const response = await call(rollouts.listRollouts, {});
  if (json)
    return printJson('slipway.provisioner.v1.ListRolloutsResponse', ListRolloutsResponse, response, terminal);
  if (response.rollouts.length === 0) return terminal.err('no rollouts are stored\n');
  const view = viewOf(terminal);
  const rows = response.rollouts.map((rollout) => [
    rollout.id,
    operationOf(rollout),
    stateOf(rollout),
    rollout.startedAt ? formatClock(rollout.startedAt, view) : '',
    printable(rollout.startedBy),
    `${rollout.nodes}: ${totalsOf(rollout)}`,
  ]);
  terminal.out(`${table(columns, rows, view).join('\n')}\n`);
};

const show: Action = async (call, id, options, terminal) => {
  const { rollout = Rollout.create() } = await call(rollouts.getRollout, { id, offset: 0 });
  const { write, view } = textOutput(terminal, options.json === true);
  const at = rollout.startedAt ? ` at ${formatClock(rollout.startedAt, view)}` : '';
  const by = `started${at} by ${rollout.startedBy}${rollout.resumedBy && `, resumed by ${rollout.resumedBy}`}`;
  write(`Rollout ${rollout.id} (${operationOf(rollout)}, ${printable(by)}) is ${stateOf(rollout)}.\n`);
  const report = await follow(
    call,
    rollout,
    { json: options.json, once: !options.follow, connection: options },
    terminal,
  );
  if (options.follow) checkEnd(report.rollout, options);
};

const stop: Action = async (call, id, options, terminal) => {
  const { rollout = Rollout.create() } = await call(rollouts.stopRollout, { id });
  await follow(call, rollout, { json: options.json, connection: options }, terminal);
};

const resume: Action = async (call, id, options, terminal) => {
  const { json, detach } = options;
  const interrupt = interruptOf(terminal);
  const { rollout = Rollout.create() } = await call(rollouts.resumeRollout, { id });
  if (detach && !interrupt.aborted) return printDetached(rollout, json, terminal);
  const report = await follow(call, rollout, { json, interrupt, connection: options }, terminal);
  checkEnd(report.rollout, options);
};
