// Converts the page's query parameters to API filters and to a rendering context.

import type { Clock } from '../../../shared/async/clock.js';
import { EventFilter, EventType } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { NodeFilter, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { type Calendar, calendarOf } from '../../text/calendar.js';
import { enumListParser } from '../../text/enum-option.js';
import type { View } from '../../text/view.js';
import { HttpError } from './http.js';

/** Returns a function that gives the current view in the browser's time zone. */
export function viewFor(query: URLSearchParams, clock: Clock): () => View {
  let calendar: Calendar | undefined;
  return () => {
    calendar ??= calendarIn(query.get('zone') ?? undefined);
    return { now: clock.now(), columns: undefined, colour: false, calendar };
  };
}

/** The browser may know a zone that this version of Node.js does not. */
function calendarIn(zone: string | undefined): Calendar {
  try {
    return calendarOf(zone);
  } catch {
    return calendarOf(undefined);
  }
}

/** A search without wildcards matches any part of the name. The provisioner enforces the filter's limits. */
export function nodeFilter(query: URLSearchParams): NodeFilter {
  const search = query.get('search')?.trim().toLowerCase() ?? '';
  const reason = query.get('reason');
  return NodeFilter.create({
    match: search === '' || /[*?]/.test(search) ? search : `*${search}*`,
    states: enumValues(query, 'state', NodeState),
    reasons: reason ? [reason] : [],
    labels: Object.fromEntries(query.getAll('label').map(parseLabel)),
  });
}

export function eventFilter(query: URLSearchParams): EventFilter {
  const isFailedRuns = query.get('type') === 'failed-runs';
  return EventFilter.create({
    identity: query.get('host') ?? '',
    identityPrefix: query.get('prefix')?.trim() ?? '',
    types: isFailedRuns ? [] : enumValues(query, 'type', EventType),
    outcomes: isFailedRuns ? [Outcome.FAILED, Outcome.UPGRADE_FAILED] : [],
  });
}

function parseLabel(text: string): [string, string] {
  const equals = text.indexOf('=');
  if (equals < 1) throw new HttpError(400, `label ${JSON.stringify(text)}: expected NAME=VALUE`);
  return [text.slice(0, equals), text.slice(equals + 1)];
}

function enumValues<E extends number>(
  query: URLSearchParams,
  name: string,
  all: Readonly<Record<string, E>>,
): E[] {
  const text = query.get(name);
  try {
    return text ? enumListParser(all)(text) : [];
  } catch (error) {
    throw new HttpError(400, `${name} ${(error as Error).message}`);
  }
}
