// The `slipway fleet` command.

import { setTimeout } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { isServiceUnverified } from '../../../client/certificate-failure.ts';
import {
  type GetFleetHealthResponse,
  GetFleetTotalsResponse,
  NodeOrder,
  NodeRecord,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { printable, printableJson } from '../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { withFleet } from '../../connection/connect.ts';
import { takeoverWaitMs } from '../../connection/current-records.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import {
  allRecords,
  type FleetConnection,
  fleetHealth,
  fleetTotals,
  recordPages,
  type Sorting,
} from '../../connection/records.ts';
import { addFilterOptions, type FilterOptions, filterOf, hasFilter } from '../../options/node-filter.ts';
import { wholeNumberParser } from '../../options/parsers.ts';
import { assessmentNotes } from '../../presentation/describe/assessment.ts';
import { csvHeader, csvRows } from '../../presentation/fleet/csv.ts';
import { briefColumns, healthLine, RecordTable, totalsLines } from '../../presentation/fleet/lines.ts';
import { jsonText } from '../../presentation/json/print.ts';
import { formatClock } from '../../presentation/text/time.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { ansibleInventory } from './ansible.ts';
import { type ExportOptions, exportedNodes } from './export.ts';
import { defaultPort, prometheusTargets } from './prometheus.ts';

/** The orders, by the titles of the table's columns. */
const orders = {
  identity: NodeOrder.UNSPECIFIED,
  state: NodeOrder.STATE,
  since: NodeOrder.STATE_SINCE,
  reason: NodeOrder.REASON,
  expires: NodeOrder.EXPIRY,
  profile: NodeOrder.PROFILE,
  address: NodeOrder.ADDRESS,
  version: NodeOrder.VERSION,
} as const;

interface Options extends ConnectionOptions, FilterOptions {
  readonly limit?: number;
  readonly sort?: keyof typeof orders;
  readonly reverse?: true;
  readonly watch?: true;
  readonly verbose?: true;
  readonly json?: true;
  readonly csv?: true;
  readonly format?: 'ansible' | 'prometheus';
  readonly target?: ExportOptions['target'];
  readonly port?: number;
}

/** The default number of rows on a terminal, where more would push the totals off the screen. */
const terminalRows = { once: 40, watch: 15 } as const;
const watchIntervalMs = 1_000;
const clearScreen = '\u001b[H\u001b[J';

export function defineFleet(command: Command, terminal: Terminal): void {
  addFilterOptions(command)
    .option(
      '--limit <N>',
      `list at most N nodes (default: ${terminalRows.once} on a terminal, otherwise all)`,
      wholeNumberParser(0, 100_000_000),
    )
    .addOption(
      new Option('--sort <COLUMN>', 'sort by a column, with times from the earliest').choices(
        Object.keys(orders),
      ),
    )
    .option('--reverse', 'sort in descending order')
    .option(
      '--watch',
      'refresh every second until stopped; without a terminal, print the totals when they change',
    )
    .option('-v, --verbose', 'show states, codes and times, and the totals by state and reason')
    .option(
      '--json',
      'print "totals", a GetFleetTotalsResponse, and "records", a list of NodeRecord; with --watch, one line for each change, which has records only with --limit',
    )
    .addOption(new Option('--csv', 'print all matching nodes as CSV').conflicts(['json', 'watch']))
    .addOption(
      new Option('--format <TOOL>', 'print an inventory, or a file for service discovery')
        .choices(['ansible', 'prometheus'])
        .conflicts(['json', 'csv', 'watch', 'limit', 'sort', 'reverse']),
    )
    .addOption(
      new Option('--target <KIND>', 'with --format: how to reach a node (default: name)').choices([
        'name',
        'address',
      ]),
    )
    .option(
      '--port <PORT>',
      `with --format prometheus: the port to scrape (default: ${defaultPort})`,
      wholeNumberParser(1, 65_535),
    );
  addConnectionOptions(command, 'provisioner').action((options: Options) => {
    if (options.target !== undefined && options.format === undefined)
      throw new UsageError('--target needs --format');
    if (options.port !== undefined && options.format !== 'prometheus')
      throw new UsageError('--port needs --format prometheus');
    const allowIncomplete = options.watch ?? !(options.format || options.csv || options.json);
    const recordsWaitMs = options.format || options.csv ? takeoverWaitMs : undefined;
    return withFleet({ ...options, allowIncomplete, recordsWaitMs }, terminal, (connection) => {
      if (options.format) return printExport(connection, options, terminal);
      if (options.csv) return printCsv(connection, options, terminal);
      const show = options.watch ? watch : options.json ? printDocument : printTable;
      return show(connection, options, terminal);
    });
  });
}

