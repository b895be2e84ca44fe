// The flags that select nodes. Every command that takes filters uses them, and so does the dashboard.

import { type Command, InvalidArgumentError } from 'commander';
import { formatDuration } from '../../shared/config/durations.ts';
import { suggestion } from '../../shared/config/nearest.ts';
import { NodeHealth } from '../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  type DataFilter,
  type NodeFilter,
  NodeState,
} from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { globSyntaxProblem } from '../../shared/model/name-pattern.ts';
import { recordReasons } from '../presentation/describe/reasons.ts';
import { enumName } from '../presentation/text/enum-name.ts';
import { enumListParser } from './enum-option.ts';
import { collectLabel, parseSpan } from './parsers.ts';

export interface FilterOptions {
  readonly match?: string | undefined;
  readonly exclude?: readonly string[] | undefined;
  readonly profile?: readonly string[] | undefined;
  readonly data?: readonly DataFilter[] | undefined;
  readonly label?: Readonly<Record<string, string>> | undefined;
  readonly health?: readonly NodeHealth[] | undefined;
  readonly finding?: readonly string[] | undefined;
  readonly state?: readonly NodeState[] | undefined;
  readonly reason?: readonly string[] | undefined;
  /** Milliseconds. */
  readonly expiresWithin?: number | undefined;
}

type FilterName = keyof FilterOptions;

interface Filter<Value> {
  readonly flag: string;
  readonly argument: string;
  readonly help: string;
  /** Adds one use of the flag to the earlier ones. @throws InvalidArgumentError */
  parse(text: string, before: Value | undefined): Value;
  /** Returns the argument of each use that gives this value. */
  format(value: Value): readonly string[];
}

/** Selects the nodes that have no profile. */
export const noProfile = '(none)';

const states = 'waiting, running, awaiting-confirmation, confirmed, failed, deferred, shut-down, refused';
const enumWords = <E extends number>(all: Readonly<Record<string, E>>, values: readonly E[]) => [
  values.map((value) => enumName(all, value).toLowerCase().replaceAll('_', '-')).join(),
];

const filters: { readonly [Name in FilterName]-?: Filter<NonNullable<FilterOptions[Name]>> } = {
  match: {
    flag: 'match',
    argument: '<GLOB>',
    help: "filter by identity, such as 'web-*.example.net'",
    parse: parseGlob,
    format: (glob) => [glob],
  },
  exclude: {
    flag: 'exclude',
    argument: '<GLOB,…>',
    help: 'leave out these identities (repeatable)',
    parse: (text, before = []) => [
      ...before,
      ...text.split(',').map((glob) => parseGlob(glob.trim(), undefined)),
    ],
    format: (globs) => globs,
  },
  profile: {
    flag: 'profile',
    argument: '<NAME,…>',
    help: `filter by the profile that configured the node, or '${noProfile}'`,
    parse: collectProfile,
    format: (names) => names,
  },
  data: {
    flag: 'data',
    argument: '<COLUMN=GLOB>',
    help: "filter by a cell of the profiles' data file, such as rack=r1 (repeatable)",
    parse: collectDataFilter,
    format: (conditions) => conditions.map(({ column, pattern }) => `${column}=${pattern}`),
  },
  label: {
    flag: 'label',
    argument: '<NAME=VALUE>',
    help: 'filter by label (repeatable)',
    parse: collectDistinctLabel,
    format: (labels) => Object.entries(labels).map(([name, value]) => `${name}=${value}`),
  },
  health: {
    flag: 'health',
    argument: '<HEALTH,…>',
    help: 'filter by health: well, outdated, failing, silent, waiting, inactive',
    parse: enumListParser(NodeHealth),
    format: (values) => enumWords(NodeHealth, values),
  },
  finding: {
    flag: 'finding',
    argument: '<CODE,…>',
    help: 'filter by finding, such as UPDATE_FAILED',
    parse: (text, before = []) => [...before, ...codesIn(text)],
    format: (codes) => [codes.join()],
  },
  state: {
    flag: 'state',
    argument: '<STATE,…>',
    help: `filter by state: ${states}`,
    parse: enumListParser(NodeState),
    format: (values) => enumWords(NodeState, values),
  },
  reason: {
    flag: 'reason',
    argument: '<REASON,…>',
    help: 'filter by why provisioning failed, such as HELPER_EXIT',
    parse: collectReasons,
    format: (reasons) => [reasons.join()],
  },
  expiresWithin: {
    flag: 'expires-within',
    argument: '<DURATION>',
    help: 'filter by credentials that have expired or expire within this time, such as 30d',
    parse: parseSpan,
    format: (ms) => [formatDuration(ms)],
  },
};

/** The names of the filters among a command's options. */
export const filterNames = Object.keys(filters) as readonly FilterName[];

const entries = Object.entries(filters) as readonly [FilterName, Filter<unknown>][];

