// Lists the node records together with their position in the event log.

import type { ListNodeRecordsResponse } from '../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
import type { Snapshot } from './api.ts';
import { pagesOf } from './pages.ts';
import { SlipwayError } from './slipway-error.ts';

type FetchPage = (pageToken: string) => Promise<ListNodeRecordsResponse>;

/** Fetches the first page, which has the position. @throws SlipwayError */
export async function takeSnapshot(fetchPage: FetchPage): Promise<Snapshot> {
  const first = await fetchPage('');
  if (first.position === undefined) throw new SlipwayError('INTERNAL', 'the snapshot has no position');
  const pages = pagesOf(async (pageToken) => (pageToken === '' ? first : await fetchPage(pageToken)));
  return { position: first.position, nodes: recordsOf(pages) };
}

async function* recordsOf(pages: AsyncIterable<ListNodeRecordsResponse>): Snapshot['nodes'] {
  for await (const { records } of pages) yield* records;
}