function totalsOf(connection: FleetConnection, options: Options): Promise<GetFleetTotalsResponse> {
  return fleetTotals(connection, filterOf(options));
}

/** Returns undefined unless it covers every matching node. */
async function healthOf(
  connection: FleetConnection,
  options: Options,
): Promise<GetFleetHealthResponse | undefined> {
  const health = await fleetHealth(connection, filterOf(options));
  return health instanceof CommandError || health?.unavailable.length ? undefined : health;
}

function noNodesMessage(options: Options): string {
  if (!hasFilter(options)) return 'no nodes';
  if (options.reason === undefined) return 'no nodes match';
  return 'no nodes match; --reason covers only provisioning, and --finding UPDATE_FAILED,RENEWAL_FAILED lists the other failures';
}

function sortingOf({ sort, reverse }: Options): Sorting {
  return { order: sort && orders[sort], descending: reverse };
}

function headerLines(
  totals: GetFleetTotalsResponse,
  health: GetFleetHealthResponse | undefined,
  { verbose }: Options,
  view: View,
): string[] {
  const [summary, ...reasons] = verbose
    ? totalsLines(totals, health?.nodes, view)
    : [healthLine(totals, health?.nodes, view)];
  const staleness = totals.whyStale === undefined ? [] : ['the counts may be out of date'];
  return [[summary, ...assessmentNotes(health), ...staleness].join('; '), ...reasons];
}

function tableOf({ verbose, sort = 'identity', expiresWithin, watch }: Options, view: View): RecordTable {
  if (verbose) return new RecordTable(view);
  const wanted = [sort.toUpperCase(), ...(expiresWithin === undefined ? [] : ['EXPIRES'])];
  // Wrapped rows would push the totals off a screen that is redrawn.
  return new RecordTable(view, briefColumns(wanted, watch ? 'truncate' : 'wrap'));
}

async function printTable(connection: FleetConnection, options: Options, terminal: Terminal): Promise<void> {
  const view = viewOf(terminal);
  const [totals, health] = await Promise.all([totalsOf(connection, options), healthOf(connection, options)]);
  if (totals.total === 0) {
    terminal.err(`${[noNodesMessage(options), ...assessmentNotes(health)].join('; ')}\n`);
    return;
  }
  const limit = options.limit ?? (view.columns === undefined ? Number.POSITIVE_INFINITY : terminalRows.once);
  terminal.out(`${headerLines(totals, health, options, view).join('\n')}\n${limit > 0 ? '\n' : ''}`);
  const table = tableOf(options, view);
  for await (const records of recordPages(connection, filterOf(options), limit, sortingOf(options))) {
    terminal.out(textOf(table.lines(records)));
    await terminal.drained();
  }
  if (options.limit === undefined && totals.total > limit) {
    terminal.err(`${totals.total - limit} more; use a filter or --limit, or pipe the output to see all\n`);
  }
}

/** The header waits for the first page, so that a failed call does not look like an empty fleet. */
async function printCsv(connection: FleetConnection, options: Options, terminal: Terminal): Promise<void> {
  let header = csvHeader;
  for await (const records of recordPages(connection, filterOf(options), options.limit, sortingOf(options))) {
    terminal.out(header + csvRows(records));
    header = '';
    await terminal.drained();
  }
  terminal.out(header);
}

/** Prints nothing before the last page has arrived, because another tool would take a part for the whole fleet. */
async function printExport(connection: FleetConnection, options: Options, terminal: Terminal): Promise<void> {
  const { format, target = 'name', port = defaultPort, state, reason } = options;
  const warn = (message: string) => terminal.err(`warning: ${printable(message)}\n`);
  const records = await allRecords(connection, filterOf(options));
  const nodes = exportedNodes(records, { target, includeUnconfirmed: (state ?? reason) !== undefined }, warn);
  terminal.out(format === 'ansible' ? ansibleInventory(nodes, warn) : prometheusTargets(nodes, port, warn));
  await terminal.drained();
}

