// Formats refusals for `slipway nodes --refused`, `slipway status` and `slipway why`.

import type { ListRefusalsResponse } from '../../shared/gen/slipway/discovery/v1/refusals.js';
import type { Refusal, RefusalSummary } from '../../shared/gen/slipway/provisioner/v1/host.js';
import type { GetHostResponse } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { printable } from '../../shared/telemetry/printable.js';
import { count } from '../text/count.js';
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
  { title: 'MESSAGE' },
];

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
      each.message,
    ].map(printable),
  );
  const latestByReason = new Map(refusals.toReversed().map((each) => [each.reason, each]));
  return [
    ...table(columns, rows, view),
    ...[...latestByReason.values()].flatMap((each) => ['', ...explanation(each, 0, view)]),
  ];
}

/** Returns the `refused` field of `slipway status`, which is empty if nothing was refused. */
export function refusalSummaryLines(summary: RefusalSummary | undefined, view: View): StyledText[] {
  const { reasons = [], unavailable = [] } = summary ?? {};
  if (reasons.length === 0) return [];
  return [
    ...reasons.map(({ reason, nodes, lastAt }) => ({
      text: `${count(nodes, 'node')}: ${printable(reason)}, last ${formatDistance(lastAt, view)} ago`,
      style: 'bad' as const,
    })),
    ...unavailable.map((why) => `not counted: ${printable(why)}`),
    'run "slipway nodes --refused" for details',
  ];
}

/** Returns a paragraph for each of a host's refusals, except those that a later sighting has made obsolete. */
export function hostRefusalLines({ host, refusals }: GetHostResponse, view: View): string[] {
  const sightedAt = host?.lastSightedAt?.getTime() ?? 0;
  return (refusals?.refusals ?? [])
    .filter(({ lastAt }) => (lastAt?.getTime() ?? 0) >= sightedAt)
    .flatMap((each) => {
      const when = `${count(each.count, 'time')}, last ${formatTime(each.lastAt, view)}`;
      const heading = printable(`Refused by ${each.refusedBy} ${when}, from ${each.source}.`);
      return [
        '',
        ...indented(heading, 0, view.columns).map((text) => colourise({ text, style: 'bad' }, view)),
        ...explanation(each, 2, view),
      ];
    });
}

function explanation({ reason, message, advice }: Refusal, margin: number, view: View): string[] {
  return [
    ...indented(printable(`${reason}: ${message}.`), margin, view.columns),
    ...(advice === '' ? [] : indented(printable(`What to do: ${advice}.`), 2, view.columns)),
  ];
}
