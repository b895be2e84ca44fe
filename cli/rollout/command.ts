// The rolling form of `slipway provision`, `reprovision`, `restart` and `shutdown`: flags, selection and confirmation.

import { setTimeout } from 'node:timers/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { durationMs } from '../../shared/config/durations.js';
import { type NodeRecord, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { parseIdentity } from '../../shared/model/identity.js';
import { printable } from '../../shared/telemetry/printable.js';
import { CommandError, exitCodes, SilentExitError, UsageError } from '../command-error.js';
import { confirm } from '../confirm.js';
import { withFleet, withProvisioner } from '../connection/connect.js';
import type { ConnectionOptions } from '../connection/options.js';
import { addFilterOptions, type FilterOptions, filterOf, hasFilter } from '../fleet/filter.js';
import { RecordTable, totalsLine } from '../fleet/lines.js';
import { allRecords } from '../fleet/records.js';
import { jsonDocument } from '../json/print.js';
import { obstacleOf, warnAboutObstacle } from '../status/obstacle.js';
import type { Terminal } from '../terminal.js';
import { count } from '../text/count.js';
import { parseTimeout, wholeNumberParser } from '../text/option-parsers.js';
import { type View, viewOf } from '../text/view.js';
import { type Connections, type OperationName, operations } from './operations.js';
import { commandFrom, RolloutReport } from './report.js';
import { type RolloutApi, roll } from './rollout.js';

export interface RolloutFlags extends ConnectionOptions, FilterOptions {
  readonly all?: true;
  readonly from?: string;
  readonly batch?: number;
  readonly maxFailures?: number;
  /** Milliseconds. */
  readonly wait?: number;
  readonly yes?: true;
  readonly dryRun?: true;
  readonly json?: true;
  readonly address?: string;
  readonly force?: true;
}

export interface Invocation {
  readonly name: OperationName;
  readonly identity: string | undefined;
  readonly flags: RolloutFlags;
  /** The whole command line, to print the command that continues the rollout. */
  readonly args: readonly string[];
}

const defaults = { batch: 10, maxFailures: 1, wait: '10m' } as const;
const pollIntervalMs = 500;
/** The rows that precede the question. A dry run lists all. */
const previewRows = 20;

export function addRolloutOptions(command: Command): Command {
  return addFilterOptions(command)
    .optionsGroup('Rolling operation:')
    .addOption(new Option('--all', 'select every node').conflicts(['state', 'reason', 'match', 'label']))
    .option(
      '--from <ID>',
      'leave out the nodes that sort before ID, to continue an earlier command',
      parseFrom,
    )
    .option('--batch <N>', `nodes per batch (default: ${defaults.batch})`, wholeNumberParser(1, 1_000))
    .option(
      '--max-failures <N>',
      `start no further batch once N nodes have failed (default: ${defaults.maxFailures})`,
      wholeNumberParser(0, 1_000_000),
    )
    .option(
      '--wait <DURATION>',
      `count a node as failed if it takes longer (default: ${defaults.wait})`,
      parseTimeout,
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--dry-run', 'list the selected nodes and change nothing')
    .optionsGroup('Options:');
}

/** Returns true if the flags ask for more than one request without waiting. */
export function hasRolloutFlags(flags: RolloutFlags): boolean {
  const { all, from, batch, maxFailures, wait, dryRun } = flags;
  return (
    hasFilter(flags) || [all, from, batch, maxFailures, wait, dryRun].some((value) => value !== undefined)
  );
}

/** @throws CommandError, or SilentExitError if a node failed or the rollout stopped early */
export async function runRollout(invocation: Invocation, terminal: Terminal): Promise<void> {
  const { name, identity, flags } = invocation;
  if (identity === undefined && !hasFilter(flags) && flags.all === undefined) {
    throw new UsageError(
      `${name} needs a node: pass its ID, a filter (--state, --reason, --match or --label), or --all`,
    );
  }
  if (identity !== undefined && flags.all) throw new UsageError('pass either an ID or --all, not both');
  if (flags.address !== undefined)
    throw new UsageError('--address applies only to one ID without filters or rolling options');
  await withFleet(flags, terminal, (fleet) =>
    withProvisioner(flags, terminal, (provisioner) =>
      selectAndRoll(invocation, { fleet, provisioner }, terminal),
    ),
  );
}

async function selectAndRoll(
  invocation: Invocation,
  connections: Connections,
  terminal: Terminal,
): Promise<void> {
  const { name, identity, flags, args } = invocation;
  const { batch: batchSize = defaults.batch, from = '' } = flags;
  const matching = await allRecords(
    connections.fleet,
    filterOf(flags, identity === undefined ? [] : [identity]),
  );
  const isRetired = (record: NodeRecord) => record.reason === 'NODE_RETIRED';
  const selected = matching.filter((record) => record.identity >= from && !isRetired(record));
  const retired = matching.filter((record) => record.identity >= from && isRetired(record));
  if (retired.length > 0) terminal.err(`Left out ${count(retired.length, 'retired node')}.\n`);
  const identities = selected.map((record) => record.identity);
  // With --json, standard output has only the document.
  const write = flags.json ? terminal.err : terminal.out;
  const view = flags.json ? { ...viewOf(terminal), columns: undefined, colour: false } : viewOf(terminal);
  if (selected.length === 0) throw new CommandError('no nodes match', { exitCode: exitCodes.notFound });
  write(selectionText(selected, flags.dryRun ? selected.length : previewRows, view));
  const plan = `${name === 'shutdown' ? 'shut down' : name} ${count(selected.length, 'node')} in ${count(Math.ceil(selected.length / batchSize), 'batch', 'batches')}`;
  if (flags.dryRun) {
    write(`Dry run: the command would ${plan}.\n`);
    if (operations[name].needsRuns) await warnAboutObstacle(connections.provisioner, terminal);
    if (flags.json)
      terminal.out(
        jsonDocument({
          operation: name,
          dryRun: true,
          results: [],
          untouched: identities,
          stopped: '',
          continueCommand: '',
        }),
      );
    return;
  }
  if (flags.yes === undefined) {
    // Name the site, because the current context may not be the intended one.
    const { client, call } = connections.provisioner;
    const { site } = await call(client.getStatus, {});
    await confirm(`${plan} at site ${printable(site)}`, terminal);
  }

  const stop = new AbortController();
  terminal.onStop(() => stop.abort());
  const report = new RolloutReport(write, view, identities.length, batchSize);
  const end = await roll({
    operation: operations[name],
    api: rolloutApi(name, connections, flags.force ?? false),
    identities,
    batchSize,
    // Both 0 and 1 mean that the first failure stops the rollout.
    maxFailures: Math.max(1, flags.maxFailures ?? defaults.maxFailures),
    waitMs: flags.wait ?? durationMs(defaults.wait),
    signal: stop.signal,
    now: () => performance.now(),
    pause: () => setTimeout(pollIntervalMs, undefined, { signal: stop.signal }).catch(() => {}),
    onBatch: (batch) => report.batchStarted(batch),
    onResult: (node, result) => report.nodeFinished(node, result),
  });
  const [next] = end.remaining;
  const continueCommand = next === undefined ? undefined : commandFrom(args, next);
  report.end(operations[name].done, end, continueCommand);
  if (flags.json) {
    const { results } = report;
    const stopped = end.stopped?.message ?? '';
    terminal.out(
      jsonDocument({
        operation: name,
        dryRun: false,
        results,
        untouched: end.remaining,
        stopped,
        continueCommand: continueCommand ?? '',
      }),
    );
  }
  if (end.stopped !== undefined) throw new SilentExitError(end.stopped.exitCode);
  if (report.counts.FAILED > 0) throw new SilentExitError(exitCodes.failed);
}

function selectionText(selected: readonly NodeRecord[], maxRows: number, view: View): string {
  const states = Object.values(NodeState).map((state) => ({
    state,
    count: selected.filter((record) => record.state === state).length,
  }));
  const lines = [
    ...new RecordTable(view).lines(selected.slice(0, maxRows)),
    ...(selected.length > maxRows ? [`${selected.length - maxRows} more; --dry-run lists all`] : []),
    `Selected ${totalsLine({ total: selected.length, states }, view)}`,
  ];
  return `${lines.join('\n')}\n`;
}

function rolloutApi(name: OperationName, connections: Connections, force: boolean): RolloutApi {
  const { fleet, provisioner } = connections;
  return {
    records: (identities) => allRecords(fleet, filterOf({}, identities)),
    start: (before) => operations[name].start(connections, before, force),
    obstacle: async () => obstacleOf(await provisioner.call(provisioner.client.getStatus, {})),
  };
}

function parseFrom(text: string): string {
  const identity = parseIdentity(text);
  if (identity === undefined) throw new InvalidArgumentError("Expected a node's identity.");
  return identity;
}
