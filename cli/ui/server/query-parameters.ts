// Converts the page's query parameters to API filters and to a rendering context.

import { InvalidArgumentError } from 'commander';
import type { Clock } from '../../../shared/async/clock.ts';
import { EventFilter, EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { type NodeFilter, NodeOrder } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { enumListParser } from '../../options/enum-option.ts';
import { type FilterOptions, filterOf, parseFilters } from '../../options/node-filter.ts';
import { isFailure } from '../../presentation/describe/failures.ts';
import { recordReasons } from '../../presentation/describe/reasons.ts';
import { type Calendar, calendarOf } from '../../presentation/text/calendar.ts';
import type { View } from '../../presentation/text/view.ts';
import { anyFailure } from '../protocol.ts';
import { HttpError } from './http.ts';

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

/** A search without wildcards matches any part of the name. */
export function searchGlob(query: URLSearchParams): string {
  const search = typedName(query, 'search').toLowerCase();
  return search === '' || /[*?]/.test(search) ? search : `*${search}*`;
}

/** Parses the parameters that have the names of the commands' filters. The provisioner enforces their limits. */
export function filterOptions(query: URLSearchParams): FilterOptions {
  return parsed('', () => parseFilters((flag) => argumentsOf(query, flag).filter((text) => text !== '')));
}

export function nodeFilter(query: URLSearchParams): NodeFilter {
  return filterOf(filterOptions(query));
}

function argumentsOf(query: URLSearchParams, flag: string): string[] {
  const given = query.getAll(flag);
  if (flag === 'match') return [...given, searchGlob(query)];
  if (flag === 'reason')
    return given.flatMap((text) => (text === anyFailure ? recordReasons.filter(isFailure) : text));
  return given;
}

const orders: ReadonlyMap<string, NodeOrder> = new Map([
  ['name', NodeOrder.UNSPECIFIED],
  ['state', NodeOrder.STATE],
  ['reason', NodeOrder.REASON],
  ['profile', NodeOrder.PROFILE],
  ['changed', NodeOrder.STATE_SINCE],
  ['expires', NodeOrder.EXPIRY],
  ['address', NodeOrder.ADDRESS],
  ['version', NodeOrder.VERSION],
]);

export function nodeOrder(query: URLSearchParams): { order: NodeOrder; descending: boolean } {
  const order = orders.get(query.get('sort') || 'name');
  if (order === undefined) throw new HttpError(400, `sort must be one of ${[...orders.keys()].join(', ')}`);
  return { order, descending: query.get('dir') === 'desc' };
}

/** Routine events are hidden unless the user asks for them, or for one type. */
export function showsRoutine(query: URLSearchParams): boolean {
  return Boolean(query.get('routine') || query.get('type'));
}

export function eventFilter(query: URLSearchParams): EventFilter {
  const isFailedRuns = query.get('type') === 'failed-runs';
  return EventFilter.create({
    identity: query.get('host') ?? '',
    identityPrefix: typedName(query, 'prefix'),
    types: isFailedRuns ? [] : enumValues(query, 'type', EventType),
    outcomes: isFailedRuns ? [Outcome.FAILED, Outcome.UPGRADE_FAILED] : [],
  });
}

/** A name that was copied from a Slack webhook's message contains zero-width spaces. */
function typedName(query: URLSearchParams, name: string): string {
  return query.get(name)?.replaceAll('\u200b', '').trim() ?? '';
}

function enumValues<E extends number>(
  query: URLSearchParams,
  name: string,
  all: Readonly<Record<string, E>>,
): E[] {
  const text = query.get(name);
  return text ? parsed(name, () => enumListParser(all)(text)) : [];
}

/** Runs one of the CLI's option parsers. */
function parsed<T>(subject: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (error instanceof InvalidArgumentError) throw new HttpError(400, `${subject} ${error.message}`.trim());
    throw error;
  }
}
