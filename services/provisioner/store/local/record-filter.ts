// Evaluates a node filter in memory.

import type { NodeFilter, NodeRecord } from '../../model/node-record.js';

/** Returns a predicate for the filter. */
export function matcherOf(filter: NodeFilter): (record: NodeRecord) => boolean {
  const { states, reasons, match } = filter;
  const identities = filter.identities && new Set(filter.identities);
  const labels = Object.entries(filter.labels ?? {});
  return (record) =>
    (states?.includes(record.state) ?? true) &&
    (reasons?.includes(record.reason) ?? true) &&
    (identities?.has(record.identity) ?? true) &&
    labels.every(([name, value]) => record.labels[name] === value) &&
    (match === undefined || matchesGlob(match, record.identity));
}

/** Backtracks only to the last `*`. A regular expression would take exponential time on a pattern with many. */
function matchesGlob(glob: string, text: string): boolean {
  let position = 0;
  let afterStar = -1;
  let starEnd = 0;
  for (let index = 0; index < text.length; ) {
    if (glob[position] === '*') {
      position += 1;
      afterStar = position;
      starEnd = index;
    } else if (glob[position] === '?' || glob[position] === text[index]) {
      position += 1;
      index += 1;
    } else if (afterStar >= 0) {
      position = afterStar;
      starEnd += 1;
      index = starEnd;
    } else {
      return false;
    }
  }
  while (glob[position] === '*') position += 1;
  return position === glob.length;
}
