// Describes a node's health and findings, for the commands and the dashboard. All results are safe for a terminal.

import {
  type Finding,
  type HealthCounts,
  NodeHealth,
} from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import type { NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { enumName } from '../text/enum-name.ts';
import { joinLines, printableLines, summariseLines } from '../text/multiline.ts';
import { sentence } from '../text/sentence.ts';
import { colourise, type Style, type StyledText } from '../text/style.ts';
import { formatClock } from '../text/time.ts';
import type { View } from '../text/view.ts';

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

/** Returns undefined for a health that this version does not know. */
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

export function isFreeze({ code }: Pick<Finding, 'code'>): boolean {
  return code === 'FROZEN';
}

/** Continues a sentence after the node's name. A freeze means little without the profile's reason, so it has that too. */
export function causeOf(finding: Finding): string {
  const { cause, details } = finding;
  return printable(cause) + (isFreeze(finding) && details !== '' ? `: ${joinLines(details)}` : '');
}

/** Continues a sentence after a diagnosed node's name, with its most urgent finding or the source of its configuration. */
export function summaryOf({ findings: [first], profile, revision = '', lastRunAt }: NodeRecord): string {
  if (first !== undefined) return causeOf(first);
  if (profile) return printable(`has the profile ${profile}, revision ${shortRevision(revision)}`);
  // A record that was rebuilt from the node's report does not name its profile.
  return lastRunAt === undefined ? 'reports that it is configured' : 'was configured by the helper';
}

/** Returns a sentence about a node's finding, with its details on the same line. */
export function describeFinding(identity: string, { cause, details }: Finding): string {
  return sentence(
    printable(`${identity} ${cause}`) + (details === '' ? '' : ` (${summariseLines(details)})`),
  );
}

/** Lists the findings with their codes. Leaves out the details and the advice that an earlier one has too. */
export function findingLines(findings: readonly Finding[], view: View): StyledText[] {
  return findings.flatMap(({ code, severity, cause, details, advice, reason, since }, index) => {
    const earlier = findings.slice(0, index);
    const codes = reason === '' || reason === code ? code : `${code} (${reason})`;
    const time = since === undefined ? '' : `, since ${formatClock(since, view)}`;
    const body = [
      ...(earlier.some((each) => each.details === details) ? [] : printableLines(details)),
      earlier.some((each) => each.advice === advice) ? '' : adviceLine(advice),
    ];
    return [
      { text: printable(`${codes}${time}: ${sentence(`it ${cause}`)}`), style: severityStyle(severity) },
      ...body.filter(Boolean).map((line) => `  ${line}`),
    ];
  });
}

export function adviceLine(advice: string): string {
  return advice === '' ? '' : sentence(`What to do: ${printable(advice)}`);
}
