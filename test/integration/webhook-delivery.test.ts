// Tests webhook delivery with the embedded stores and a real receiver. Retry delays are recorded and shortened.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { newCursor } from '../../services/provisioner/model/webhook.ts';
import { WebhookFile } from '../../services/provisioner/state/store/local/webhook-file.ts';
import { StoreError } from '../../services/provisioner/state/store/log-store.ts';
import { event, sampleEvents } from '../support/provisioning-events.ts';
import { commit, times } from '../support/store-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { deliver, setUp } from '../support/webhooks/delivery.ts';
import { newSecret } from '../support/webhooks/receiver.ts';

const never = new AbortController().signal;

it('starts after the existing events, and sends every type as a CloudEvent', async () => {
  const { stores, receiver } = await setUp();
  await commit(stores.events, times(2));
  const samples = Object.values(sampleEvents());
  await deliver(stores, receiver, { types: samples.map(({ type }) => type) });
  for (const sample of samples) stores.events.publish(sample);
  await expect.poll(() => receiver.sequences).toEqual(samples.map((_, index) => String(index + 3)));
  const first = JSON.parse(receiver.requests[0]?.body ?? '');
  expect(first).toEqual({
    specversion: '1.0',
    id: first.data.id,
    source: '/slipway/lab',
    type: 'slipway.host_queued',
    subject: 'a.example.net',
    time: first.data.time,
    datacontenttype: 'application/json',
    data: expect.objectContaining({ logId: stores.events.logId, type: 'EVENT_TYPE_HOST_QUEUED' }),
  });
  expect(receiver.requests[0]?.id).toBe(first.id);
});

it('sends every type but WEBHOOK_SKIPPED by default', async () => {
  const { stores, receiver } = await setUp();
  await deliver(stores, receiver);
  const { WEBHOOK_SKIPPED: skipped, ...others } = sampleEvents();
  const samples = Object.values(others);
  for (const sample of [skipped, ...samples]) stores.events.publish(sample);
  await expect.poll(() => receiver.sequences).toEqual(samples.map((_, index) => String(index + 2)));
});

it('moves the cursor over excluded events, however many there are', async () => {
  const { stores, receiver } = await setUp();
  await deliver(stores, receiver, { outcomes: 'shut-down', batch: 5 });
  await commit(stores.events, times(10_500));
  stores.events.publish(event('RUN_FINISHED'));
  stores.events.publish(event('RUN_FINISHED', { outcome: 'SHUT_DOWN' }));
  await commit(stores.events, ['a']);
  await expect.poll(async () => (await stores.webhooks.list()).get('cmdb')?.sequence).toBe(10_503);
  expect(receiver.sequences).toEqual(['10502']);
});

it('backs off, honours Retry-After up to an hour, and reports the lag', async () => {
  const { stores, receiver } = await setUp();
  const { delays, scrape } = await deliver(stores, receiver);
  const inTenMinutes = new Date(Date.now() + 600_000).toUTCString();
  const headers = ['', 'soon', '120', inTenMinutes, '999999999999', '1', '', ''];
  receiver.answer = (_, response) => {
    const header = headers.shift();
    if (header === undefined) return undefined;
    response.setHeader('retry-after', header);
    return 503;
  };
  await commit(stores.events, times(3));
  await expect.poll(() => receiver.requests.length).toBe(9);
  const aboutTenMinutes = expect.toSatisfy((ms: number) => ms > 400_000 && ms <= 600_000);
  expect(delays).toEqual([500, 1_000, 120_000, aboutTenMinutes, 3_600_000, 16_000, 32_000, 45_000]);
  const text = await scrape();
  expect(text).toMatch(/webhook_lag_events\{webhook="cmdb".*\} 3\n/);
  expect(text).toMatch(/webhook_lag_seconds\{webhook="cmdb".*\} (?!0\n)/);
  expect(text).toMatch(/webhook_requests_total\{webhook="cmdb",result="REJECTED".*\} 8\n/);
});

it('repeats the same batch after a restart, although the log has grown', async () => {
  const { open, stores, receiver } = await setUp();
  const { webhook } = await deliver(stores, receiver, { batch: 10 });
  receiver.answer = () => undefined;
  await commit(stores.events, times(3));
  await expect.poll(() => receiver.requests.length).toBe(1);
  await commit(stores.events, times(12));
  await webhook.close();
  await stores.close();
  receiver.answer = () => 204;
  await deliver(await open(), receiver, { batch: 10 });
  await expect.poll(() => receiver.requests.map(({ events }) => events.length)).toEqual([3, 3, 10, 2]);
  const [first, second] = receiver.requests;
  expect([second?.id, second?.body]).toEqual([first?.id, first?.body]);
});

