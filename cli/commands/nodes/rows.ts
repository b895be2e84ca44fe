// Formats the table of `slipway nodes`.

import { type Node, NodeSource } from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { displayAddress, routeOf } from '../../../shared/model/route.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { enumName } from '../../presentation/text/enum-name.ts';
import { type Column, table } from '../../presentation/text/table.ts';
import { formatDistance } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';

const columns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'ADDRESS', noTruncate: true },
  { title: 'VERSION' },
  { title: 'UP', alignRight: true },
  { title: 'SEEN', alignRight: true },
  { title: 'SOURCE' },
  { title: 'COMPONENT' },
  { title: 'ROUTE', noTruncate: true },
  { title: 'LABELS' },
];

/** @param rows results of {@link nodeRow} */
export function nodeLines(rows: readonly (readonly string[])[], view: View): string[] {
  return table(columns, rows, view);
}

/** Converts a node to table cells, which take less memory than the message while all pages are collected. */
export function nodeRow(node: Node, view: View): string[] {
  return [
    printable(node.identity),
    printable(displayAddress(node.latestAddress ?? node.address)),
    printable(node.version),
    formatDistance(node.firstSeen, view),
    formatDistance(node.lastSeen, view),
    enumName(NodeSource, node.source).toLowerCase(),
    printable(node.component),
    `${routeOf(node.address)}${node.waitingForStream ? ', waiting' : ''}`,
    printable(
      Object.entries(node.labels)
        .map((pair) => pair.join('='))
        .join(' '),
    ),
  ];
}