export function addFilterOptions(command: Command): Command {
  command.optionsGroup('Filters (a node must match all):');
  for (const [, { flag, argument, help, parse }] of entries)
    command.option(`--${flag} ${argument}`, help, parse);
  return command.optionsGroup('Options:');
}

/**
 * Parses filters that do not come from a command line.
 *
 * @param argumentsOf returns the argument of each use of a flag
 * @throws InvalidArgumentError whose message names the flag
 */
export function parseFilters(argumentsOf: (flag: string) => readonly string[]): FilterOptions {
  const options: Record<string, unknown> = {};
  for (const [name, { flag, parse }] of entries) {
    for (const text of argumentsOf(flag)) {
      try {
        options[name] = parse(text, options[name]);
      } catch (error) {
        if (!(error instanceof InvalidArgumentError)) throw error;
        throw new InvalidArgumentError(`${flag}: ${error.message}`);
      }
    }
  }
  return options;
}

/** Returns the words that give another command the same filters. */
export function filterWords(options: FilterOptions): string[] {
  return entries.flatMap(([name, { flag, format }]) =>
    options[name] === undefined ? [] : format(options[name]).flatMap((text) => [`--${flag}`, text]),
  );
}

export function hasFilter(options: FilterOptions): boolean {
  return filterNames.some((name) => options[name] !== undefined);
}

export function filterOf(options: FilterOptions, identities: readonly string[] = []): NodeFilter {
  const { expiresWithin } = options;
  return {
    identities: [...identities],
    match: options.match ?? '',
    exclude: [...(options.exclude ?? [])],
    profiles: (options.profile ?? []).flatMap(wireProfiles),
    data: [...(options.data ?? [])],
    labels: options.label ?? {},
    health: [...(options.health ?? [])],
    findings: [...(options.finding ?? [])],
    states: [...(options.state ?? [])],
    reasons: [...(options.reason ?? [])],
    expiresBy: expiresWithin === undefined ? undefined : new Date(Date.now() + expiresWithin),
  };
}

/** Replaces {@link noProfile}, also inside a list, with the empty name. */
function wireProfiles(text: string): string[] {
  const names = text.split(',');
  if (!names.includes(noProfile)) return [text];
  return names.map((name) => (name === noProfile ? '' : name));
}

function codesIn(text: string): string[] {
  return text.split(',').map((word) => word.trim().toUpperCase().replaceAll('-', '_'));
}

/** Leaves a list unsplit. A profile's name can contain a comma, and only the provisioner has the names. */
function collectProfile(text: string, before: readonly string[] = []): string[] {
  if (text.trim() === '') throw new InvalidArgumentError(`Expected a profile's name, or '${noProfile}'.`);
  return [...before, text];
}

/** An empty pattern, as from an unset shell variable, would otherwise select the nodes whose cell is empty. */
function collectDataFilter(text: string, before: readonly DataFilter[] = []): DataFilter[] {
  const [, column, pattern] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
  if (column === undefined || pattern === undefined)
    throw new InvalidArgumentError('Expected COLUMN=GLOB, such as rack=r1.');
  if (before.some((each) => each.column === column))
    throw new InvalidArgumentError(
      "Only one pattern is allowed for each column. For several values, use a set such as 'r[12]'.",
    );
  return [...before, { column, pattern }];
}

function collectReasons(text: string, before: readonly string[] = []): string[] {
  const reasons = codesIn(text);
  const unknown = reasons.find((reason) => !recordReasons.includes(reason));
  if (unknown === undefined) return [...before, ...reasons];
  const hint =
    suggestion(unknown, recordReasons) ||
    `; the reasons are ${recordReasons.join(', ')}. For the code of a finding, use --finding.`;
  throw new InvalidArgumentError(`${JSON.stringify(unknown)} is not a reason${hint}`);
}

/** An empty pattern, as from an unset shell variable, would otherwise select every node. */
function parseGlob(text: string, before: string | undefined): string {
  if (text === '') throw new InvalidArgumentError("Expected a pattern, such as 'web-*'.");
  if (before !== undefined) throw new InvalidArgumentError('Only one pattern is allowed.');
  return validateGlob(text);
}

/** Returns the glob. It rejects a set such as [!1], which would match 1. @throws InvalidArgumentError */
export function validateGlob(glob: string): string {
  const problem = globSyntaxProblem(glob);
  if (problem !== undefined) throw new InvalidArgumentError(`Expected a glob, but ${problem}.`);
  return glob;
}

/** Parses NAME=VALUE, and rejects a second value for the same name. */
function collectDistinctLabel(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const labels = collectLabel(text, before);
  // The protobuf decoder drops this key, and the empty filter would select every node.
  if (Object.hasOwn(labels, '__proto__')) throw new InvalidArgumentError('__proto__ is not a label name.');
  if (Object.entries(before).every(([name, value]) => labels[name] === value)) return labels;
  throw new InvalidArgumentError('A node has one value for each label, so no node could match.');
}
