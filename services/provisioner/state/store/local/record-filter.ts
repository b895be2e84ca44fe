// Evaluates a node filter in memory.

import { matchesGlob } from '../../../../../shared/model/name-pattern.ts';
import type { NodeFilter, NodeRecord } from '../../../model/node-record.ts';

/** Returns a predicate for the filter. */
export function matcherOf(filter: NodeFilter): (record: NodeRecord) => boolean {
  const { states, reasons, match, expiresBy } = filter;
  const identities = filter.identities && new Set(filter.identities);
  const labels = Object.entries(filter.labels ?? {});
  return (record) =>
    (states?.includes(record.state) ?? true) &&
    (reasons?.includes(record.reason) ?? true) &&
    (identities?.has(record.identity) ?? true) &&
    (expiresBy === undefined ||
      ((record.credentialExpiresAt ?? Infinity) <= expiresBy && record.reason !== 'NODE_RETIRED')) &&
    labels.every(([name, value]) => record.labels[name] === value) &&
    (match === undefined || matchesGlob(match, record.identity));
}
