// Tests the summaries of Slack webhooks with the embedded stores and a real receiver. Each test ends the waits itself.

import { expect, it, onTestFinished } from 'vitest';
import { newCursor } from '../../services/provisioner/model/webhook.ts';
import { Webhooks } from '../../services/provisioner/monitoring/webhooks/webhooks.ts';
import { webhooksField } from '../../services/provisioner/settings/webhooks.ts';
import type { Stores } from '../../services/provisioner/startup/stores.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { Metrics } from '../../shared/telemetry/metrics.ts';
import { identity } from '../support/node-events.ts';
import { event, sampleEvents, sampleProblem } from '../support/provisioning-events.ts';
import { commit, openTestStores, times } from '../support/store-suite.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { ChatRoom } from '../support/webhooks/chat-room.ts';

const timeoutMs = 59_999;

async function deliver(stores: Stores, room: ChatRoom, settings: object = {}, now = 1e12) {
  const waits: { readonly ms: number; readonly callback: () => void }[] = [];
  const clock: Clock = {
    ...systemClock,
    now: () => now,
    setTimer: (ms, callback) => {
      if (ms < 500 || ms === timeoutMs) return systemClock.setTimer(ms, callback);
      waits.push({ ms, callback });
      return { cancel: () => void waits.pop() };
    },
  };
  const listeners: (() => void)[] = [];
  const onChange = (listener: () => void) => {
    listeners.push(listener);
    return () => {};
  };
  const metrics = new Metrics({ site: 'lab', service: 'provisioner', processMetrics: false });
  const webhooks = new Webhooks({
    settings: webhooksField.parse([room.settings('chat', { timeout: `${timeoutMs}ms`, ...settings })]),
    site: 'lab',
    events: stores.events,
    store: stores.webhooks,
    membership: { isShared: false, owns: () => true, ownerOf: () => undefined, onChange },
    metrics,
    clock,
    random: () => 0.5,
    log: silentLogger(),
  });
  onTestFinished(() => webhooks.close());
  await webhooks.register();
  for (const listener of listeners) listener();
  const [webhook] = webhooks.all;
  if (webhook === undefined) throw new Error('there is no webhook');
  const untilWaiting = () => expect.poll(() => waits.length).toBe(1);
  /** Moves the clock to the end of the next wait, and returns its length. */
  const endWait = async () => {
    await untilWaiting();
    const wait = waits.pop();
    now += wait?.ms ?? 0;
    wait?.callback();
    return wait?.ms;
  };
  return { webhook, untilWaiting, endWait, scrape: () => metrics.registry.metrics() };
}

async function setUp(maxCount?: number) {
  const dataDir = temporaryDirectory();
  const open = () => openTestStores({ dataDir, ...(maxCount && { maxCount }) });
  return { open, stores: await open(), room: await ChatRoom.start() };
}

/** Commits failed runs, followed by one routine event. */
async function fail({ events }: Stores, count: number, prefix = 'n'): Promise<void> {
  for (let index = 0; index < count; index++) {
    const node = identity(`${prefix}${index}`);
    events.publish(event('RUN_FINISHED', { identity: node, outcome: 'FAILED', reason: 'HELPER_EXIT' }));
  }
  await commit(events, ['a']);
}

const linesOf = (text = '') => text.replaceAll('\u200b', '').split('\n').slice(1);

it('sends a burst as one message, however many routine events are within it', async () => {
  const { stores, room } = await setUp();
  const { endWait, scrape, webhook } = await deliver(stores, room);
  await fail(stores, 2_000);
  await commit(stores.events, times(10_500));
  await fail(stores, 500);
  expect(await endWait()).toBe(2_000);
  await expect.poll(() => webhook.status()).toMatchObject({ lagEvents: 0, lagMs: 0 });
  expect(room.messages.map(linesOf)).toEqual([
    ['• Run failed with `HELPER_EXIT`, 2,500 times: `n0`, `n1`, `n2` and 1,997 others'],
  ]);
  expect(await scrape()).toMatch(/webhook_events_total\{webhook="chat",result="DELIVERED".*\} 2500\n/);
});

it('sends one message per interval while failures trickle in', async () => {
  const { stores, room } = await setUp();
  const { endWait } = await deliver(stores, room);
  const waited = [];
  for (const minute of [1, 2, 3]) {
    for (const _ of times(5)) await fail(stores, 1, `m${minute}-`);
    waited.push(await endWait());
    await expect.poll(() => room.messages.length).toBe(minute);
  }
  expect(waited).toEqual([2_000, 60_000, 60_000]);
  expect(room.counts).toEqual([5, 5, 5]);
});

it.each([
  ['20 s later', 20_000, 40_000],
  ['with a clock that is an hour behind', -3_600_000, 60_000],
])('keeps the waiting events and the interval after a restart %s', async (_, laterMs, waitMs) => {
  const { open, stores, room } = await setUp();
  const first = await deliver(stores, room);
  await fail(stores, 1);
  await first.endWait();
  await expect.poll(() => room.counts).toEqual([1]);
  await fail(stores, 3, 'other');
  await first.untilWaiting();
  await first.webhook.close();
  await stores.close();
  const second = await deliver(
    await open(),
    room,
    {},
    first.webhook.status().cursor.lastDeliveredAt + laterMs,
  );
  expect(await second.endWait()).toBe(waitMs);
  await expect.poll(() => room.counts).toEqual([1, 3]);
});

