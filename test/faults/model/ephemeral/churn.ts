// Lets waves of ephemeral machines enrol and vanish, each wave with its own limited token.

import { expect } from 'vitest';
import type { SimulationOptions } from '../../simulation/simulation.ts';
import { dayMs, EphemeralSite, hourMs, minuteMs } from './site.ts';

type Stores = NonNullable<SimulationOptions['stores']>;

type Sizes = Readonly<Record<'keyed' | 'records', number>>;

const waveSize = 100;

/**
 * Checks that the stores end with the entries that they began with.
 *
 * @returns the result of `measure` before the first wave, its maximum, and its result after the tokens have expired
 */
export async function churn(machines: number, stores: Stores, measure: () => Promise<Sizes>) {
  const site = await EphemeralSite.open({ stores });
  const { simulation } = site;
  const { history, faults, nodes, clock } = simulation;
  const contents = async () => ({
    records: (await stores.records.list({}, '', 10)).map(({ identity }) => identity),
    counts: await Promise.all(
      ['bindings', 'forgotten', 'uses', 'deliveries'].map((space) => stores.keyed.count(space)),
    ),
  });
  const counts = { confirmed: 0, forgotten: 0 };
  history.onEvent = (event) => {
    if (event.type === 'NODE_CONFIRMED') counts.confirmed += 1;
    if (event.type === 'BINDING_CHANGED' && event.change === 'FORGOTTEN') counts.forgotten += 1;
  };
  await simulation.advance(minuteMs);
  const [earlier, before] = [await contents(), await measure()];
  let peak = before;
  for (let first = 0; first < machines; first += waveSize) {
    const end = Math.min(first + waveSize, machines);
    const token = await site.token({
      maxUses: waveSize,
      expiresAt: Math.floor((clock.now() + hourMs) / 1000),
    });
    for (let number = first; number < end; number++) await site.boot(`worker-${number}`, token);
    await simulation.until(() => counts.confirmed === end, hourMs, 'the confirmation of a wave');
    for (const node of nodes.splice(1)) node.vanish();
    await simulation.advance(5 * minuteMs);
    const { keyed, records } = await measure();
    peak = { keyed: Math.max(peak.keyed, keyed), records: Math.max(peak.records, records) };
    history.events.length = 0;
    faults.calls.length = 0;
  }
  await simulation.advance(dayMs + 3 * hourMs);
  expect(counts).toEqual({ confirmed: machines, forgotten: machines });
  expect(await contents()).toEqual(earlier);
  expect(simulation.errors).toEqual([]);
  return { before, peak, after: await measure() };
}
