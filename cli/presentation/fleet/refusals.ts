// Formats refusals for `slipway nodes --refused`, `slipway status` and `slipway why`.

import type { ListRefusalsResponse } from '../../../shared/gen/slipway/discovery/v1/refusals.ts';
import type { Finding } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import type { Refusal, RefusalSummary } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { proofFailures } from '../../../shared/model/causes.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { sentence } from '../text/sentence.ts';
import type { StyledText } from '../text/style.ts';
import { type Column, table } from '../text/table.ts';
import { formatDistance, formatTime } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { indented } from '../text/wrap.ts';

const columns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'SOURCE', noTruncate: true },
  { title: 'REASON', noTruncate: true },
  { title: 'TIMES', alignRight: true },
  { title: 'LAST', alignRight: true },
  { title: 'BY' },
  { title: 'NODE KEY', optional: true },
  { title: 'MESSAGE', optional: true },
];

/** Discovery goes on sighting the name during these refusals, so only a binding to the machine's key ends them. */
const lastingReasons: ReadonlySet<string> = new Set([
  'APPROVAL_REQUIRED',
  'ENROLMENT_CLOSED',
  'ISSUER_UNAVAILABLE',
  'KEY_MISMATCH',
  'NAME_CONTESTED',
  'TOKEN_EXHAUSTED',
  ...Object.keys(proofFailures),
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
  return [
    ...table(columns, rows, view),
    ...latestByReason(refusals).flatMap((each) => ['', ...explanation(each, view)]),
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

/** Lists a host's current refusals, each with its code and its advice. */
export function hostRefusalLines(response: GetHostResponse, view: View): StyledText[] {
  return currentRefusals(response).flatMap((each): StyledText[] => {
    const when = `${count(each.count, 'time')}, last ${formatTime(each.lastAt, view)}`;
    const key = each.nodeKey === undefined ? '' : ` with the node key ${each.nodeKey}`;
    const text = printable(`Refused by ${each.refusedBy} ${when}, from ${each.source}${key}.`);
    return [{ text, style: 'bad' }, ...sentencesOf(each).map((line) => `  ${line}`)];
  });
}

/** Returns a sentence for each reason of the current refusals that none of the findings covers. */
export function unexplainedRefusals(
  response: GetHostResponse,
  findings: readonly Finding[],
  view: View,
): string[] {
  const refusals = currentRefusals(response).filter((each) => !findings.some((one) => covers(one, each)));
  return latestByReason(refusals).map(({ source, lastAt, message }) => {
    const refused = `A machine at ${source} was refused under this name ${formatDistance(lastAt, view)} ago`;
    return printable(sentence(`${refused}: ${message}`));
  });
}

function covers({ nodeKey, reason }: Finding, refusal: Refusal): boolean {
  return nodeKey === undefined ? reason === refusal.reason : nodeKey === refusal.nodeKey;
}

/** Leaves out the refusals that a later sighting has made obsolete. */
function currentRefusals({ host, refusals, binding }: GetHostResponse): Refusal[] {
  const sightedAt = host?.lastSightedAt?.getTime() ?? 0;
  const isUnresolved = ({ reason, nodeKey }: Refusal) =>
    lastingReasons.has(reason) && nodeKey !== binding?.nodeKey;
  return (refusals?.refusals ?? []).filter(
    (each) => (each.lastAt?.getTime() ?? 0) >= sightedAt || isUnresolved(each),
  );
}

/** @param refusals newest first */
function latestByReason(refusals: readonly Refusal[]): Refusal[] {
  return [...new Map(refusals.toReversed().map((each) => [each.reason, each])).values()];
}

function explanation(refusal: Refusal, view: View): string[] {
  return sentencesOf(refusal).flatMap((text, index) => indented(text, 2 * index, view.columns));
}

/** Returns the cause, followed by the advice if there is any. */
function sentencesOf({ reason, message, advice }: Refusal): string[] {
  return [`${reason}: ${message}.`, ...(advice === '' ? [] : [`What to do: ${advice}.`])].map(printable);
}