it('repeats a rejected summary unchanged and whole, also after a restart', async () => {
  const { open, stores, room } = await setUp();
  const first = await deliver(stores, room);
  room.status = 400;
  await fail(stores, 300);
  await first.endWait();
  await first.untilWaiting();
  await fail(stores, 7, 'other');
  await first.endWait();
  await first.untilWaiting();
  await first.webhook.close();
  await stores.close();
  room.status = 200;
  expect(await (await deliver(await open(), room)).endWait()).toBe(60_000);
  await expect.poll(() => room.counts).toEqual([300, 7]);
  expect(room.requests.slice(0, 3).map(({ text }) => text)).toEqual(Array(3).fill(room.messages[0]));
});

it('sends only failures and changes of the whole site by default', async () => {
  const { stores, room } = await setUp();
  const { endWait } = await deliver(stores, room);
  for (const sample of Object.values(sampleEvents())) stores.events.publish(sample);
  for (const outcome of ['UPGRADE_FAILED', 'REFUSED', 'DEFERRED', 'CANCELLED'] as const)
    stores.events.publish(event('RUN_FINISHED', { outcome }));
  stores.events.publish(event('UPDATE_FINISHED', { state: 'SENT', reason: '' }));
  await commit(stores.events, ['a']);
  await endWait();
  await expect
    .poll(() => linesOf(room.messages[0]))
    .toEqual([
      '• The queue was full, so hosts were dropped',
      '• Confirmation missed: `a.example.net`',
      '• Activation failed: `a.example.net`. Message: `hooks.activate exited with code 1`',
      '• A node keeps returning unprovisioned: `a.example.net`',
      '• Two machines claim one name: `a.example.net`',
      '• Enrolment opened by `operator`',
      '• A change failed and was undone automatically. Message: `change 0a1b2c3d of admin, back to revision fedcba98`',
      '• Renewal failed with `HELPER_EXIT`: `a.example.net`. Message: `exit code 3`',
      '• Renewal failed with `ACTIVATION_FAILED`: `a.example.net`. Message: `hooks.check exited with code 1`',
      '• Provisioning paused by `ops.example.net`. Message: `maintenance`',
      '• Provisioning resumed by `ops.example.net`',
      '• Critical problem (store unwritable) with `data_dir`. Message: `no space. Free some.`',
      '• Resolved problem (store unwritable) with `data_dir`',
      '• Runs stopped, because the helper keeps failing with `HELPER_EXIT`. Message: `exit code 3`',
      '• The helper works again',
      '• Run finished: upgrade failed: `a.example.net`',
      '• Run finished: refused: `a.example.net`',
    ]);
});

it('describes every type that a filter selects', async () => {
  const { stores, room } = await setUp();
  const samples = Object.values(sampleEvents());
  const { endWait } = await deliver(stores, room, { types: samples.map(({ type }) => type) });
  for (const sample of samples) stores.events.publish(sample);
  await commit(stores.events, []);
  await endWait();
  await expect.poll(() => room.counts).toEqual([samples.length]);
  expect(linesOf(room.messages[0])).toEqual(
    expect.arrayContaining([
      '• Run finished: provisioned: `a.example.net`',
      '• Operator command: restart by `ops.example.net`: `a.example.net`',
      '• Binding changed: approved by `operator`: `a.example.net`',
    ]),
  );
});

it('reports a replaced log, and then includes gaps in the summary', async () => {
  const { stores, room } = await setUp(10);
  await stores.webhooks.create(['chat'], newCursor('old', 40));
  await fail(stores, 14);
  await expect.poll(() => stores.events.first).toBe(6);
  const { endWait, scrape } = await deliver(stores, room);
  expect([await endWait(), await endWait()]).toEqual([2_000, 60_000]);
  await expect.poll(scrape).toMatch(/webhook_events_total\{webhook="chat",result="GAP".*\} 2\n/);
  expect(room.messages.map(linesOf)).toEqual([
    ['• Events are missing from the log with `GAP_REASON_LOG_REPLACED`'],
    ['• Events are missing from the log with `GAP_REASON_RETENTION`', expect.stringContaining('9 times')],
  ]);
});

it('does not post the same failure of a node again', async () => {
  const { stores, room } = await setUp();
  const { endWait, webhook } = await deliver(stores, room);
  await fail(stores, 1);
  await endWait();
  await expect.poll(() => room.counts).toEqual([1]);
  await fail(stores, 1);
  await expect.poll(() => webhook.status().lagEvents).toBe(0);
  await fail(stores, 3);
  await endWait();
  await expect.poll(() => room.counts).toEqual([1, 2]);
});

it.each([
  [{}, true, [1]],
  [{}, false, []],
  [{ types: ['paused'] }, true, []],
  [{ types: ['problem-started'] }, true, [1]],
])('posts a problem directly at most once, with %j and assigned %s', async (settings, isAssigned, counts) => {
  const { stores, room } = await setUp();
  const { webhook } = await deliver(stores, room, settings);
  for (const _ of times(3))
    await webhook.postDirectly([sampleProblem], isAssigned, new AbortController().signal);
  if (isAssigned) stores.events.publish(event('PROBLEM_STARTED', {}));
  await commit(stores.events, ['a']);
  await expect.poll(() => webhook.status().lagEvents).toBe(0);
  expect(room.counts).toEqual(counts);
});
