// The events page: a live list of the newest events, or the stored ones page by page.

import type { JSX } from 'preact';
import { type EventRow, liveEventRows, type Page } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import { Badge, Empty, NodeLink, Pending } from '../components/basics.tsx';
import { Pager, RemovableChip, Search, Select } from '../components/filters.tsx';
import type { Live } from '../live.ts';
import { setFilters } from '../route.ts';

/** Returns whether the page shows the live list, as opposed to the history. */
export function isLiveList(query: URLSearchParams): boolean {
  return query.get('view') !== 'history';
}

export function EventsPage({
  query,
  live,
}: {
  readonly query: URLSearchParams;
  readonly live: Live;
}): JSX.Element {
  const isLive = isLiveList(query);
  const host = query.get('host');
  const types = [['failed-runs', 'Failed runs'] as const, ...live.eventTypes];
  return (
    <>
      <div class="title">
        <h1>Events</h1>
      </div>
      <div class="toolbar">
        <Search name="prefix" label="Node name starts with" query={query} />
        <Select name="type" label="Type" all="All types" options={types} query={query} />
        {!query.get('type') && (
          <label class="switch">
            <input
              type="checkbox"
              role="switch"
              aria-checked={query.has('routine')}
              checked={query.has('routine')}
              onChange={(event) => setFilters({ routine: event.currentTarget.checked ? '1' : '' })}
            />
            Show routine events
          </label>
        )}
        {host !== null && <RemovableChip text={host} onRemove={() => setFilters({ host: '' })} />}
        <div class="segments">
          <button type="button" aria-pressed={isLive} onClick={() => setFilters({ view: '' })}>
            Live
          </button>
          <button type="button" aria-pressed={!isLive} onClick={() => setFilters({ view: 'history' })}>
            History
          </button>
        </div>
      </div>
      <div class="card">{isLive ? <LiveList live={live} /> : <History query={query} />}</div>
    </>
  );
}

function LiveList({ live: { events, eventsError } }: { readonly live: Live }): JSX.Element {
  if (events === undefined) return <Pending what="events" error={eventsError} />;
  if (events.length === 0) {
    return (
      <Empty icon="search" title="No recent events">
        Matching events appear here as they happen. History has older ones.
      </Empty>
    );
  }
  return (
    <>
      <EventTable rows={events} />
      {events.length === liveEventRows && (
        <p class="pager muted">
          This list keeps the newest {liveEventRows} events. History has the older ones.
        </p>
      )}
    </>
  );
}

function History({ query }: { readonly query: URLSearchParams }): JSX.Element {
  const { data, error } = useResource<Page<EventRow>>(apiUrl('events', query), false);
  if (data === undefined) return <Pending what="events" error={error?.message} />;
  return (
    <>
      {data.rows.length > 0 ? (
        <EventTable rows={data.rows} />
      ) : (
        <Empty icon="search" title="No matching events">
          {data.next === '' ? undefined : 'Select Next to search further back.'}
        </Empty>
      )}
      <Pager page="events" query={query} next={data.next} summary="Newest first" />
    </>
  );
}

function EventTable({ rows }: { readonly rows: readonly EventRow[] }): JSX.Element {
  return (
    <table class="events">
      <thead>
        <tr>
          <th class="time">Time</th>
          <th class="type">Event</th>
          <th class="identity">Node</th>
          <th>Details</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ key, time, type, identity, details }) => (
          <tr key={key}>
            <td class="time muted">{time}</td>
            <td class="type">
              <Badge {...type} />
            </td>
            <td class="identity">{identity !== '' && <NodeLink identity={identity} />}</td>
            <td class="details">{details}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
