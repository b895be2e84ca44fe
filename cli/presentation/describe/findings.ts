// Describes a node's health and findings, for the commands and the dashboard. All results are safe for a terminal.

import {
  type Finding,
  type HealthCounts,
  NodeHealth,
} from '../../../shared/gen/slipway/provisioner/v1/findings.js';
import type { NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { enumName } from '../text/enum-name.js';
import { printableLines, summariseLines } from '../text/multiline.js';
import { sentence } from '../text/sentence.js';
import { colourise, type Style } from '../text/style.js';
import { formatClock } from '../text/time.js';
import type { View } from '../text/view.js';

/** In the order in which views list them. Only a well node is green. */
export const healthStyles = {
  well: 'good',
  outdated: 'busy',
  failing: 'bad',
  silent: 'busy',
  waiting: undefined,
  inactive: 'quiet',
} as const satisfies Record<Exclude<keyof HealthCounts, 'total'>, Style | undefined>;

export type HealthName = keyof typeof healthStyles;

export const healthNames = Object.keys(healthStyles) as readonly HealthName[];

/** Returns undefined if the provisioner is too old to diagnose the node. */
export function healthOf({ health }: Pick<NodeRecord, 'health'>): HealthName | undefined {
  const name = enumName(NodeHealth, health).toLowerCase();
  return healthNames.find((each) => each === name);
}

/** Returns, for example, `9 well, 2 failing`. */
export function healthCounts(counts: HealthCounts, view: Pick<View, 'colour'>): string {
  return healthNames
    .filter((name) => counts[name] > 0)
    .map((name) => colourise({ text: `${counts[name]} ${name}`, style: healthStyles[name] }, view))
    .join(', ');
}

/** Returns each code once, the most urgent first. */
export function codesOf({ findings }: Pick<NodeRecord, 'findings'>): string[] {
  return [...new Set(findings.map(({ code }) => printable(code)))];
}

export function severityStyle(severity: string): Style | undefined {
  if (severity === 'INFO') return undefined;
  return severity === 'WARNING' ? 'busy' : 'bad';
}

/** Returns a sentence such as `web-1 is well.`, or an empty string if the provisioner is too old. */
export function verdictOf(record: NodeRecord): string {
  const health = healthOf(record);
  return health === undefined ? '' : `${printable(record.identity)} is ${health}.`;
}

/** Returns the cause and its details on one line. It continues a sentence after the node's name. */
export function causeOf({ cause, details }: Finding): string {
  return printable(cause) + (details === '' ? '' : ` (${summariseLines(details)})`);
}

export interface DescribedFinding {
  readonly heading: string;
  readonly style: Style | undefined;
  /** The lines of a hook's output or of another message. */
  readonly details: readonly string[];
  readonly advice: string;
}

/** Leaves out the details and the advice that an earlier finding has too. */
export function describeFindings(findings: readonly Finding[], view: View): DescribedFinding[] {
  return findings.map(({ code, severity, cause, details, advice, since }, index) => {
    const earlier = findings.slice(0, index);
    const time = since === undefined ? '' : `, since ${formatClock(since, view)}`;
    return {
      heading: printable(`${code}${time}: ${sentence(`it ${cause}`)}`),
      style: severityStyle(severity),
      details: earlier.some((each) => each.details === details) ? [] : printableLines(details),
      advice: earlier.some((each) => each.advice === advice) ? '' : adviceLine(advice),
    };
  });
}

export function adviceLine(advice: string): string {
  return advice === '' ? '' : sentence(`What to do: ${printable(advice)}`);
}