/** Streams `{"totals": …, "records": […]}`. */
async function printDocument(
  connection: FleetConnection,
  options: Options,
  terminal: Terminal,
): Promise<void> {
  const json = await jsonConverters();
  const indented = (value: unknown, margin: string) => jsonText(value).replaceAll('\n', `\n${margin}`);
  const totals = json.totals(await totalsOf(connection, options));
  terminal.out(`{\n  "totals": ${indented(totals, '  ')},\n  "records": [`);
  let listed = 0;
  for await (const records of recordPages(connection, filterOf(options), options.limit, sortingOf(options))) {
    const items = records.map(
      (record, index) => `${listed + index > 0 ? ',' : ''}\n    ${indented(json.record(record), '    ')}`,
    );
    terminal.out(items.join(''));
    listed += records.length;
    await terminal.drained();
  }
  terminal.out(`${listed > 0 ? '\n  ' : ''}]\n}\n`);
}

/** Redraws a terminal. Otherwise prints a line whenever the result changes. Outlasts a restart of the provisioner. */
async function watch(connection: FleetConnection, options: Options, terminal: Terminal): Promise<void> {
  const stop = new AbortController();
  terminal.onStop(() => stop.abort());
  const redraws = terminal.columns !== undefined && options.json === undefined;
  let shown: string | undefined;
  let wasUnverified = false;
  while (!stop.signal.aborted) {
    try {
      const text = await (redraws ? screenOf : changeLineOf)(connection, options, terminal);
      const view = viewOf(terminal);
      const time = options.json ? '' : `${formatClock(new Date(view.now), view)}  `;
      if (redraws) terminal.out(`${clearScreen}${time}${text}`);
      else if (text !== shown) terminal.out(`${time}${text}`);
      shown = text;
      wasUnverified = false;
    } catch (error) {
      if (shown === undefined || !(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable)
        throw error;
      // Waiting does not fix a certificate, so this cause is also printed in the middle of an outage.
      const isUnverified = error.cause instanceof RpcError && isServiceUnverified(error.cause);
      if (shown !== '' || (isUnverified && !wasUnverified))
        terminal.err(`slipway: ${printable(error.message)}; retrying\n`);
      wasUnverified ||= isUnverified;
      shown = '';
    }
    await terminal.drained();
    await setTimeout(watchIntervalMs, undefined, { signal: stop.signal }).catch(() => {});
  }
}

async function screenOf(connection: FleetConnection, options: Options, terminal: Terminal): Promise<string> {
  const [totals, health] = await Promise.all([totalsOf(connection, options), healthOf(connection, options)]);
  const records = await allRecords(
    connection,
    filterOf(options),
    options.limit ?? terminalRows.watch,
    sortingOf(options),
  );
  const view = viewOf(terminal);
  const more =
    totals.total > records.length && records.length > 0 ? [`${totals.total - records.length} more`] : [];
  return textOf([
    ...headerLines(totals, health, options, view),
    '',
    ...tableOf(options, view).lines(records),
    ...more,
  ]);
}

async function changeLineOf(
  connection: FleetConnection,
  options: Options,
  terminal: Terminal,
): Promise<string> {
  const totals = await totalsOf(connection, options);
  if (options.json === undefined) {
    const [summary] = headerLines(totals, await healthOf(connection, options), options, viewOf(terminal));
    return `${summary}\n`;
  }
  const json = await jsonConverters();
  const records = await allRecords(connection, filterOf(options), options.limit ?? 0, sortingOf(options));
  return `${printableJson(JSON.stringify({ totals: json.totals(totals), records: records.map(json.record) }))}\n`;
}

async function jsonConverters() {
  const { toDocument } = await import('../../presentation/json/document.ts');
  return {
    totals: (totals: GetFleetTotalsResponse) =>
      toDocument('slipway.provisioner.v1.GetFleetTotalsResponse', GetFleetTotalsResponse, totals),
    record: (record: NodeRecord) => toDocument('slipway.provisioner.v1.NodeRecord', NodeRecord, record),
  };
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