it('repeats a whole batch after a restart, although the filter excludes events within it', async () => {
  const { open, stores, receiver } = await setUp();
  const settings = { outcomes: 'shut-down', batch: 10 };
  const { webhook } = await deliver(stores, receiver, settings);
  receiver.answer = () => undefined;
  for (const outcome of ['SHUT_DOWN', 'PROVISIONED', 'SHUT_DOWN'] as const)
    stores.events.publish(event('RUN_FINISHED', { outcome }));
  await expect.poll(() => receiver.requests.length).toBe(1);
  await webhook.close();
  await stores.close();
  receiver.answer = () => 204;
  await deliver(await open(), receiver, settings);
  await expect.poll(() => receiver.requests.length).toBe(2);
  expect(receiver.requests.map(({ events }) => events.length)).toEqual([2, 2]);
});

it('keeps a batch within 1 MiB', async () => {
  const { stores, receiver } = await setUp();
  await deliver(stores, receiver, { batch: 1_000 });
  for (const _ of times(600))
    stores.events.publish(event('HOST_RELEASED', { message: '\u20ac'.repeat(1_000) }));
  await expect.poll(() => receiver.stored.size).toBe(600);
  const largest = Math.max(...receiver.requests.map(({ body }) => Buffer.byteLength(body)));
  expect(largest).toBeLessThanOrEqual(1 << 20);
});

it('sends a gap whose ID stays the same while retention goes on, whatever the filter', async () => {
  const { stores, receiver } = await setUp(10);
  await stores.webhooks.create(['cmdb'], newCursor(stores.events.logId, 0));
  await commit(stores.events, times(15));
  await expect.poll(() => stores.events.first).toBe(6);
  receiver.answer = () => 500;
  const first = await deliver(stores, receiver, { types: 'paused' });
  await first.untilFailing();
  await first.webhook.close();
  await commit(stores.events, times(5));
  await expect.poll(() => stores.events.first).toBe(11);
  receiver.answer = () => 204;
  await deliver(stores, receiver, { types: 'paused' });
  await expect
    .poll(() => receiver.sequences)
    .toEqual(['GAP_REASON_RETENTION 1-5', 'GAP_REASON_RETENTION 6-10']);
  expect([...receiver.stored.keys()][0]).toBe(receiver.requests[0]?.id);
});

it('sends events that could not be written as a gap between two batches', async () => {
  const { stores, receiver } = await setUp();
  await deliver(stores, receiver, { batch: 10 });
  for (const each of [event('PAUSED'), event('HOST_DROPPED', { count: 0.5 }), event('RESUMED')])
    stores.events.publish(each);
  await expect.poll(() => receiver.sequences).toEqual(['1', 'GAP_REASON_WRITE_FAILED 2-2', '3']);
});

it.each(['has another ID', 'ends before the cursor'])(
  'starts again with a gap if the log %s',
  async (how) => {
    const { stores, receiver } = await setUp();
    const logId = how === 'has another ID' ? 'old' : stores.events.logId;
    await stores.webhooks.create(['cmdb'], newCursor(logId, 40));
    await commit(stores.events, times(2));
    await deliver(stores, receiver);
    await expect.poll(() => receiver.sequences).toEqual(['GAP_REASON_LOG_REPLACED 41-0', '1', '2']);
    expect(receiver.requests[0]?.events[0]?.data.gap?.logId).toBe(logId);
  },
);

it.each([
  [1, 500],
  [10, 500],
  [10, 422],
])('skips only the rejected event with batch %d and status %d', async (batch, status) => {
  const { stores, receiver } = await setUp();
  const { webhook } = await deliver(stores, receiver, { batch });
  await expect.poll(() => webhook.isDelivering).toBe(true);
  expect(await webhook.skip('ann', never)).toEqual({ kind: 'NOT_FAILING' });
  receiver.answer = ({ events }) => (events.some(({ subject }) => subject === 'bad') ? status : 204);
  await commit(stores.events, ['a', 'b', 'bad', 'c', 'd']);
  // Only a batch that fails with a server error stays whole until the skip.
  await expect.poll(() => receiver.sequences).toEqual(batch > 1 && status === 500 ? [] : ['1', '2']);
  await expect.poll(() => webhook.status().cursor.failures).toBeGreaterThan(1);
  expect(await webhook.skip('ann', never)).toMatchObject({
    event: { subject: 'bad' },
    position: { sequence: 3 },
  });
  await expect.poll(() => receiver.sequences).toEqual(['1', '2', '4', '5']);
});

it('skips nothing if the receiver accepts each event of a failing batch', async () => {
  const { stores, receiver } = await setUp();
  const { webhook, untilFailing } = await deliver(stores, receiver, { batch: 10 });
  receiver.answer = ({ events }) => (events.length > 1 ? 500 : 204);
  await commit(stores.events, times(3));
  await untilFailing();
  expect(await webhook.skip('ann', never)).toEqual({ kind: 'DELIVERED' });
  expect(receiver.sequences).toEqual(['1', '2', '3']);
});

