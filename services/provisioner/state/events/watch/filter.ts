// Filters events for subscribers. An event must match every field that is set.

import type { EventHeader } from '../../../model/log-reader.ts';

export interface EventFilter {
  /** Empty matches any type. */
  readonly types: ReadonlySet<string>;
  /** Empty matches any event. Only RUN_FINISHED has an outcome. */
  readonly outcomes: ReadonlySet<string>;
  /** Lower case; empty matches any event. */
  readonly identityPrefix: string;
  /** Lower case; empty matches any event. */
  readonly identity: string;
  /** Lower case; empty matches any event. */
  readonly runId: string;
}

export const everyEvent: EventFilter = {
  types: new Set(),
  outcomes: new Set(),
  identityPrefix: '',
  identity: '',
  runId: '',
};

/** Returns true if no field of the filter is set. */
export function matchesAll(filter: EventFilter): boolean {
  const { types, outcomes, identityPrefix, identity, runId } = filter;
  return types.size === 0 && outcomes.size === 0 && `${identityPrefix}${identity}${runId}` === '';
}

export function matches(filter: EventFilter, header: EventHeader): boolean {
  const { types, outcomes, identityPrefix, identity, runId } = filter;
  if (types.size > 0 && !types.has(header.type)) return false;
  if (outcomes.size > 0 && !outcomes.has(header.outcome)) return false;
  if (identity !== '' && identity !== header.identity) return false;
  if (runId !== '' && runId !== header.runId) return false;
  return header.identity.startsWith(identityPrefix);
}
