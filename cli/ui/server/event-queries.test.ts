import { expect, test } from 'vitest';
import { EventType, ListEventsResponse } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { plainView } from '../../../test/support/views.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { readEvents } from './event-queries.js';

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
