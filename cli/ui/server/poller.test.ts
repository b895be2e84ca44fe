import { expect, test, vi } from 'vitest';
import { ListRefusalsResponse } from '../../../shared/gen/slipway/discovery/v1/refusals.ts';
import { EventType, ListEventsResponse } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import {
  GetFleetHealthResponse,
  GetFleetTotalsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { CommandError } from '../../command-error.ts';
import { Poller } from './poller.ts';

function setUp() {
  const api = {
    getStatus: vi.fn(async () => GetStatusResponse.create()),
    getFleetTotals: vi.fn(async () => GetFleetTotalsResponse.create({ total: 7 })),
    listWebhooks: async () => ({ webhooks: [] }),
    getFleetHealth: vi.fn(async () => GetFleetHealthResponse.create()),
    listPendingMachines: async () => ({ machines: [], unavailable: [] }),
    listChanges: async () => ({ changes: [] }),
    listRollouts: async () => ({ rollouts: [] }),
    listEvents: vi.fn(async () => ListEventsResponse.create()),
    listRefusals: async () => ListRefusalsResponse.create(),
  };
  const clock = new FakeClock();
  return { api, clock, poller: new Poller(api, clock, (error) => expect.unreachable(String(error))) };
}

test('polls once a second however many pages are open, less often without any, and not after it stops', async () => {
  const { api, clock, poller } = setUp();
  const pollsWithin = async (ms: number) => {
    api.getStatus.mockClear();
    await clock.advance(ms);
    return api.getStatus.mock.calls.length;
  };
  poller.start();
  expect(await pollsWithin(10_000)).toBe(2);
  const pages = new AbortController();
  for (let page = 0; page < 3; page += 1) poller.subscribe(() => {}, pages.signal);
  expect(await pollsWithin(10_000)).toBe(10);
  poller.stop();
  expect(await pollsWithin(10_000)).toBe(0);
});

test('keeps the previous totals if only they cannot be read', async () => {
  const { api, poller } = setUp();
  poller.subscribe(() => {}, new AbortController().signal);
  await poller.poll();
  api.getFleetTotals.mockRejectedValueOnce(new CommandError('no database'));
  await poller.poll();
  expect(poller.latest).toMatchObject({ totals: { total: 7 }, totalsError: 'no database' });
  await poller.poll();
  expect(poller.latest).toMatchObject({ totalsError: undefined });
});

test("reads a large fleet's lists and totals less often than the status, but at once after an action", async () => {
  const { api, clock, poller } = setUp();
  api.getFleetTotals.mockResolvedValue(GetFleetTotalsResponse.create({ total: 5000 }));
  poller.start();
  poller.subscribe(() => {}, new AbortController().signal);
  await clock.advance(9000);
  expect(api.getFleetHealth).toHaveBeenCalledTimes(3);
  expect(api.getFleetTotals).toHaveBeenCalledTimes(3);
  poller.invalidate();
  expect(api.getFleetHealth).toHaveBeenCalledTimes(4);
  expect(api.getFleetTotals).toHaveBeenCalledTimes(4);
  poller.stop();
});

test('fills the charts from the event log once the provisioner responds', async () => {
  const { api, clock, poller } = setUp();
  api.getStatus.mockRejectedValueOnce(new CommandError('down'));
  await poller.poll();
  expect(poller.history.after(0)).toEqual([]);
  const events = [{ type: EventType.NODE_CONFIRMED, time: new Date(clock.now() - 12_000) }];
  api.listEvents.mockResolvedValue(ListEventsResponse.fromPartial({ events }));
  await poller.poll();
  expect(poller.history.after(0).map(({ confirmed }) => confirmed)).toEqual([0, 0.2, 0, 0, 0]);
  await poller.poll();
  expect(api.listEvents).toHaveBeenCalledOnce();
});

test('counts no nodes without a page, and first shows a page a fresh count', async () => {
  const { api, clock, poller } = setUp();
  poller.start();
  await clock.advance(20_000);
  expect(api.getFleetHealth).not.toHaveBeenCalled();
  expect(api.getFleetTotals).toHaveBeenCalledOnce();
  // The page opens during a poll that omits the count.
  poller.refresh();
  const shown: unknown[] = [];
  poller.subscribe(() => shown.push(poller.latest), new AbortController().signal);
  await clock.advance(10);
  expect(shown).toMatchObject([{ health: { findings: [] } }]);
  poller.stop();
});
