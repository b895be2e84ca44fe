// Starts the rollout of `slipway provision`, `reprovision`, `restart`, `shutdown` or `update`: flags, selection and
// confirmation.

import { type Command, InvalidArgumentError, Option } from 'commander';
import { pageSize } from '../../client/pages.ts';
import { startRollout } from '../../client/start-rollout.ts';
import { durationMs } from '../../shared/config/durations.ts';
import { FleetServiceService, type NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { Rollout, RolloutServiceService } from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { toDuration } from '../../shared/grpc/time.ts';
import { parseIdentity } from '../../shared/model/identity.ts';
import { type BatchSize, maxBatchSize, nodesAtOnce } from '../../shared/model/rollout-limits.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { count } from '../../shared/text.ts';
import { CommandError, exitCodes, UsageError } from '../command-error.ts';
import { confirm, consentSource, describeQuestion, yesOption } from '../confirm.ts';
import type { Call } from '../connection/call.ts';
import { type Connection, withProvisioner } from '../connection/connect.ts';
import { checkFilter, suggestName } from '../connection/names.ts';
import { warnAboutObstacle } from '../connection/obstacle.ts';
import type { ConnectionOptions } from '../connection/options.ts';
import { planApiOf } from '../connection/plan.ts';
import { recordPages } from '../connection/records.ts';
import { fetchSiteLabel } from '../connection/site-label.ts';
import {
  addFilterOptions,
  type FilterOptions,
  filterNames,
  filterOf,
  hasFilter,
} from '../options/node-filter.ts';
import { parseTimeout, wholeNumberParser } from '../options/parsers.ts';
import { type OperationName, operations } from '../presentation/describe/rollouts.ts';
import { briefColumns, RecordTable } from '../presentation/fleet/lines.ts';
import { reprovisionNote } from '../presentation/hosts/control.ts';
import { jsonDocument } from '../presentation/json/print.ts';
import { type ProgressTerminal, withNodeProgress } from '../presentation/text/progress.ts';
import type { View } from '../presentation/text/view.ts';
import type { Terminal } from '../terminal.ts';
import { parseBatchSize } from './batch-size.ts';
import {
  allowAbsentHelp,
  checkEnd,
  type EndFlags,
  follow,
  interruptOf,
  printDetached,
  type RolloutDocument,
  textOutput,
} from './follow.ts';
import { noUpdateText } from './left-out.ts';
import { type MatchedNode, matchedNode, recordOf } from './matched-node.ts';
import { selectUpdates, type UpdateSelection } from './select-updates.ts';
import { checkLeftOutNodes, failingLeftOut } from './service-findings.ts';
import { warnAboutFilteredChanges } from './update-warnings.ts';

export type Provisioner = Connection<ProvisionerServiceService>;

export interface RolloutFlags extends ConnectionOptions, FilterOptions, EndFlags {
  readonly all?: true;
  readonly from?: string;
  readonly batch?: BatchSize;
  readonly maxFailures?: number;
  /** Milliseconds. */
  readonly wait?: number;
  readonly dryRun?: true;
  readonly detach?: true;
  readonly json?: true;
  readonly address?: string;
  readonly force?: true;
  readonly allowRemoval?: true;
  readonly secret?: string;
}

export interface Invocation {
  readonly name: OperationName;
  /** The nodes that the command line names. */
  readonly identities: readonly string[];
  readonly flags: RolloutFlags;
  /** The whole command line, to print the command that continues the rollout. */
  readonly args: readonly string[];
}

type Selection = Omit<UpdateSelection, 'leftOut'> & Partial<UpdateSelection>;

const defaults = { batch: 10, maxFailures: 1, wait: '10m' } as const;
/** The rows that precede the question. A dry run lists all. */
const previewRows = 20;
/** The limit of a filter's list. */
const maxNamedNodes = 1_000;

export function addRolloutOptions(command: Command): Command {
  return addFilterOptions(command)
    .optionsGroup('Rolling operation:')
    .addOption(
      new Option('--all', 'select every node, except those of --exclude').conflicts(
        filterNames.filter((name) => name !== 'exclude'),
      ),
    )
    .option(
      '--from <ID>',
      'leave out the nodes that sort before ID, to continue an earlier command',
      parseFrom,
    )
    .option(
      '--batch <N>',
      `nodes that change at once, up to ${maxBatchSize}, or a share of the selection such as 5% (default: ${defaults.batch})`,
      parseBatchSize,
    )
    .option(
      '--max-failures <N>',
      `begin no further node once N nodes have failed (default: ${defaults.maxFailures})`,
      wholeNumberParser(0, 1_000_000),
    )
    .option(
      '--wait <DURATION>',
      `count a node as failed if it takes longer, or as absent if it has not checked in (default: ${defaults.wait})`,
      parseTimeout,
    )
    .option('--allow-absent', allowAbsentHelp)
    .addOption(yesOption())
    .option('--dry-run', 'show what would happen, and change nothing')
    .option('--detach', "print the rollout's ID and return at once")
    .optionsGroup('Options:');
}

export function addUpdateOptions(command: Command): Command {
  return command
    .option(
      '--force',
      'send the configuration and new credentials even if nothing has changed, which restores edited files and clears the findings about services',
    )
    .option(
      '--allow-removal',
      'pass nodes that have lost their profile to the helper, and remove certificates that the plan does not list',
    )
    .option('--json', 'print JSON');
}

/** Returns true if the flags ask for more than one request without waiting. */
export function hasRolloutFlags(flags: RolloutFlags): boolean {
  const { all, from, batch, maxFailures, wait, allowAbsent, dryRun, detach } = flags;
  return (
    hasFilter(flags) ||
    [all, from, batch, maxFailures, wait, allowAbsent, dryRun, detach].some((value) => value !== undefined)
  );
}

/** @throws CommandError, or SilentExitError if a node failed or the rollout stopped early */
export async function runRollout(invocation: Invocation, terminal: Terminal): Promise<void> {
  const { name, identities, flags } = invocation;
  if (identities.length === 0 && !isNarrowed(flags) && flags.all === undefined) {
    throw new UsageError(
      `${name} needs a node: pass its ID, a filter such as --match or --profile, or --all`,
    );
  }
  if (identities.length > 0 && flags.all) throw new UsageError('pass either an ID or --all, not both');
  if (identities.length > maxNamedNodes)
    throw new UsageError(`${name} takes at most ${maxNamedNodes} IDs; divide them among several commands`);
  if (flags.address !== undefined)
    throw new UsageError('--address applies only to one ID without filters or rolling options');
  await withProvisioner({ ...flags, recordsWaitMs: waitMsOf(flags) }, terminal, (provisioner) =>
    selectAndRoll(invocation, provisioner, terminal),
  );
}

/** Returns the nodes that match, without retired ones and those before --from. @throws CommandError */
async function findNodes(
  provisioner: Provisioner,
  filter: NodeFilter,
  { from = '' }: RolloutFlags,
  terminal: ProgressTerminal,
): Promise<MatchedNode[]> {
  const matching: MatchedNode[] = [];
  let retired = 0;
  await withNodeProgress(terminal, 'Selecting', async (report) => {
    for await (const page of recordPages({ ...provisioner, client: FleetServiceService }, filter)) {
      for (const record of page.filter(({ identity }) => identity >= from)) {
        if (record.reason === 'NODE_RETIRED') retired += 1;
        else matching.push(matchedNode(record));
      }
      report(page.length);
    }
  });
  for (const warning of await checkFilter(planApiOf(provisioner), filter))
    terminal.err(`warning: ${warning}\n`);
  if (retired > 0) terminal.err(`Left out ${count(retired, 'retired node')}.\n`);
  return matching;
}

async function selectAndRoll(
  invocation: Invocation,
  provisioner: Provisioner,
  terminal: Terminal,
): Promise<void> {
  const { name, identities, flags } = invocation;
  const filter = filterOf(flags, identities);
  const matching = await findNodes(provisioner, filter, flags, terminal);
  await checkFound(invocation, matching, provisioner);
  const isOneUpdate = isUpdateById(invocation);
  const isPartial = identities.length > 0 || isNarrowed(flags);
  const selection =
    name === 'update'
      ? await selectUpdates(
          provisioner,
          { filter, matching, isOneUpdate, isPartial, isNamed: identities.length > 0, flags },
          terminal,
        )
      : { selected: matching, revision: '', fingerprints: [], plans: [] };
  if (name === 'update' && selection.selected.length > 0)
    await warnAboutFilteredChanges(provisioner, terminal);
  await roll(invocation, selection, provisioner, terminal);
  const updated = selection.selected.map((node) => node.identity);
  checkLeftOutNodes(failingLeftOut(selection.plans, updated), flags, terminal);
}

/** A mistyped name among several must not look like a success. @throws CommandError */
async function checkFound(
  { identities, flags }: Invocation,
  matching: readonly MatchedNode[],
  provisioner: Provisioner,
): Promise<void> {
  const found = new Set(matching.map(({ identity }) => identity));
  const missing = identities.find((each) => !found.has(each.toLowerCase()));
  const mayLeaveOut = hasFilter(flags) || flags.from !== undefined;
  if (matching.length > 0 && (missing === undefined || mayLeaveOut)) return;
  const problem = matching.length === 0 ? 'no nodes match' : `no node matches ${printable(missing ?? '')}`;
  const advice =
    missing === undefined
      ? ''
      : (await suggestName(planApiOf(provisioner), missing)) ||
        '; an ID is the full name that "slipway fleet" shows';
  throw new CommandError(problem + advice, { exitCode: exitCodes.notFound });
}

function isUpdateById({ name, identities, flags }: Invocation): boolean {
  return name === 'update' && identities.length === 1 && !isNarrowed(flags);
}

/** --secret is not among the filters, because only a plan shows which secrets a node uses. */
function isNarrowed(flags: RolloutFlags): boolean {
  return hasFilter(flags) || flags.secret !== undefined;
}

/**
 * Lists the selected nodes, asks, starts the rollout and follows it.
 *
 * @throws CommandError, or SilentExitError if a node failed or the rollout stopped early
 */
async function roll(
  invocation: Invocation,
  selection: Selection,
  provisioner: Provisioner,
  terminal: Terminal,
): Promise<void> {
  const { name, flags, args } = invocation;
  const { selected, leftOut } = selection;
  const { json } = flags;
  const { call } = provisioner;
  const isOneUpdate = isUpdateById(invocation);
  const extra = { leftOut };
  const identities = selected.map((record) => record.identity);
  const { write, view } = textOutput(terminal, (json ?? flags.detach) === true);
  const printUnstarted = () => {
    if (json) terminal.out(jsonDocument({ ...unstartedDocument(name, flags, identities), ...extra }));
  };
  if (selected.length === 0) {
    write(noUpdateText(leftOut));
    return printUnstarted();
  }
  if (!isOneUpdate || flags.dryRun)
    for (const text of selectionText(selected, flags.dryRun ? selected.length : previewRows, view))
      write(text);
  const pace = paceOf(flags, selected.length);
  const plan = `${name === 'shutdown' ? 'shut down' : name} ${count(selected.length, 'node')}`;
  const question = async () => ({ action: plan, site: await fetchSiteLabel(provisioner), details: pace });
  if (name === 'reprovision' && consentSource(terminal) !== 'FLAG') terminal.err(reprovisionNote);
  if (flags.dryRun) {
    write(`Dry run: the command would ${describeQuestion(await question())}.\n`);
    if (operations[name].needsRuns) await warnAboutObstacle(provisioner, terminal, name === 'update');
    return printUnstarted();
  }
  if (!isOneUpdate) await confirm(question, terminal);

  const interrupt = interruptOf(terminal);
  const rollout = await startSelected(invocation, selection, call, interrupt);
  if (flags.detach && !interrupt.aborted) return printDetached(rollout, json, terminal);
  write(startedText(rollout.id));
  const report = await follow(call, rollout, { json, interrupt, args, connection: flags, extra }, terminal);
  checkEnd(report.rollout, flags);
  const refused = report.results.find(({ result, reason }) => result === 'SKIPPED' && reason !== 'UNCHANGED');
  if (isOneUpdate && refused) throw new CommandError(refused.message);
}

/** Starts the rollout of a selection. @throws CommandError */
async function startSelected(
  invocation: Invocation,
  { selected, revision, fingerprints }: Selection,
  call: Call,
  interrupt: AbortSignal,
): Promise<Rollout> {
  const { name, flags } = invocation;
  const { force = false, allowRemoval } = flags;
  const request = {
    operation: operations[name].wire,
    identities: selected.map(({ identity }) => identity),
    batchSize: batchSizeOf(flags, selected.length),
    maxFailures: flags.maxFailures ?? defaults.maxFailures,
    wait: toDuration(waitMsOf(flags)),
    force,
    revision,
    fingerprints,
    allowRemoval,
    // An update by ID or with --force uses the node's current facts, even if the plan had older ones.
    followFacts: isUpdateById(invocation) || force,
    named: invocation.identities.length > 0,
  };
  const started = await startRollout(
    {
      startRollout: (whole) => call(RolloutServiceService.startRollout, whole),
      uploadRollout: (part) => {
        if (interrupt.aborted) throw new CommandError('interrupted; no rollout was started');
        return call(RolloutServiceService.uploadRollout, part);
      },
    },
    request,
  ).catch(warnIfUnanswered);
  return started ?? Rollout.create();
}

/** Returns the line that precedes a rollout's progress. */
export function startedText(id: string): string {
  return `Started rollout ${id}.\nIt continues if this terminal is closed; Ctrl-C stops it.\n`;
}

/** Returns the JSON document of a command that starts no rollout. */
export function unstartedDocument(
  operation: OperationName,
  { dryRun }: RolloutFlags,
  untouched: readonly string[],
): RolloutDocument {
  return { operation, dryRun: dryRun ?? false, results: [], untouched, stopped: '', continueCommand: '' };
}

/** Returns --wait, or its default. */
export function waitMsOf({ wait }: RolloutFlags): number {
  return wait ?? durationMs(defaults.wait);
}

/** Returns, for example, `, 10 at a time`, or nothing if one batch holds all the nodes. */
export function paceOf(flags: RolloutFlags, nodes: number): string {
  const batchSize = batchSizeOf(flags, nodes);
  return nodes > batchSize ? `, ${batchSize} at a time` : '';
}

function batchSizeOf(flags: RolloutFlags, nodes: number): number {
  return nodesAtOnce(flags.batch ?? { nodes: defaults.batch }, nodes);
}

/** A rollout whose reply was lost runs unobserved, and repeating the command would act on each node twice. */
export function warnIfUnanswered(error: unknown): never {
  if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable) throw error;
  const advice = 'The rollout may have started. Before you retry, run: slipway rollout list';
  throw new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
}

function* selectionText(selected: readonly MatchedNode[], maxRows: number, view: View): Generator<string> {
  const table = new RecordTable(view, briefColumns([], 'truncate'));
  const shown = selected.slice(0, maxRows);
  for (let first = 0; first < shown.length; first += pageSize)
    yield `${table.lines(shown.slice(first, first + pageSize).map(recordOf)).join('\n')}\n`;
  if (selected.length > maxRows) yield `${selected.length - maxRows} more; --dry-run lists all\n`;
  yield `Selected ${count(selected.length, 'node')}\n`;
}

function parseFrom(text: string): string {
  const identity = parseIdentity(text);
  if (identity === undefined) throw new InvalidArgumentError("Expected a node's identity.");
  return identity;
}
