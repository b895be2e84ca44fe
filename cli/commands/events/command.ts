// The `slipway events` command, which lists or follows events as text or JSON.

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Start } from '../../../client/watch.ts';
import {
  EventFilter,
  EventType,
  type LogPosition,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { auditEventTypes, isOperatorAction } from '../../connection/audit.ts';
import { withEvents } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { enumListParser } from '../../options/enum-option.ts';
import { parsePosition } from '../../options/log-position.ts';
import type { Terminal } from '../../terminal.ts';
import { follow } from './follow.ts';
import { printAll, printNewest, startAt } from './read.ts';
import { parseSince } from './since.ts';

interface Options extends ConnectionOptions {
  readonly follow?: true;
  readonly after?: LogPosition;
  readonly earliest?: true;
  readonly since?: Date;
  readonly last: number;
  readonly type?: EventType[];
  readonly audit?: true;
  readonly host?: string;
  readonly prefix?: string;
  readonly run?: string;
  readonly outcome?: Outcome[];
  readonly json?: true;
}

export function defineEvents(command: Command, terminal: Terminal): void {
  command
    .option('-f, --follow', 'print new events until interrupted, reconnecting automatically')
    .addOption(
      new Option('--after <LOG_ID:SEQ>', 'start after this log position')
        .argParser(parsePosition)
        .conflicts('earliest'),
    )
    .option('--earliest', 'start at the oldest retained event')
    .addOption(
      new Option('--since <AGE|TIME>', 'start at a time, such as 10m, 14:30 or 2030-01-02T14:30:00Z')
        .argParser((text) => parseSince(text, terminal))
        .conflicts(['after', 'earliest']),
    )
    .option(
      '--last <N>',
      'list the newest N events; ignored with --follow, --after, --since or --earliest',
      parseCount,
      defaultCount,
    )
    .option(
      '--type <TYPE,…>',
      'filter by type, such as run-finished or node-confirmed',
      enumListParser(EventType),
    )
    .addOption(new Option('--audit', 'only what operators did').conflicts('outcome'))
    .option('--host <ID>', 'filter by host identity')
    .option('--prefix <TEXT>', 'filter by identity prefix')
    .option('--run <RUN_ID>', 'filter by run ID')
    .option(
      '--outcome <OUTCOME,…>',
      'only finished runs with these outcomes, such as failed or deferred',
      enumListParser(Outcome),
    )
    .option('--json', 'print JSON (one line per event with --follow)')
    .addHelpText('after', help);
  addConnectionOptions(command, 'provisioner').action(async (options: Options) => {
    await withEvents(options, terminal, async (connection) => {
      const filter = filterOf(options);
      if (options.audit && filter.types.length === 0) filter.types = [...auditEventTypes];
      const keep = options.audit && isOperatorAction;
      const start = options.since ? await startAt(connection, options.since) : startOf(options);
      const json = options.json === true;
      if (options.follow === true) {
        return follow(
          connection,
          { start: start ?? { $case: 'now', value: {} }, filter, keep, json },
          terminal,
        );
      }
      if (start === undefined)
        return printNewest(connection, { count: options.last, filter, keep, json }, terminal);
      return printAll(connection, { start, filter, keep, json }, terminal);
    });
  });
}

const defaultCount = 50;

const help = `
An event must match every filter. Missing events are reported as a gap, whatever the filters. On exit, --follow prints a
position to pass to --after.

For --since, the default time zone is local, and a time of day that is still to come means yesterday.`;

function parseCount(text: string): number {
  const number = /^\d{1,7}$/.test(text) ? Number(text) : 0;
  if (number < 1) throw new InvalidArgumentError('Expected a positive whole number.');
  return number;
}

function filterOf({ type, host, prefix, run, outcome }: Options): EventFilter {
  return EventFilter.create({
    types: type ?? [],
    identity: host ?? '',
    identityPrefix: prefix ?? '',
    runId: run ?? '',
    outcomes: outcome ?? [],
  });
}

function startOf({ after, earliest }: Options): Start | undefined {
  if (after !== undefined) return { $case: 'after', value: after };
  return earliest === true ? { $case: 'earliest', value: {} } : undefined;
}
