// Keeps the current page and its filters in the URL fragment, such as `#/nodes?state=failed`.

import { useEffect, useState } from 'preact/hooks';
import { type PageName, pageNames } from '../protocol.ts';

export interface Route {
  readonly page: PageName;
  readonly query: URLSearchParams;
}

function currentRoute(): Route {
  const [, name = '', query] = /^#\/([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const page = pageNames.find((each) => each === name) ?? 'overview';
  return { page, query: new URLSearchParams(query) };
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const update = () => setRoute(currentRoute());
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  return route;
}

/** Names the page in the browser's tab, unless `title` is undefined. */
export function useDocumentTitle(title: string | undefined, site: string | undefined): void {
  useEffect(() => {
    if (title !== undefined) document.title = [title, site, 'Slipway'].filter(Boolean).join(' · ');
  }, [title, site]);
}

/** Returns the link to a page. Empty parameters are omitted. */
export function href(page: PageName, query: Readonly<Record<string, string>> | URLSearchParams = {}): string {
  const text = String(
    new URLSearchParams([...new URLSearchParams(query)].filter(([, value]) => value !== '')),
  );
  return `#/${page}${text === '' ? '' : `?${text}`}`;
}

/** Sets filters on the current page and returns to its first page of results, without a new history entry. */
export function setFilters(changes: Record<string, string | readonly string[]>): void {
  const { page, query } = currentRoute();
  query.delete('page');
  for (const [name, values] of Object.entries(changes)) {
    query.delete(name);
    for (const value of [values].flat()) query.append(name, value);
  }
  location.replace(href(page, query));
}
