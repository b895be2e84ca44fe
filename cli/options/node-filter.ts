// The flags that select node records, shared by `slipway fleet` and the rolling operations.

import { type Command, InvalidArgumentError } from 'commander';
import { suggestion } from '../../shared/config/nearest.js';
import { type NodeFilter, NodeState } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { recordReasons } from '../presentation/describe/reasons.js';
import { enumListParser } from './enum-option.js';
import { collectLabel, parseSpan } from './parsers.js';

export interface FilterOptions {
  readonly state?: NodeState[];
  readonly reason?: string[];
  readonly match?: string;
  readonly label?: Readonly<Record<string, string>>;
  /** Milliseconds. */
  readonly expiresWithin?: number;
}

const states = 'waiting, running, awaiting-confirmation, confirmed, failed, deferred, shut-down, refused';

export function addFilterOptions(command: Command): Command {
  return command
    .optionsGroup('Filters (a node must match all):')
    .option('--state <STATE,…>', `filter by state: ${states}`, enumListParser(NodeState))
    .option('--reason <REASON,…>', 'filter by failure reason, such as HELPER_EXIT', collectReasons)
    .option('--match <GLOB>', "filter by identity, such as 'web-*.example.net'", parseGlob)
    .option('--label <NAME=VALUE>', 'filter by label (repeatable)', collectDistinctLabel)
    .option(
      '--expires-within <DURATION>',
      'filter by credentials that have expired or expire within this time, such as 30d',
      parseSpan,
    )
    .optionsGroup('Options:');
}

export function hasFilter({ state, reason, match, label, expiresWithin }: FilterOptions): boolean {
  return [state, reason, match, label, expiresWithin].some((value) => value !== undefined);
}

export function filterOf(options: FilterOptions, identities: readonly string[] = []): NodeFilter {
  const { state = [], reason = [], match = '', label = {}, expiresWithin } = options;
  const expiresBy = expiresWithin === undefined ? undefined : new Date(Date.now() + expiresWithin);
  return { states: state, reasons: reason, match, labels: label, identities: [...identities], expiresBy };
}

function collectReasons(text: string, before: readonly string[] = []): string[] {
  const reasons = text.split(',').map((word) => word.trim().toUpperCase().replaceAll('-', '_'));
  const unknown = reasons.find((reason) => !recordReasons.includes(reason));
  if (unknown === undefined) return [...before, ...reasons];
  const hint =
    suggestion(unknown, recordReasons) || '; "slipway fleet" lists the reasons that nodes have now.';
  throw new InvalidArgumentError(`${JSON.stringify(unknown)} is not a reason${hint}`);
}

/** An empty pattern, as from an unset shell variable, would otherwise select every node. */
function parseGlob(text: string, before: string | undefined): string {
  if (text === '') throw new InvalidArgumentError("Expected a pattern, such as 'web-*'.");
  if (before !== undefined) throw new InvalidArgumentError('Only one pattern is allowed.');
  return text;
}

/** Parses NAME=VALUE, and rejects a second value for the same name. */
export function collectDistinctLabel(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const labels = collectLabel(text, before);
  // The protobuf decoder drops this key, and the empty filter would select every node.
  if (Object.hasOwn(labels, '__proto__')) throw new InvalidArgumentError('__proto__ is not a label name.');
  if (Object.entries(before).every(([name, value]) => labels[name] === value)) return labels;
  throw new InvalidArgumentError('A node has one value for each label, so no node could match.');
}
