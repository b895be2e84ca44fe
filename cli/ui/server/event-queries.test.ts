import { expect, test } from 'vitest';
import { EventType, ListEventsResponse } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { plainView } from '../../../test/support/views.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { readEvents } from './event-queries.ts';

test('reads past pages of routine events, up to a limit', async () => {
  const listEvents = async ({ pageToken }: { pageToken: string }) => {
    const page = Number(pageToken);
    const type = page === 3 ? EventType.PAUSED : EventType.RUN_STARTED;
    return ListEventsResponse.fromPartial({
      events: [{ id: pageToken, type }],
      nextPageToken: `${page + 1}`,
    });
  };
  const api = { listEvents } as unknown as ProvisionerApi;
  expect(await readEvents(api, new URLSearchParams(), plainView)).toMatchObject({
    rows: [{ type: { text: 'Paused' } }],
    next: '10',
  });
});
