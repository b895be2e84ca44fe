// The dashboard's shell: header, banners and the current page.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Banner, PageName } from '../protocol.ts';
import { apiUrl, isService } from './api.ts';
import { ActionDialog } from './components/action-dialog.tsx';
import { Prose } from './components/basics.tsx';
import { Header } from './components/header.tsx';
import { Icon } from './components/icon.tsx';
import { type Connection, useLive } from './live.ts';
import { ChangePage } from './pages/change.tsx';
import { ChangesPage } from './pages/changes.tsx';
import { EventsPage, isLiveList } from './pages/events.tsx';
import { IdentitiesPage } from './pages/identities.tsx';
import { NodePage } from './pages/node.tsx';
import { NodesPage } from './pages/nodes.tsx';
import { OverviewPage } from './pages/overview.tsx';
import { PlanPage } from './pages/plan.tsx';
import { ServicesPage } from './pages/services.tsx';
import type { Prompt } from './prompts.tsx';
import { href, type Route, useDocumentTitle, useRoute } from './route.ts';
import { asSentence } from './text.ts';
import { useTheme } from './theme.ts';

const noticeMs = 8000;
/** The page of a change sets its own title, once it has loaded. */
const titles: Record<PageName, string | undefined> = {
  overview: 'Overview',
  nodes: 'Nodes',
  node: 'Node',
  identities: 'Identities',
  changes: 'Changes',
  change: undefined,
  plan: 'Plan',
  events: 'Events',
  services: 'Services',
};

export function App(): JSX.Element {
  const route = useRoute();
  const live = useLive(streamUrl(route));
  const [theme, toggleTheme] = useTheme();
  const [prompt, setPrompt] = useState<Prompt>();
  const [notice, setNotice] = useState('');
  const main = useRef<HTMLElement>(null);
  const { overview, connection } = live;
  const { page, query } = route;
  const id = query.get('id') ?? '';
  const place = `${page} ${id}`;
  const isLive = connection.state === 'live';
  // The copy gives each dialog its own key. A close event can arrive after the next dialog has opened.
  const ask = (next: Prompt): void => setPrompt({ ...next });
  const onAction = isLive && overview?.caller.canOperate ? ask : undefined;

  useDocumentTitle((page === 'node' && id) || titles[page], overview?.site);
  const shownPlace = useRef(place);
  useEffect(() => {
    // Like a page load, a change of page moves the keyboard focus and the scroll position.
    if (shownPlace.current === place) return;
    shownPlace.current = place;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [place]);
  useEffect(() => {
    if (notice === '') return;
    const timer = setTimeout(() => setNotice(''), noticeMs);
    return () => clearTimeout(timer);
  }, [notice]);

  const outage = connectionBanner(connection, overview !== undefined);
  // The overview lists the problems that have a link under "Needs attention".
  const problems = (overview?.banners ?? []).filter(({ link }) => page !== 'overview' || link === undefined);
  const banners = outage === undefined ? problems : [outage];
  return (
    <>
      <button type="button" class="skip button" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Header page={page} live={live} theme={theme} onToggleTheme={toggleTheme} onAction={onAction} />
      <main ref={main} tabIndex={-1}>
        <div class="banners">
          {banners.map(({ title, text, tone, advice, link }, index) => (
            <div key={index} class={`banner ${tone}`}>
              <Icon name="alert" />
              <div>
                <p>
                  <strong role="alert">{title}</strong> {text}{' '}
                  {link && link.page !== page && <a href={href(link.page)}>{link.label}</a>}
                </p>
                {advice && link?.page === page && (
                  <p>
                    <strong>What to do:</strong> <Prose text={advice} />
                  </p>
                )}
              </div>
            </div>
          ))}
        </div>
        <div class={outage === undefined ? 'page' : 'page stale'}>
          {page === 'overview' && <OverviewPage live={live} theme={theme} />}
          {page === 'nodes' && (
            <NodesPage query={query} overview={overview} onAction={onAction} onNotice={setNotice} />
          )}
          {page === 'node' && <NodePage key={id} identity={id} onAction={onAction} />}
          {page === 'identities' && (
            <IdentitiesPage query={query} hasNodeKeys={overview?.hasNodeKeys ?? true} onAction={onAction} />
          )}
          {page === 'changes' && <ChangesPage canPlan={onAction !== undefined} />}
          {page === 'change' && <ChangePage key={id} id={id} site={overview?.site} onAction={onAction} />}
          {page === 'plan' && <PlanPage query={query} overview={overview} onAction={onAction} />}
          {page === 'events' && <EventsPage query={query} live={live} />}
          {page === 'services' && <ServicesPage members={overview?.members ?? []} onAction={onAction} />}
        </div>
      </main>
      {prompt !== undefined && (
        <ActionDialog
          key={prompt}
          prompt={prompt}
          site={overview && `${overview.site} (${overview.address})`}
          paused={overview?.paused ?? false}
          onDone={setNotice}
          onClose={() => setPrompt((current) => (current === prompt ? undefined : current))}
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
        text: `${isService ? 'Retrying.' : 'Each start of slipway ui prints a new URL. Open that one to continue.'}${stale}`,
        tone: 'bad',
      };
  }
}