it('sends nothing after another member has claimed the cursor, and continues from its position', async () => {
  const { stores, receiver } = await setUp();
  const { webhook } = await deliver(stores, receiver);
  await expect.poll(() => webhook.isDelivering).toBe(true);
  const moved = newCursor(stores.events.logId, 2);
  const save = stores.webhooks.save.bind(stores.webhooks);
  vi.spyOn(stores.webhooks, 'save').mockImplementationOnce(async (name, stale) => {
    await save(name, { ...(await stores.webhooks.claim(name, moved)), cursor: moved });
    return save(name, stale);
  });
  await commit(stores.events, times(3));
  await expect.poll(() => receiver.sequences).toEqual(['3']);
});

it('stalls while the cursor cannot be stored, and then loses nothing', async () => {
  const { stores, receiver } = await setUp();
  const full = vi.spyOn(stores.webhooks, 'create').mockRejectedValue(new StoreError('disk full'));
  const { webhook } = await deliver(stores, receiver);
  await commit(stores.events, times(2));
  await expect
    .poll(() => webhook.status())
    .toMatchObject({ isStalled: true, cursor: { lastError: 'disk full' } });
  full.mockRestore();
  await expect.poll(() => receiver.sequences).toEqual(['1', '2']);
  expect(webhook.status().isStalled).toBe(false);
});

it('signs with every secret in the file, and waits while the file is unusable', async () => {
  const { stores, receiver } = await setUp();
  const { webhook, untilFailing } = await deliver(stores, receiver);
  const [old, next] = [receiver.secret, newSecret()];
  writeFileSync(receiver.secretFile, `${old}\n${next}\n`);
  for (const [index, secret] of [old, next].entries()) {
    receiver.secret = secret;
    await commit(stores.events, ['a']);
    await expect.poll(() => receiver.stored.size).toBe(index + 1);
  }
  writeFileSync(receiver.secretFile, '');
  await commit(stores.events, ['a']);
  await untilFailing();
  expect(webhook.status().cursor.lastError).toContain('has no secret');
  writeFileSync(receiver.secretFile, next);
  await expect.poll(() => receiver.sequences).toEqual(['1', '2', '3']);
});

it('starts at the beginning of the log if the cursor file is damaged', async () => {
  const dataDir = temporaryDirectory();
  writeFileSync(join(dataDir, 'webhooks.json'), '{"format":1,"cursors":{"cmdb":{}}}');
  const { cursor } = await new WebhookFile(dataDir).claim('cmdb', newCursor('log', 9));
  expect(cursor).toEqual(newCursor('log', 0));
});

it.each([
  ['a timeout', undefined, [16, 8, 4]],
  ['the status 504', 504, [16, 8, 4]],
  ['three other failures', 502, [16, 16, 16, 8, 4]],
])(
  'halves a batch after %s, and returns to its size once the receiver is quick',
  async (_, status, sizes) => {
    const { stores, receiver } = await setUp();
    await stores.webhooks.create(['cmdb'], newCursor(stores.events.logId, 0));
    await commit(stores.events, times(60));
    const { expire } = await deliver(stores, receiver, { batch: 16 });
    receiver.answer = () => {
      if (receiver.requests.length >= sizes.length) return 204;
      if (status === undefined) expire();
      return status;
    };
    await expect.poll(() => receiver.stored.size).toBe(60);
    expect(receiver.requests.map(({ events }) => events.length)).toEqual([...sizes, 8, 16, 16, 16]);
  },
);

it('returns to larger batches after an outage, although every response is slow', async () => {
  const { stores, receiver } = await setUp();
  await stores.webhooks.create(['cmdb'], newCursor(stores.events.logId, 0));
  await commit(stores.events, times(34));
  const { delay } = await deliver(stores, receiver, { batch: 4 });
  receiver.answer = () => {
    delay();
    return receiver.requests.length <= 5 ? 503 : 204;
  };
  await expect.poll(() => receiver.stored.size).toBe(34);
  const sizes = receiver.requests.map(({ events }) => events.length).join('');
  expect(sizes).toBe(`44421${'1'.repeat(10)}${'2'.repeat(10)}4`);
});

it('reports the lag of a backlog between two requests, and none once it is delivered', async () => {
  const { stores, receiver } = await setUp();
  const { webhook, untilFailing } = await deliver(stores, receiver);
  receiver.answer = () => 503;
  await commit(stores.events, times(4));
  await untilFailing();
  const lags: number[] = [];
  const read = stores.events.read.bind(stores.events);
  vi.spyOn(stores.events, 'read').mockImplementation((after, max) => {
    lags.push(webhook.status().lagMs);
    return read(after, max);
  });
  receiver.answer = () => 204;
  await expect.poll(() => webhook.status()).toMatchObject({ lagEvents: 0, lagMs: 0 });
  expect(lags.map((ms) => ms > 0)).toEqual([true, true, true]);
});
