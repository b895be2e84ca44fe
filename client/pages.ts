// Iterates over the pages of a list RPC.

import { maxPageSize } from '../shared/grpc/pages.ts';

/** The largest page that the services return. */
export const pageSize = maxPageSize;

/** Yields each page in turn. `fetch` receives the page token, which is empty for the first page. */
export async function* pagesOf<P extends { readonly nextPageToken: string }>(
  fetch: (pageToken: string) => Promise<P>,
): AsyncGenerator<P> {
  let pageToken = '';
  do {
    const page = await fetch(pageToken);
    yield page;
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
}
