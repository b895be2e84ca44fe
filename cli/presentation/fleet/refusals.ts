// Formats refusals for `slipway nodes --refused`, `slipway status` and `slipway why`.

import type { ListRefusalsResponse } from '../../../shared/gen/slipway/discovery/v1/refusals.js';
import type { Refusal, RefusalSummary } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import type { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { proofAdvice } from '../../../shared/refusals/advice.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { colourise, type StyledText } from '../text/style.js';
import { type Column, table } from '../text/table.js';
import { formatDistance, formatTime } from '../text/time.js';
import type { View } from '../text/view.js';
import { indented } from '../text/wrap.js';

const columns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'SOURCE', noTruncate: true },
  { title: 'REASON', noTruncate: true },
  { title: 'TIMES', alignRight: true },
  { title: 'LAST', alignRight: true },
  { title: 'BY' },
  { title: 'NODE KEY', optional: true },
  { title: 'MESSAGE' },
];

/** Discovery goes on sighting the name during these refusals, so only a binding to the machine's key ends them. */
const lastingReasons: ReadonlySet<string> = new Set([
  'APPROVAL_REQUIRED',
  'ENROLMENT_CLOSED',
  'ISSUER_UNAVAILABLE',
  'KEY_MISMATCH',
  'NAME_CONTESTED',
  'TOKEN_EXHAUSTED',
  ...Object.keys(proofAdvice),
]);

/** Returns a table, then the latest message in full and the advice for each reason. */
export function refusalLines({ refusals }: ListRefusalsResponse, view: View): string[] {
  const rows = refusals.map((each) =>
    [
      each.identity || '-',
      each.source,
      each.reason,
      `${each.count}`,
      formatDistance(each.lastAt, view),
      each.refusedBy,
      each.nodeKey ?? '',
      each.message,
    ].map(printable),
  );
  const latestByReason = new Map(refusals.toReversed().map((each) => [each.reason, each]));
  return [
    ...table(columns, rows, view),
    ...[...latestByReason.values()].flatMap((each) => ['', ...explanation(each, view)]),
  ];
}

/** Returns the `refused` field of `slipway status`, which is empty if nothing was refused. */
export function refusalSummaryLines(summary: RefusalSummary | undefined, view: View): StyledText[] {
  const { reasons = [], unavailable = [] } = summary ?? {};
  if (reasons.length === 0) return [];
  return [
    ...reasons.map(({ reason, nodes, lastAt }) => ({
      text: `${count(nodes, 'node')}: ${printable(reason)}, last ${formatDistance(lastAt, view)} ago`,
      style: 'busy' as const,
    })),
    ...unavailable.map((why) => `not counted: ${printable(why)}`),
    'refused access in the last hour; run "slipway nodes --refused"',
  ];
}

/** Returns a paragraph for each of {@link describeHostRefusals}. */
export function hostRefusalLines(response: GetHostResponse, view: View): string[] {
  return describeHostRefusals(response, view).flatMap(({ heading, details }) => [
    '',
    ...indented(heading, 0, view.columns).map((text) => colourise({ text, style: 'bad' }, view)),
    ...details.flatMap((text) => indented(text, 2, view.columns)),
  ]);
}

/** Describes each of a host's refusals, except those that a later sighting has made obsolete, or that a finding covers. */
export function describeHostRefusals(
  { host, refusals, binding, record }: GetHostResponse,
  view: View,
): { readonly heading: string; readonly details: readonly string[] }[] {
  const sightedAt = host?.lastSightedAt?.getTime() ?? 0;
  const isUnresolved = ({ reason, nodeKey }: Refusal) =>
    lastingReasons.has(reason) && nodeKey !== binding?.nodeKey;
  // A finding about the machine has its key in the command that approves it.
  const isInFinding = ({ nodeKey }: Refusal) =>
    nodeKey !== undefined && record?.findings.some(({ advice }) => advice.includes(nodeKey));
  return (refusals?.refusals ?? [])
    .filter((each) => !isInFinding(each))
    .filter((each) => (each.lastAt?.getTime() ?? 0) >= sightedAt || isUnresolved(each))
    .map((each) => {
      const when = `${count(each.count, 'time')}, last ${formatTime(each.lastAt, view)}`;
      const key = each.nodeKey === undefined ? '' : ` with the node key ${each.nodeKey}`;
      const heading = printable(`Refused by ${each.refusedBy} ${when}, from ${each.source}${key}.`);
      return { heading, details: sentencesOf(each) };
    });
}

function explanation(refusal: Refusal, view: View): string[] {
  return sentencesOf(refusal).flatMap((text, index) => indented(text, 2 * index, view.columns));
}

/** Returns the cause, followed by the advice if there is any. */
function sentencesOf({ reason, message, advice }: Refusal): string[] {
  return [`${reason}: ${message}.`, ...(advice === '' ? [] : [`What to do: ${advice}.`])].map(printable);
}
