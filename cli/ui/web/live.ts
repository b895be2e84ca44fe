// Follows the server's event stream, which carries the overview, chart samples and provisioning events.

import { useEffect, useReducer, useState } from 'preact/hooks';
import {
  chartPeriodMs,
  type EventRow,
  type LiveMessage,
  liveEventRows,
  type Overview,
  type Sample,
} from '../protocol.ts';
import { checkSession, isService } from './api.ts';

const reconnectMs = 2000;

export type Connection =
  | { readonly state: 'connecting' | 'live' }
  /** The server is up, but cannot read from the provisioner. */
  | { readonly state: 'unavailable'; readonly message: string }
  /** The server is down. */
  | { readonly state: 'lost' }
  /** Another server, with another token, is using the port. Does not occur with a service. */
  | { readonly state: 'expired' };

export interface Live {
  readonly connection: Connection;
  /** The last one received, which is kept during an outage. */
  readonly overview?: Overview;
  readonly samples: readonly Sample[];
  readonly eventTypes: Extract<LiveMessage, { kind: 'eventTypes' }>['types'];
  /** Newest first. Undefined until the first arrive. */
  readonly events?: readonly EventRow[] | undefined;
  readonly eventsError?: string | undefined;
}

type Change = LiveMessage | { readonly kind: 'opening' | 'lost' | 'expired' };

function apply(live: Live, change: Change): Live {
  switch (change.kind) {
    case 'opening':
      return { ...live, events: undefined, eventsError: undefined };
    case 'lost':
    case 'expired':
      return { ...live, connection: { state: change.kind } };
    case 'unavailable':
      return { ...live, connection: { state: 'unavailable', message: change.message } };
    case 'overview':
      return { ...live, connection: { state: 'live' }, overview: change.overview };
    case 'samples': {
      const first = change.samples[0]?.time ?? Number.POSITIVE_INFINITY;
      const oldest = (change.samples.at(-1)?.time ?? 0) - chartPeriodMs;
      const kept = live.samples.filter(({ time }) => time < first && time >= oldest);
      return { ...live, samples: [...kept, ...change.samples] };
    }
    case 'eventTypes':
      return { ...live, eventTypes: change.types };
    case 'events': {
      const rows = [...change.rows, ...(change.first ? [] : (live.events ?? []))];
      return { ...live, events: rows.slice(0, liveEventRows), eventsError: undefined };
    }
    case 'eventsFailed':
      return { ...live, eventsError: change.message };
  }
}

const initial: Live = { connection: { state: 'connecting' }, samples: [], eventTypes: [] };

/** A hidden tab closes its stream, because browsers allow only six connections to a server. */
export function useLive(url: string): Live {
  const [live, dispatch] = useReducer(apply, initial);
  const visible = useVisible();
  useEffect(() => {
    if (!visible) return;
    dispatch({ kind: 'opening' });
    let source: EventSource;
    let timer: number | undefined;
    const connect = () => {
      source = new EventSource(url);
      source.onmessage = ({ data }) => dispatch(JSON.parse(data) as LiveMessage);
      source.onerror = () => {
        // EventSource reconnects after a network error, and closes after an error status.
        const isClosed = source.readyState === EventSource.CLOSED;
        dispatch({ kind: isClosed && !isService ? 'expired' : 'lost' });
        if (!isService) return;
        // It does not expose the status: 401 at the end of the session, or a proxy's 502 during a restart.
        checkSession();
        if (isClosed) timer = setTimeout(connect, reconnectMs);
      };
    };
    connect();
    return () => {
      source.close();
      clearTimeout(timer);
    };
  }, [url, visible]);
  return live;
}

function useVisible(): boolean {
  const [visible, setVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = () => setVisible(!document.hidden);
    document.addEventListener('visibilitychange', update);
    return () => document.removeEventListener('visibilitychange', update);
  }, []);
  return visible;
}
