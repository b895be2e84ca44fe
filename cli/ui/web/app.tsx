// The dashboard's shell: header, banners and the current page.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Banner } from '../protocol.js';
import { apiUrl } from './api.js';
import { ActionDialog, type PendingAction } from './components/action-dialog.js';
import { Header } from './components/header.js';
import { Icon } from './components/icon.js';
import { type Connection, useLive } from './live.js';
import { EventsPage, isLiveList } from './pages/events.js';
import { NodePage } from './pages/node.js';
import { NodesPage } from './pages/nodes.js';
import { OverviewPage } from './pages/overview.js';
import { type PageName, type Route, useRoute } from './route.js';
import { asSentence } from './text.js';
import { useTheme } from './theme.js';

const noticeMs = 8000;
const titles: Record<PageName, string> = {
  overview: 'Overview',
  nodes: 'Nodes',
  node: 'Node',
  events: 'Events',
};

export function App(): JSX.Element {
  const route = useRoute();
  const live = useLive(streamUrl(route));
  const [theme, toggleTheme] = useTheme();
  const [pending, setPending] = useState<PendingAction>();
  const [notice, setNotice] = useState('');
  const main = useRef<HTMLElement>(null);
  const { overview, connection } = live;
  const identity = route.page === 'node' ? (route.query.get('id') ?? '') : '';
  const title = identity || titles[route.page];
  const isLive = connection.state === 'live';
  const onAction = isLive && overview?.caller.canOperate ? setPending : undefined;

  useEffect(() => {
    document.title = [title, overview?.site, 'Slipway'].filter(Boolean).join(' · ');
  }, [title, overview?.site]);
  const shownTitle = useRef(title);
  useEffect(() => {
    // Like a page load, a change of page moves the keyboard focus and the scroll position.
    if (shownTitle.current === title) return;
    shownTitle.current = title;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [title]);
  useEffect(() => {
    if (notice === '') return;
    const timer = setTimeout(() => setNotice(''), noticeMs);
    return () => clearTimeout(timer);
  }, [notice]);

  const outage = connectionBanner(connection, overview !== undefined);
  const banners = outage === undefined ? (overview?.banners ?? []) : [outage];
  return (
    <>
      <button type="button" class="skip button" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Header page={route.page} live={live} theme={theme} onToggleTheme={toggleTheme} onAction={onAction} />
      <main ref={main} tabIndex={-1}>
        <div class="banners">
          {banners.map(({ title, text, tone }, index) => (
            <div key={index} class={`banner ${tone}`}>
              <Icon name="alert" />
              <p>
                <strong role="alert">{title}</strong> {text}
              </p>
            </div>
          ))}
        </div>
        <div class={outage === undefined ? 'page' : 'page stale'}>
          {route.page === 'overview' && <OverviewPage live={live} theme={theme} />}
          {route.page === 'nodes' && <NodesPage query={route.query} overview={overview} />}
          {route.page === 'node' && <NodePage key={identity} identity={identity} onAction={onAction} />}
          {route.page === 'events' && <EventsPage query={route.query} live={live} />}
        </div>
      </main>
      {pending !== undefined && (
        <ActionDialog
          pending={pending}
          paused={overview?.paused ?? false}
          onDone={setNotice}
          onClose={() => setPending(undefined)}
        />
      )}
      <div role="status">{notice !== '' && <p class="toast">{notice}</p>}</div>
    </>
  );
}

/** The stream includes events only while the live list is shown. */
function streamUrl({ page, query }: Route): string {
  if (page !== 'events' || !isLiveList(query)) return apiUrl('live');
  return apiUrl('live', { ...Object.fromEntries(query), events: '1' });
}

function connectionBanner(connection: Connection, hasData: boolean): Banner | undefined {
  const stale = hasData ? ' This page shows the last known state.' : '';
  switch (connection.state) {
    case 'connecting':
    case 'live':
      return undefined;
    case 'unavailable':
      return {
        title: 'Disconnected from the provisioner.',
        text: `${asSentence(connection.message)} Retrying.${stale}`,
        tone: 'bad',
      };
    case 'lost':
    case 'expired':
      return {
        title: connection.state === 'lost' ? 'slipway ui is not responding.' : 'This URL has expired.',
        text: `Each start of slipway ui prints a new URL. Open that one to continue.${stale}`,
        tone: 'bad',
      };
  }
}
